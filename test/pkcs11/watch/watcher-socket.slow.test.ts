import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createConnection } from 'node:net';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { findHome } from '../../../src/home/find-home.js';
import { findModuleLibrary } from '../../../src/core/pkcs11-libraries/module-profile.js';
import { startKeyspan, type Keyspan } from '../../../src/testing/testing.js';
import { RunDirectory } from '../../support/daemon/run-directory.js';
import { prepareToken } from '../../support/pkcs11/softhsm-programs.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const directory = new RunDirectory();
let keyspan: Keyspan;
let env: NodeJS.ProcessEnv;
beforeAll(async () => {
  keyspan = await startKeyspan({ softhsm: true, hsms: 1 });
  env = { ...process.env, ...keyspan.env, ...prepareToken(directory.path) };
}, 120_000);
afterAll(async () => {
  await keyspan.stop();
  directory[Symbol.dispose]();
});

const tool = (words: string): Promise<unknown> =>
  promisify(execFile)('pkcs11-tool', ['--module', findModuleLibrary(), ...words.split(' ')], {
    env,
  });

test("a refusal by the program's own SoftHSM2 gets its reason, without a trace", async () => {
  await tool('--pin 1234 --keygen --key-type AES:16 --id 01');

  await expect(tool('--pin 1234 --encrypt -m AES-ECB --id 01 -i /proc/self/comm')).rejects.toThrow(
    'DATA_LEN_RANGE',
  );
  const { calls } = await callOperator(findHome(keyspan.home), 'Pkcs11Refusals');
  expect(calls.find((call) => call.function === 'C_Encrypt')).toMatchObject({
    program: 'pkcs11-tool',
    reason: expect.stringMatching(/^CKM_AES_ECB cannot process input of 12 bytes/),
  });
});

test('the check judges a key that existed before it began', async () => {
  const home = findHome(keyspan.home);
  await tool('--pin 1234 --keypairgen --key-type rsa:1024 --id 02');
  await startCheck(home);
  await tool('--pin 1234 --sign -m SHA256-RSA-PKCS --id 02 -i /proc/self/comm');
  const { findings, unseen } = await readCheck(home);
  expect(findings.map(({ subject }) => subject).join()).toContain('1024');
  expect(unseen).toBe(0);
});

test('the socket closes a connection that does not have the secret', async () => {
  const socket = createConnection(keyspan.env['KEYSPAN_SOFTHSM_SOCKET'] ?? '');
  const hello = Buffer.from(`00000001000000000000002400000001${'30'.repeat(32)}`, 'hex');
  socket.resume().write(hello);
  await once(socket, 'close');
  expect(socket.bytesRead).toBe(0);
});
