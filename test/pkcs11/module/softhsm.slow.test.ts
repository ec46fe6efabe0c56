import { createCipheriv } from 'node:crypto';
import ck from 'pkcs11js';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { P256, PIN, SoftHsmFixture } from '../../support/pkcs11/softhsm-fixture.js';

const programs = new ModulePrograms();
const module = new ck.PKCS11();
let fixture: SoftHsmFixture;
let slot: number;
let session: Buffer;
let key: Buffer;

const VALUE = Buffer.alloc(16, 1);
const DATA = Buffer.alloc(32, 2);
/** more than the module needs to go to the HSM directly */
const REPEATS = 20;

beforeAll(async () => {
  fixture = await SoftHsmFixture.start();
  ({ slot } = await fixture.createToken());
  vi.stubEnv('KEYSPAN_PKCS11_SOCKET', fixture.daemon.home.pkcs11Socket);
  module.load(await programs.module());
  module.C_Initialize();
  const [first] = module.C_GetSlotList(true) as [Buffer];
  session = module.C_OpenSession(first, ck.CKF_SERIAL_SESSION | ck.CKF_RW_SESSION);
  module.C_Login(session, ck.CKU_USER, PIN);
  key = module.C_CreateObject(session, [
    { type: ck.CKA_CLASS, value: ck.CKO_SECRET_KEY },
    { type: ck.CKA_KEY_TYPE, value: ck.CKK_AES },
    { type: ck.CKA_TOKEN, value: true },
    { type: ck.CKA_VALUE, value: VALUE },
  ]);
});
afterAll(async () => {
  module.C_Finalize();
  vi.unstubAllEnvs();
  programs[Symbol.dispose]();
  await fixture[Symbol.asyncDispose]();
});

function startGcm(tagBits = 128): void {
  const parameter = { type: ck.CK_PARAMS_AES_GCM_v240, iv: Buffer.alloc(12), ivBits: 96, tagBits };
  module.C_EncryptInit(session, { mechanism: ck.CKM_AES_GCM, parameter }, key);
}

function expectZeroIv(): void {
  const cipher = createCipheriv('aes-128-gcm', VALUE, Buffer.alloc(12));
  const expected = Buffer.concat([cipher.update(DATA), cipher.final(), cipher.getAuthTag()]);
  expect(module.C_Encrypt(session, DATA, Buffer.alloc(48))).toEqual(expected);
}

function repeatGcm(): void {
  for (let i = 0; i < REPEATS; i += 1) {
    startGcm();
    expectZeroIv();
  }
}

test('a repeated operation keeps its IV of zeros, and needs no daemon', () => {
  repeatGcm();
  process.kill(fixture.daemon.pid, 'SIGSTOP');
  try {
    startGcm();
    expectZeroIv();
  } finally {
    process.kill(fixture.daemon.pid, 'SIGCONT');
  }
});

test('a repeated Init fails when and as it does in SoftHSM2', () => {
  repeatGcm();
  expect(() => startGcm(7)).toThrow('CKR_ARGUMENTS_BAD');
  repeatGcm();
  module.C_FindObjectsInit(session, []);
  expect(() => startGcm()).toThrow('CKR_OPERATION_ACTIVE');
  module.C_FindObjectsFinal(session);
  repeatGcm();
  startGcm();
  expect(() => module.C_FindObjectsInit(session, [])).toThrow('CKR_OPERATION_ACTIVE');
  expectZeroIv();
});

test('a repeated operation survives the loss of its HSM', async () => {
  repeatGcm();
  await fixture.signalHost(slot);
  repeatGcm();
});

test('a key with CKA_ALWAYS_AUTHENTICATE needs the PIN for each signature', () => {
  const { privateKey } = module.C_GenerateKeyPair(
    session,
    { mechanism: ck.CKM_EC_KEY_PAIR_GEN },
    [{ type: ck.CKA_EC_PARAMS, value: P256 }],
    [{ type: ck.CKA_ALWAYS_AUTHENTICATE, value: true }],
  );
  const sign = (pin?: string): Buffer => {
    module.C_SignInit(session, { mechanism: ck.CKM_ECDSA }, privateKey);
    if (pin) module.C_Login(session, ck.CKU_CONTEXT_SPECIFIC, pin);
    return module.C_Sign(session, DATA, Buffer.alloc(64));
  };
  for (let i = 0; i < REPEATS; i += 1) expect(sign(PIN)).toHaveLength(64);
  expect(() => sign()).toThrow('CKR_USER_NOT_LOGGED_IN');
});
