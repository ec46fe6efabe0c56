import { test } from 'vitest';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('the page on differences prints what it shows', async () => {
  await expectWalkthrough(['docs/reference/aws-differences.md'], (script) =>
    outputIn(temporaryDirectory(), ['bash', '-euc', script], withoutNpm()),
  );
}, 120_000);
