// @module-tag long
import { test } from 'vitest';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('a missing role is counted, found by a check, and declared in a seed', async () => {
  await expectWalkthrough(['test/manual/walkthroughs/missing-role.md'], (script) =>
    outputIn(temporaryDirectory(), ['bash', '-euc', script], withoutNpm()),
  );
}, 120_000);
