import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { CKM, ckrName } from '../../../src/core/pkcs11.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { data, mechanism, named, template, type Template } from './comparison/arguments.js';
import { Interpreter } from './comparison/interpreter.js';

const TRANSFORMS = [
  'Encrypt',
  'EncryptUpdate',
  'Decrypt',
  'DecryptUpdate',
  'Digest',
  'Sign',
  'SignRecover',
  'VerifyRecover',
  'DigestEncryptUpdate',
  'DecryptDigestUpdate',
  'SignEncryptUpdate',
  'DecryptVerifyUpdate',
];
const FINALS = ['EncryptFinal', 'DecryptFinal', 'DigestFinal', 'SignFinal', 'GetOperationState'];
const INPUTS = [
  'DigestUpdate',
  'SignUpdate',
  'VerifyUpdate',
  'VerifyFinal',
  'SeedRandom',
  'InitPIN',
];

/**
 * Calls in the notation of interpreter.c. Each `*` is a pointer that the function needs, and each
 * `M` a mechanism. h1 is a slot, h2 a session and h3 a key.
 */
const CALLS = [
  'C_GetInfo *',
  'C_GetFunctionList *',
  'C_GetSlotList n1 n0 *',
  'C_GetSlotInfo h1 *',
  'C_GetTokenInfo h1 *',
  'C_GetMechanismList h1 n0 *',
  'C_GetMechanismInfo h1 n1080 *',
  'C_InitToken h1 * n8 *',
  'C_WaitForSlotEvent n1 * n0',
  'C_OpenSession h1 n6 n0 n0 *',
  'C_GetSessionInfo h2 *',
  'C_Login h2 n1 * n8',
  'C_SetPIN h2 * n8 * n8',
  'C_SetOperationState h2 * n8 n0 n0',
  'C_CreateObject h2 * n1 *',
  'C_CopyObject h2 h3 * n1 *',
  'C_GetObjectSize h2 h3 *',
  'C_GetAttributeValue h2 h3 * n1',
  'C_SetAttributeValue h2 h3 * n1',
  'C_FindObjectsInit h2 * n1',
  'C_Verify h2 * n8 * n8',
  'C_GenerateKey h2 M * n1 *',
  'C_GenerateKeyPair h2 M * n1 * n1 * *',
  'C_WrapKey h2 M h3 h3 n0 *',
  'C_UnwrapKey h2 M h3 * n8 * n1 *',
  'C_DeriveKey h2 M h3 * n1 *',
  'C_GenerateRandom h2 * n8',
  ...TRANSFORMS.map((name) => `C_${name} h2 * n8 n0 *`),
  ...FINALS.map((name) => `C_${name} h2 n0 *`),
  ...INPUTS.map((name) => `C_${name} h2 * n8`),
];

/** Each call once for each of its pointers, with that one NULL. */
const WITH_NULL = CALLS.flatMap((call) => {
  const words = call.split(' ');
  const valid = words.map((word) => ({ '*': 'x100', M: '[ n1080 n0 n0 ]' })[word] ?? word);
  return words.flatMap((word, at) =>
    word === '*' || word === 'M' ? valid.map((one, i) => (i === at ? 'n0' : one)).join(' ') : [],
  );
});

const generate = (attributes: Template): string =>
  `C_GenerateKey h2 ${mechanism(CKM.AES_KEY_GEN).text} ${template(attributes).text} H3`;
const AES = named({ VALUE_LEN: 32, ENCRYPT: true, LABEL: 'key' });

describe.each(['pkcs11', 'cloudhsm'])('the %s profile', (profile) => {
  const programs = new ModulePrograms();
  const daemon = DaemonFixture.prepare();
  let pin: string;

  beforeAll(async () => {
    writeFileSync(daemon.home.config, `pkcs11Profile: ${profile}\n`);
    await daemon.up({ hsms: 1 });
    const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
    pin = `${cryptoUser?.username}:${cryptoUser?.password}`;
  });

  afterAll(async () => {
    programs[Symbol.dispose]();
    await daemon[Symbol.asyncDispose]();
  });

  async function run(lines: readonly string[]): Promise<string[]> {
    const program = await programs.program('interpreter', { isSanitized: false });
    const env = { KEYSPAN_PKCS11_SOCKET: daemon.home.pkcs11Socket };
    const results = await new Interpreter(program, await programs.module(), env)
      .send(lines)
      .finish();
    return results.map((line) => ckrName(parseInt(line, 16)));
  }

  async function runInSession(lines: readonly string[]): Promise<string[]> {
    const setup = [
      'C_Initialize n0',
      'C_GetSlotList n1 H1 [ n1 ]',
      'C_OpenSession h1 n6 n0 n0 H2',
      `C_Login h2 n1 ${data(pin).text}`,
      generate(AES),
    ];
    const codes = await run([...setup, ...lines]);
    expect(codes.splice(0, setup.length)).toEqual(setup.map(() => 'CKR_OK'));
    return codes;
  }

  test('refuses NULL for each pointer that a function needs', async () => {
    const codes = await runInSession(WITH_NULL);
    expect(WITH_NULL.filter((_, i) => codes[i] !== 'CKR_ARGUMENTS_BAD')).toEqual([]);
  });

  test('searches without a buffer only as CloudHSM does', async () => {
    const codes = await runInSession([
      'C_FindObjectsInit h2 n0 n0',
      'C_FindObjects h2 n0 n1 x8',
      'C_FindObjects h2 x8 n1 n0',
      'C_FindObjects h2 x8 n0 x8',
    ]);
    const withoutBuffer = profile === 'cloudhsm' ? 'CKR_OK' : 'CKR_ARGUMENTS_BAD';
    expect(codes).toEqual(['CKR_OK', withoutBuffer, 'CKR_ARGUMENTS_BAD', 'CKR_OK']);
  });

  test('refuses pReserved, except with the mutex functions that NSS passes', async () => {
    const codes = await run([
      'C_Initialize [ n0 n0 n0 n0 n2 b78 ]',
      'C_GetInfo n0',
      'C_Initialize [ m m m m n3 b78 ]',
      'C_Finalize x8',
    ]);
    const refused = 'CKR_ARGUMENTS_BAD';
    expect(codes).toEqual([refused, 'CKR_CRYPTOKI_NOT_INITIALIZED', 'CKR_OK', refused]);
  });

  test('counts a repeated attribute once, unless its values differ', async () => {
    const codes = await runInSession([
      generate([...AES, ...AES]),
      generate([...AES, ...named({ LABEL: 'other' })]),
      generate([...AES, ...named({ ENCRYPT: false })]),
      generate([...AES, ...named({ VALUE_LEN: 16 })]),
    ]);
    const refused = 'CKR_TEMPLATE_INCONSISTENT';
    expect(codes).toEqual(['CKR_OK', refused, refused, refused]);
  });
});
