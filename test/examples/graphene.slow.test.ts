import { cpSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { withoutNpm } from '../support/manual/manual-examples.js';
import { expectWalkthrough } from '../support/manual/walkthrough.js';
import { outputIn } from '../support/programs/installed-project.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('the example signs while each HSM is killed, as its page says', async () => {
  const project = temporaryDirectory();
  cpSync(packageFile('examples/graphene'), project, { recursive: true });
  // the checkout has the example's dependency, and has already compiled its binding
  symlinkSync(packageFile('node_modules'), join(project, 'node_modules'));
  const env = { ...withoutNpm(), KEYSPAN_HOME: join(project, 'home') };
  await expectWalkthrough(['examples/graphene/README.md'], (script) =>
    outputIn(project, ['bash', '-euo', 'pipefail', '-c', `npm() { :; }\n${script}`], env),
  );
});
