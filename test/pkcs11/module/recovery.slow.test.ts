// What an application can still do after a crash, a lost login or a call over a limit.
import ck from 'pkcs11js';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { LIMITS } from '../../../src/core/limits.js';
import { CKM, CKR } from '../../../src/core/pkcs11.js';
import { signal, type DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import type { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { P11Fixture } from '../../support/pkcs11/p11-fixture.js';
import { ModulePrograms } from '../../support/pkcs11/p11-module.js';
import { PIN, SoftHsmFixture } from '../../support/pkcs11/softhsm-fixture.js';

const programs = new ModulePrograms();
const module = new ck.PKCS11();
beforeAll(async () => module.load(await programs.module()));
afterAll(() => programs[Symbol.dispose]());

const HMAC = { mechanism: ck.CKM_SHA256_HMAC };
const DATA = Buffer.alloc(32, 2);
const TOO_MUCH = Buffer.alloc(17 << 20);
/** more than the module needs to go to the HSM directly */
const REPEATS = 20;
const [RW_PUBLIC, RW_USER] = [2, 3];

let fixture: P11Fixture | SoftHsmFixture;
let daemon: DaemonFixture;
let pin: string;
let session: Buffer;

function initialize(): void {
  vi.stubEnv('KEYSPAN_PKCS11_SOCKET', daemon.home.pkcs11Socket);
  module.C_Initialize();
  onTestFinished(() => {
    module.C_Finalize();
    vi.unstubAllEnvs();
  });
}

function logIn(): void {
  initialize();
  const [slot] = module.C_GetSlotList(true) as [Buffer];
  session = module.C_OpenSession(slot, ck.CKF_SERIAL_SESSION | ck.CKF_RW_SESSION);
  module.C_Login(session, ck.CKU_USER, pin);
}

const createKey = (place: 'token' | 'session', type = ck.CKK_GENERIC_SECRET): Buffer =>
  module.C_CreateObject(session, [
    { type: ck.CKA_CLASS, value: ck.CKO_SECRET_KEY },
    { type: ck.CKA_KEY_TYPE, value: type },
    { type: ck.CKA_TOKEN, value: place === 'token' },
    { type: ck.CKA_VALUE, value: DATA },
  ]);

function sign(key: Buffer, data = DATA): Buffer {
  module.C_SignInit(session, HMAC, key);
  return module.C_Sign(session, data, Buffer.alloc(32));
}

const readState = (): number => module.C_GetSessionInfo(session).state;

async function openWithStockClient(): Promise<{ client: P11Client; handle: number }> {
  const client = await fixture.connect(2);
  onTestFinished(() => client.close());
  const [slot = 0] = await client.slots();
  const handle = await client.open(slot);
  await client.login(handle, pin);
  return { client, handle };
}

describe.each(['softhsm', 'pkcs11'] as const)('in the %s profile', (profile) => {
  beforeAll(async () => {
    fixture = await (profile === 'softhsm' ? SoftHsmFixture : P11Fixture).start({ hsms: 2 });
    ({ daemon } = fixture);
    pin = fixture instanceof P11Fixture ? fixture.pin : PIN;
    if (fixture instanceof SoftHsmFixture) await fixture.createToken();
  });
  afterAll(() => fixture[Symbol.asyncDispose]());

  test('an application that was idle while the HSMs crashed signs as before', async () => {
    logIn();
    const key = createKey('token');
    const [signature] = Array.from({ length: REPEATS }, () => sign(key));
    for (const { pid } of await daemon.allActive()) {
      signal(pid, 'SIGABRT');
      await expect.poll(async () => (await daemon.hsms()).map((one) => one.pid)).not.toContain(pid);
      await daemon.allActive();
    }
    expect(sign(key)).toEqual(signature);
  });

  test('too much input ends the operation, and nothing else', () => {
    logIn();
    const [key, aes] = [createKey('session'), createKey('session', ck.CKK_AES)];
    const ecb = { mechanism: ck.CKM_AES_ECB };
    const output = Buffer.alloc(64);
    const operations = [
      () => sign(key, TOO_MUCH),
      () => {
        module.C_DigestInit(session, { mechanism: ck.CKM_SHA256 });
        module.C_DigestUpdate(session, DATA);
        module.C_DigestUpdate(session, TOO_MUCH);
      },
      () => {
        module.C_VerifyInit(session, HMAC, key);
        module.C_Verify(session, TOO_MUCH, DATA);
      },
      () => {
        module.C_EncryptInit(session, ecb, aes);
        module.C_EncryptUpdate(session, DATA, output);
        module.C_EncryptUpdate(session, TOO_MUCH, output);
      },
      () => {
        module.C_DecryptInit(session, ecb, aes);
        module.C_Decrypt(session, TOO_MUCH, output);
      },
    ];
    // the first signature's Init is held in the module
    const [signature] = Array.from({ length: REPEATS }, () => sign(key));
    for (const run of [...operations, ...operations]) expect(run).toThrow('CKR_DATA_LEN_RANGE');
    expect(sign(key)).toEqual(signature);
  });

  test('too much output fails only that call', () => {
    logIn();
    const key = createKey('session');
    expect(() => module.C_GenerateRandom(session, Buffer.from(TOO_MUCH))).toThrow(
      profile === 'softhsm' ? 'CKR_DEVICE_MEMORY' : 'CKR_ARGUMENTS_BAD',
    );
    expect([readState(), sign(key).length]).toEqual([RW_USER, 32]);
  });

  test('too much input for AES-GCM in parts ends the operation', () => {
    logIn();
    const key = createKey('session', ck.CKK_AES);
    const parameter = {
      type: ck.CK_PARAMS_AES_GCM_v240,
      iv: DATA.subarray(0, 12),
      ivBits: 96,
      tagBits: 128,
    };
    const start = (): void =>
      module.C_DecryptInit(session, { mechanism: ck.CKM_AES_GCM, parameter }, key);
    const output = Buffer.alloc(2 * TOO_MUCH.length);
    start();
    // SoftHSM2 returns all the plaintext at the end
    expect(() => {
      for (let i = 0; i < 2; i += 1)
        module.C_DecryptUpdate(session, TOO_MUCH.subarray(8 << 20), output);
      module.C_DecryptFinal(session, output);
    }).toThrow('DATA_LEN_RANGE');
    start();
  });

  test("too much input from p11-kit's client ends the operation, and nothing else", async () => {
    const { client, handle } = await openWithStockClient();
    await client.call('C_DigestInit', [handle, { type: CKM.SHA256 }]);
    expect(await client.code('C_Digest', [handle, TOO_MUCH, 32])).toBe(CKR.DATA_LEN_RANGE);
    expect(await client.code('C_SeedRandom', [handle, TOO_MUCH])).toBe(CKR.DATA_LEN_RANGE);
    await client.call('C_DigestInit', [handle, { type: CKM.SHA256 }]);
    expect((await client.call('C_GetSessionInfo', [handle]))[1]).toBe(RW_USER);
  });

  test('an application beyond the limit is told so, and gets in when another leaves', async () => {
    const others: P11Client[] = [];
    onTestFinished(async () => void (await Promise.all(others.map((one) => one.close()))));
    const join = async (): Promise<unknown> => others.push(await fixture.connect(2));
    while (others.length < LIMITS.p11_connections_max) await join();
    expect(await refusal(join())).toBe(CKR.DEVICE_MEMORY);
    initialize();
    expect(() => module.C_GetSlotList(true)).toThrow('CKR_DEVICE_MEMORY');
    expect(JSON.stringify(await callOperator(daemon.home, 'Pkcs11Refusals'))).toContain(
      '512 applications are connected',
    );
    await others.pop()?.close();
    await expect.poll(() => module.C_GetSlotList(true)).not.toEqual([]);
  });

  test('a login that ends with a changed PIN is reported as ended, and can be made again', async () => {
    logIn();
    const key = createKey('token');
    const signature = sign(key);
    const [changer, idle] = [await openWithStockClient(), await openWithStockClient()];
    expect(readState()).toBe(RW_USER);
    const next = `${pin}-new`;
    await changer.client.call('C_SetPIN', [changer.handle, Buffer.from(pin), Buffer.from(next)]);
    pin = next;
    if (fixture instanceof SoftHsmFixture) {
      await fixture.signalHost((await changer.client.slots())[0] ?? 0);
    }
    await expect.poll(readState).toBe(RW_PUBLIC);
    expect((await idle.client.call('C_GetSessionInfo', [idle.handle]))[1]).toBe(RW_PUBLIC);
    expect(() => sign(key)).toThrow('CKR_USER_NOT_LOGGED_IN');
    module.C_Login(session, ck.CKU_USER, pin);
    expect([readState(), sign(createKey('token'))]).toEqual([RW_USER, signature]);
  });
});
