// @module-tag long
// Runs the client library under the other JavaScript runtimes.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { startKeyspan, type Keyspan } from '../../src/testing/testing.js';
import { issueFolder } from '../support/daemon/client-folder.js';
import { AUTHORITY } from '../support/daemon/in-process-eni.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { inShell } from '../support/daemon/shell.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../support/programs/installed-programs.js';
import { installPackage } from '../support/programs/npm-tool.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const ROUND_TRIP = `
  const { KeyId } = await client.kms.createKey();
  const { CiphertextBlob } = await client.kms.encrypt({ KeyId, Plaintext: Buffer.from('hello') });
  console.log(Buffer.from((await client.kms.decrypt({ CiphertextBlob })).Plaintext).toString());
  await client.close();`;

/** conda-forge's Bun is too old: its own version of `ws` lacks the event `upgrade`. */
async function installBun(): Promise<string> {
  const name = `@oven/bun-${process.platform}-${process.arch.replace('arm64', 'aarch64')}`;
  return join(await installPackage(`${name}@1.5.0`), 'node_modules', name, 'bin/bun');
}

const installDeno = async (): Promise<string> => join(condaPackages('deno=2.8'), 'bin/deno');

let keyspan: Keyspan;
/** a cluster that a client folder does not know */
let clusterId: string;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 1 });
  const words = ['cluster', 'create', '--initialize', '--hsms', '1'];
  const options = { home: keyspan.home, input: Buffer.from('a-password\n') };
  clusterId = String((await quickKeyspan(words, options)).stdout).trim();
});
afterAll(() => keyspan?.stop());

describe.each([
  ['Bun', installBun, '--no-install'],
  ['Deno', installDeno, 'run --allow-all --node-modules-dir=manual'],
])('under %s', (_runtime, install, flags) => {
  let program: string;
  beforeAll(async () => {
    program = await install();
  }, INSTALL_TIMEOUT_MS);

  async function run(code: string): Promise<string> {
    const cwd = temporaryDirectory();
    mkdirSync(join(cwd, 'node_modules'));
    symlinkSync(packageFile('.'), join(cwd, 'node_modules/keyspan'));
    writeFileSync(join(cwd, 'package.json'), '{}');
    writeFileSync(join(cwd, 'app.mjs'), `import * as keyspan from 'keyspan';\n${code}`);
    const env = {
      ...keyspan.env,
      RUNTIME: program,
      DO_NOT_TRACK: '1',
      BUN_RUNTIME_TRANSPILER_CACHE_PATH: '0',
      DENO_NO_UPDATE_CHECK: '1',
      DENO_DIR: cwd,
    };
    return (await inShell(`"$RUNTIME" ${flags} app.mjs 2>&1`, { cwd, env })).stdout;
  }

  const connect = (options: object = {}): string =>
    `const client = await keyspan.KeyspanClient.connect(${JSON.stringify(options)});`;

  test('a client connects with a certificate', async () => {
    expect(await run(connect() + ROUND_TRIP)).toBe('hello\n');
  });

  test('a client connects with an access key', async () => {
    const { credentials } = keyspan.aws;
    expect(await run(connect({ credentials }) + ROUND_TRIP)).toBe('hello\n');
  });

  test('a client connects through the tunnel', async () => {
    const clientDir = await issueFolder(keyspan.home);
    expect(await run(connect({ clientDir }) + ROUND_TRIP)).toBe('hello\n');
  });

  test('a client reconnects', async () => {
    await keyspan.fault({ action: 'kms:Decrypt', when: 'after', drop: true });
    expect(await run(connect() + ROUND_TRIP)).toBe('hello\n');
  });

  test.each([
    ['another CA', { ca: AUTHORITY.certificate }],
    ['another name', { hsmName: 'HSM:another' }],
  ])('a client that expects %s refuses the server', async (_, options) => {
    const code = `try {
      ${connect({ ...options, connectTimeoutMs: 0 })}
      await client.close();
    } catch (error) { console.log(error.code); }`;
    expect(await run(code)).toBe('KeyspanConnection\n');
  });

  test("a client downloads another cluster's CA over HTTPS", async () => {
    const clientDir = await issueFolder(keyspan.home);
    expect(await run(connect({ clientDir, clusterId }) + ROUND_TRIP)).toBe('hello\n');
  });
});
