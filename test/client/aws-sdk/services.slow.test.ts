// Whole programs that use awsConfig: in a bundle, and under a check or a drill.
// @module-tag long
import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { startKeyspan } from '../../../src/testing/testing.js';
import { runScript, seedRole } from '../../support/aws/role-project.js';
import { withoutNpm } from '../../support/manual/manual-examples.js';
import { outputIn } from '../../support/programs/installed-project.js';
import { installTool } from '../../support/programs/npm-tool.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const BANNER =
  "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);";

/** @returns the folder of `app.mjs` */
function writeService(work: string, options = ''): string {
  const folder = temporaryDirectory();
  mkdirSync(join(folder, 'node_modules'));
  symlinkSync(packageFile('.'), join(folder, 'node_modules/keyspan'));
  symlinkSync(packageFile('node_modules/@aws-sdk'), join(folder, 'node_modules/@aws-sdk'));
  const program = `import { execSync } from 'node:child_process';
    import { KMS } from '@aws-sdk/client-kms';
    import { KeyspanClient } from 'keyspan';
    KeyspanClient.connect().then(async (client) => {
      const kms = new KMS({ ...client.awsConfig, ${options} });
      ${work}
      await client.close();
    });`;
  writeFileSync(join(folder, 'app.mjs'), program);
  return folder;
}

test.each([
  ['bundle.cjs', ['--format=cjs']],
  ['bundle.mjs', ['--format=esm', `--banner:js=${BANNER}`]],
])('%s runs without node_modules, and outlives two HSMs', async (bundle, flags) => {
  const cwd = writeService(`
    const Plaintext = Buffer.from('hi');
    const { CiphertextBlob } = await kms.encrypt({ KeyId: 'alias/app', Plaintext });
    for (const hsm of ['a', 'b']) {
      execSync('keyspan hsm kill ' + hsm);
      process.stdout.write((await kms.decrypt({ CiphertextBlob })).Plaintext);
    }`);
  const esbuild = await installTool('esbuild@0.28.2', 'esbuild');
  const common = ['app.mjs', '--bundle', '--platform=node', '--log-level=error'];
  execFileSync(esbuild, [...common, ...flags, `--outfile=${bundle}`], { cwd });
  rmSync(join(cwd, 'node_modules'), { recursive: true });

  await using keyspan = await startKeyspan({ hsms: 3, seed: seedRole() });
  const env = { ...withoutNpm(), ...keyspan.env, NODE_PATH: '' };
  expect(await outputIn(cwd, [process.execPath, bundle], env)).toContain('hihi');
});

const ENCRYPT = "await kms.encrypt({ KeyId: 'alias/app', Plaintext: Buffer.from('hi') });";
const GRANT_TO_NOBODY = `const { KeyId } = (await kms.createKey({})).KeyMetadata;
  const GranteePrincipal = 'arn:aws:iam::123456789012:role/nobody';
  await kms.createGrant({ KeyId, GranteePrincipal, Operations: ['Decrypt'] });`;

test.each([
  ['check', 1, '[grant-principal]', GRANT_TO_NOBODY, 'endpoint: process.env.AWS_ENDPOINT_URL'],
  ['run --as role/app', 1, 'AccessDeniedException', ENCRYPT, ''],
  ['drill --only kms-throttles', 0, 'passed', ENCRYPT, ''],
  ['drill --only kms-throttles', 1, 'FAILED', ENCRYPT, 'maxAttempts: 1'],
])('%s exits with %i, and says %s', async (command, code, text, work, options) => {
  const variables = { APP: join(writeService(work, options), 'app.mjs') };
  const outcome = await runScript(command, seedRole(), 'node "$APP"', variables);
  expect(outcome.stdout + outcome.stderr).toContain(text);
  expect(outcome.code).toBe(code);
});
