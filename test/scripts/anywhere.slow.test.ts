// Runs the project's own commands on an awkward machine, and on a later date.
// @module-tag packaging
// @module-tag disk
// @module-tag faketime
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { listTests, read } from '../../scripts/testing/test-files.mjs';
import { packageFile } from '../../src/core/package-file.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const WHOLE_RUN = { timeout: 40 * 60_000 };
const READS_STORED_DATA = /\bvectors\/|\bunpackHome\(|\/released-(?:suite|reports)\.js/;

/** Runs a script that ends with `scripts/test`, without the settings of this run. */
async function expectTestsPass(script: string, variables: Record<string, string>): Promise<void> {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(?:TEST|VITEST)/.test(name));
  const env = {
    ...Object.fromEntries(inherited),
    PATH: inject('machinePath'),
    NODE_EXTRA_CA_CERTS: inject('caCertificates'),
    ...variables,
  };
  const options = { cwd: packageFile('.'), env, maxBuffer: 64 << 20 };
  const output = await new Promise<string>((resolve) => {
    execFile('bash', ['-ec', `exec 2>&1; ${script}`], options, (_error, stdout) => resolve(stdout));
  });
  expect(output.trim().split('\n').at(-1), output).toMatch(/^[1-9]\d* passed, 0 failed/);
}

test('both commands work on an awkward machine', WHOLE_RUN, async () => {
  const folder = temporaryDirectory();
  const script = `umask 077
    git init --quiet --bare "$ORIGIN"
    git --git-dir "$ORIGIN" --work-tree . add --all
    git --git-dir "$ORIGIN" --work-tree . -c user.name=test -c user.email=test@example.test \\
      commit --quiet --no-gpg-sign --message 'Copy the working tree'
    git clone --quiet --config core.autocrlf=true "$ORIGIN" "$CLONE"
    diff -r test/vectors "$CLONE/test/vectors"
    cd "$CLONE"
    ./scripts/up --detach --port 0
    bin/keyspan down
    npm test`;
  await expectTestsPass(script, {
    ORIGIN: join(folder, 'origin'),
    CLONE: join(folder, 'keyspan-main (1)'),
    KEYSPAN_HOME: join(folder, 'my home'),
    NODE_ENV: 'production',
    npm_config_update_notifier: 'false',
  });
});

test('the tests of stored data pass 14 months from now', WHOLE_RUN, async () => {
  const files = listTests()
    .filter((file) => packageFile(file) !== import.meta.filename)
    .filter((file) => READS_STORED_DATA.test(read(file)));
  expect(files).toContain('test/conformance/released-home.slow.test.ts');
  await expectTestsPass(`./scripts/test ${files.join(' ')}`, { TESTS_DAYS_AHEAD: '428' });
});
