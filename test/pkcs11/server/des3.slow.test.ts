// @module-tag long
import { createCipheriv, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { signal } from '../../support/daemon/daemon-fixture.js';
import { OpenSsl } from '../../support/programs/openssl.js';
import { KMS_PASSWORD, KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import {
  P11Fixture,
  aesKey,
  template,
  type OpenedSession,
} from '../../support/pkcs11/p11-fixture.js';

const OPEN = { [CKA.SENSITIVE]: false, [CKA.EXTRACTABLE]: true };
const DES3 = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.DES3 };
const KEY = randomBytes(24);
const IV = randomBytes(8);
const ECB: P11Mechanism = { type: CKM.DES3_ECB };
const CBC: P11Mechanism = { type: CKM.DES3_CBC, parameter: { kind: 'iv', iv: IV } };
const PADDED: P11Mechanism = { type: CKM.DES3_CBC_PAD, parameter: { kind: 'iv', iv: IV } };

let fixture: P11Fixture;
let opened: OpenedSession;
let key = 0;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 2 });
  opened = await fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
  const values = { ...DES3, [CKA.VALUE]: KEY, [CKA.TOKEN]: true };
  key = await opened.client.create(opened.session, template(values));
});
afterAll(async () => {
  await fixture[Symbol.asyncDispose]();
});

/** Encrypts with OpenSSL, as the reference. */
function encryptWithOpenSsl({ type }: P11Mechanism, data: Uint8Array): Buffer {
  const isEcb = type === CKM.DES3_ECB;
  const cipher = createCipheriv(isEcb ? 'des-ede3' : 'des-ede3-cbc', KEY, isEcb ? null : IV);
  cipher.setAutoPadding(type === CKM.DES3_CBC_PAD);
  return Buffer.concat([cipher.update(data), cipher.final()]);
}

test.each([
  ['ECB', ECB, 1_200_000],
  ['CBC', CBC, 1_200_000],
  ['CBC with padding', PADDED, 1_200_003],
])('%s matches OpenSSL, single-part and multi-part', async (_, mechanism, long) => {
  const { client, session } = opened;
  for (const length of [0, 24, long]) {
    const data = randomBytes(length);
    const expected = encryptWithOpenSsl(mechanism, data);
    for (const pieces of [{}, { pieceBytes: 300_001 }]) {
      const made = await client.encrypt(session, mechanism, key, data, pieces);
      expect(Buffer.compare(made, expected)).toBe(0);
      const back = await client.decrypt(session, mechanism, key, made, pieces);
      expect(Buffer.compare(back, data)).toBe(0);
    }
  }
});

test('a generated key has the expected attributes and can be exported by wrapping', async () => {
  const { client, session } = opened;
  const made = await client.generateKey(session, { type: CKM.DES3_KEY_GEN }, template(OPEN));
  const value = await client.readValue(session, made);
  expect(value).toHaveLength(24);
  const ones = [...value].map((byte) => byte.toString(2).replaceAll('0', '').length % 2);
  expect(new Set(ones)).toEqual(new Set([1]));
  const read = await client.getAttributes(session, made, [CKA.KEY_TYPE, CKA.VALUE_LEN]);
  expect(read.map((one) => one.value)).toEqual([CKK.DES3, undefined]);
  const zeros = createCipheriv('des-ede3', value, null).update(Buffer.alloc(8));
  expect(await client.attribute(session, made, CKA.CHECK_VALUE)).toEqual(zeros.subarray(0, 3));
  const wrapping = await client.create(session, aesKey(randomBytes(32)));
  const wrap = { type: CKM.AES_KEY_WRAP };
  const wrapped = await client.wrap(session, wrap, { wrapping, key: made });
  const as = template({ ...DES3, ...OPEN });
  const back = await client.unwrap(session, wrap, { unwrapping: wrapping, wrapped }, as);
  expect(await client.readValue(session, back)).toEqual(value);
});

test('a CMAC matches OpenSSL', async () => {
  const { client, session } = opened;
  const data = randomBytes(1_000);
  using openssl = new OpenSsl();
  const how = ['-cipher', 'DES-EDE3-CBC', '-macopt', `hexkey:${KEY.toString('hex')}`];
  const expected = openssl.run('mac', ...how, '-binary', '-in', openssl.file(data), 'CMAC');
  const mechanism = { type: CKM.DES3_CMAC };
  for (const pieces of [{}, { pieceBytes: 333 }]) {
    const made = await client.sign(session, mechanism, key, data, pieces);
    expect(Buffer.from(made)).toEqual(expected);
    await client.verify(session, mechanism, key, { data, signature: made }, pieces);
  }
});

test('an operation fails over to another HSM', async () => {
  const { client, session } = opened;
  const data = randomBytes(48);
  for (const at of [0, 1]) {
    await client.call('C_DecryptInit', [session, PADDED, key]);
    const text = encryptWithOpenSsl(PADDED, data);
    const [first] = await client.call('C_DecryptUpdate', [session, text.subarray(0, 20), 100]);
    signal((await fixture.daemon.hsms())[at]?.pid, 'SIGKILL');
    const [second] = await client.call('C_DecryptUpdate', [session, text.subarray(20), 100]);
    const [last] = await client.call('C_DecryptFinal', [session, 100]);
    expect(Buffer.concat([first, second, last] as Uint8Array[])).toEqual(data);
    await fixture.daemon.allActive();
  }
});

test('invalid input gets a specific return value', async () => {
  const { client, session } = opened;
  const long: P11Mechanism = { type: CKM.DES3_CBC, parameter: { kind: 'iv', iv: randomBytes(16) } };
  const refused: [P11Mechanism, number][] = [
    [long, CKR.MECHANISM_PARAM_INVALID],
    [{ type: CKM.DES3_CBC }, CKR.MECHANISM_PARAM_INVALID],
    [{ type: CKM.AES_ECB }, CKR.KEY_TYPE_INCONSISTENT],
  ];
  for (const [mechanism, code] of refused) {
    expect(await client.code('C_EncryptInit', [session, mechanism, key])).toBe(code);
  }
  expect(await client.code('C_SignInit', [session, { type: CKM.SHA256_HMAC }, key])).toBe(
    CKR.KEY_TYPE_INCONSISTENT,
  );
  const odd = client.encrypt(session, CBC, key, randomBytes(12));
  expect(await refusal(odd)).toBe(CKR.DATA_LEN_RANGE);
  const cut = client.decrypt(session, PADDED, key, randomBytes(12));
  expect(await refusal(cut)).toBe(CKR.ENCRYPTED_DATA_LEN_RANGE);
  // 9 is not a valid last byte of padding for 8-byte blocks
  const wrong = encryptWithOpenSsl(CBC, Buffer.alloc(16, 9));
  expect(await refusal(client.decrypt(session, PADDED, key, wrong))).toBe(
    CKR.ENCRYPTED_DATA_INVALID,
  );
  const short = template({ ...DES3, [CKA.VALUE]: randomBytes(16) });
  expect(await client.code('C_CreateObject', [session, short])).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
  const sized = template({ [CKA.VALUE_LEN]: 16 });
  expect(await client.code('C_GenerateKey', [session, { type: CKM.DES3_KEY_GEN }, sized])).toBe(
    CKR.KEY_SIZE_RANGE,
  );
});

test('a cluster in FIPS mode has no triple DES', async () => {
  // a cluster created through the CloudHSM API is in FIPS mode by default
  await using scene = await KeyStoreScene.open();
  await using client = await P11Client.connect(scene.account.daemon.home.pkcs11Socket);
  const [slot = 0] = await client.slots();
  const session = await client.open(slot);
  await client.login(session, `kmsuser:${KMS_PASSWORD}`);
  const [offered] = await client.call('C_GetMechanismList', [slot, 999]);
  expect(offered).toContain(CKM.AES_GCM);
  expect(offered).not.toContain(CKM.DES3_CBC);
  expect(await client.code('C_GetMechanismInfo', [slot, CKM.DES3_CBC])).toBe(CKR.MECHANISM_INVALID);
  const generate = { type: CKM.DES3_KEY_GEN };
  expect(await client.code('C_GenerateKey', [session, generate, []])).toBe(CKR.MECHANISM_INVALID);
  const given = template({ ...DES3, [CKA.VALUE]: KEY });
  expect(await client.code('C_CreateObject', [session, given])).toBe(CKR.MECHANISM_INVALID);
  const aes = { type: CKM.AES_KEY_GEN };
  await client.generateKey(session, aes, template({ [CKA.VALUE_LEN]: 32 }));
});
