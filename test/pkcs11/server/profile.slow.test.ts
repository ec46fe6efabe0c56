import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { randomBytes, X509Certificate } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { kemClient } from '../../support/pkcs11/kem-client.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { aesKey, template } from '../../support/pkcs11/p11-fixture.js';
import { callOperator } from '../../../src/installation/operator-client.js';

let daemon: DaemonFixture;
let client: P11Client;
let session = 0;
let slot = 0;
beforeAll(async () => {
  daemon = DaemonFixture.prepare();
  mkdirSync(daemon.home.root, { recursive: true });
  writeFileSync(daemon.home.config, 'pkcs11Profile: cloudhsm\npkcs11User: crypto_user\n');
  await daemon.up({ hsms: 2 });
  client = await P11Client.connect(daemon.home.pkcs11Socket);
  [slot = 0] = await client.slots();
  session = await client.open(slot);
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  await client.login(session, cryptoUser?.password ?? '');
});
afterAll(async () => {
  await client.close();
  await daemon[Symbol.asyncDispose]();
});

test("the cloudhsm profile offers only the calls and mechanisms of CloudHSM's client", async () => {
  const mechanisms = await client.mechanisms(slot);
  expect(mechanisms).toContain(CKM.AES_GCM);
  expect(mechanisms).not.toContain(CKM.SHA256_HMAC_GENERAL);
  const key = await client.create(session, aesKey(randomBytes(32)));
  expect(await client.code('C_CopyObject', [session, key, []])).toBe(CKR.FUNCTION_NOT_SUPPORTED);
  expect(await client.code('C_GetObjectSize', [session, key])).toBe(CKR.FUNCTION_NOT_SUPPORTED);
});

test('the cloudhsm profile refuses mechanisms that it does not list', async () => {
  const content = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.GENERIC_SECRET };
  const key = await client.create(
    session,
    template({ ...content, [CKA.VALUE]: randomBytes(32), [CKA.SIGN]: true }),
  );
  const general: P11Mechanism = {
    type: CKM.SHA256_HMAC_GENERAL,
    parameter: { kind: 'length', length: 10 },
  };
  expect(await client.code('C_SignInit', [session, general, key])).toBe(CKR.MECHANISM_INVALID);
  expect(await client.code('C_SignInit', [session, { type: CKM.SHA256_HMAC }, key])).toBe(CKR.OK);
  await client.call('C_SignInit', [session, null, 0]);
});

describe("with Keyspan's module, the cloudhsm profile", () => {
  let own: P11Client;
  let work = 0;
  let aes = 0;
  beforeAll(async () => {
    own = await P11Client.connect(daemon.home.pkcs11Socket, { offer: P11_DIALECT });
    work = await own.open(slot);
    const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
    await own.login(work, cryptoUser?.password ?? '');
    const uses = { [CKA.ENCRYPT]: true, [CKA.DECRYPT]: true, [CKA.SIGN]: true };
    aes = await own.create(work, aesKey(randomBytes(32), uses));
  });
  afterAll(() => own.close());

  test('has nothing of PKCS #11 3.2', async () => {
    expect(await own.mechanisms(slot)).not.toContain(CKM.ML_KEM);
    const kem = kemClient({ client: own, session: work });
    expect(await refusal(kem.generate())).toBe(CKR.MECHANISM_INVALID);
    expect(await refusal(kem.encapsulate(aes))).toBe(CKR.FUNCTION_NOT_SUPPORTED);
    expect(await own.code('C_VerifySignatureFinal', [work])).toBe(CKR.FUNCTION_NOT_SUPPORTED);
    const key = { [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.KEY_TYPE]: CKK.ML_KEM };
    const seeded = template({ ...key, [CKA.PARAMETER_SET]: 1, [CKA.SEED]: randomBytes(64) });
    expect(await own.code('C_CreateObject', [work, seeded])).not.toBe(CKR.OK);
    const content = {
      [CKA.CLASS]: CKO.CERTIFICATE,
      [CKA.CERTIFICATE_TYPE]: 0,
      [CKA.SUBJECT]: Buffer.from('3000', 'hex'),
      [CKA.VALUE]: new X509Certificate(readFileSync(daemon.home.customerCa)).raw,
    };
    const certificate = await own.create(work, template(content));
    for (const object of [aes, certificate]) {
      expect(await own.attribute(work, object, CKA.UNIQUE_ID)).toBeUndefined();
    }
    const id = { [CKA.UNIQUE_ID]: 'mine' };
    const invalid = CKR.ATTRIBUTE_TYPE_INVALID;
    expect(await own.code('C_SetAttributeValue', [work, certificate, template(id)])).toBe(invalid);
    expect(await own.code('C_CreateObject', [work, template({ ...content, ...id })])).toBe(invalid);
    await own.destroy(work, certificate);
  });

  const gcm = (iv: Uint8Array): P11Mechanism => ({
    type: CKM.AES_GCM,
    parameter: { kind: 'gcm', iv, ivBits: 0, aad: null, tagBits: 128 },
  });

  test("offers CloudHSM's vendor-defined mechanisms", async () => {
    const mechanisms = await own.mechanisms(slot);
    expect(mechanisms).toEqual(
      expect.arrayContaining([
        CKM.CLOUDHSM_AES_GCM,
        CKM.CLOUDHSM_EDDSA,
        CKM.CLOUDHSM_AES_KEY_WRAP_NO_PAD,
        CKM.CLOUDHSM_SP800_108_COUNTER_KDF,
        CKM.RSA_AES_KEY_WRAP,
      ]),
    );
    for (const type of [CKM.EDDSA, CKM.HKDF_DERIVE, CKM.SP800_108_COUNTER_KDF, CKM.ML_DSA]) {
      expect(mechanisms).not.toContain(type);
    }
  });

  test("signs with CloudHSM's ML-DSA mechanisms, over a message or over its μ", async () => {
    const set = Buffer.of(2, 0, 0, 0, 0, 0, 0, 0);
    const common = { [CKA.CLOUDHSM_PARAMETER_SET]: set };
    const templates = {
      publicKey: template({ ...common, [CKA.VERIFY]: true, [CKA.TOKEN]: true }),
      privateKey: template({ ...common, [CKA.SIGN]: true }),
    };
    const generate = { type: CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN };
    const { publicKey, privateKey } = await own.generateKeyPair(work, generate, templates);
    expect(await own.attribute(work, privateKey, CKA.CLOUDHSM_PARAMETER_SET)).toEqual(set);
    const [pure, external] = [{ type: CKM.CLOUDHSM_ML_DSA }, { type: CKM.CLOUDHSM_EXT_MU_ML_DSA }];
    const data = randomBytes(100);
    const signature = await own.sign(work, pure, privateKey, data, { pieceBytes: 60 });
    expect(signature).toHaveLength(3_309);
    await own.verify(work, pure, publicKey, { data, signature });
    const mu = randomBytes(64);
    const signed = { data: mu, signature: await own.sign(work, external, privateKey, mu) };
    await own.verify(work, external, publicKey, signed);
    expect(await refusal(own.verify(work, pure, publicKey, signed))).toBe(CKR.SIGNATURE_INVALID);
    expect(await refusal(own.sign(work, external, privateKey, data))).toBe(CKR.DATA_LEN_RANGE);
  });

  test('refuses to encrypt with an IV that the application supplies', async () => {
    expect(await own.code('C_EncryptInit', [work, gcm(randomBytes(12)), aes])).toBe(
      CKR.MECHANISM_PARAM_INVALID,
    );
    const [iv] = await own.call('C_EncryptInit', [work, gcm(new Uint8Array(12)), aes]);
    const data = randomBytes(16_224);
    const [sealed] = await own.call('C_Encrypt', [work, data, 20_000]);
    const by = gcm(iv as Uint8Array);
    expect(Buffer.compare(await own.decrypt(work, by, aes, sealed as Uint8Array), data)).toBe(0);
  });

  test("enforces CloudHSM's limits", async () => {
    const generic = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.GENERIC_SECRET };
    const secret = { ...generic, [CKA.VALUE]: randomBytes(32), [CKA.SIGN]: true };
    const key = await own.create(work, template(secret));
    const iv = new Uint8Array(16);
    const cbc: P11Mechanism = { type: CKM.AES_CBC, parameter: { kind: 'iv', iv } };
    const hmac = { type: CKM.SHA384_HMAC };
    expect(await own.encrypt(work, cbc, aes, randomBytes(16_272))).toHaveLength(16_272);
    expect(await own.sign(work, hmac, key, randomBytes(16_224))).toHaveLength(48);
    const tooLong = [
      () => own.encrypt(work, gcm(new Uint8Array(12)), aes, randomBytes(16_225)),
      () => own.encrypt(work, cbc, aes, randomBytes(16_288)),
      () => own.sign(work, hmac, key, randomBytes(16_225)),
      () => own.sign(work, hmac, key, randomBytes(16_225), { pieceBytes: 9_000 }),
    ];
    for (const one of tooLong)
      await expect(one()).rejects.toMatchObject({ rv: CKR.DATA_LEN_RANGE });
  });
});

test('the cloudhsm profile shows no secret key without a login', async () => {
  const open = template({ [CKA.VALUE_LEN]: 32, [CKA.TOKEN]: true, [CKA.PRIVATE]: false });
  expect(await client.code('C_GenerateKey', [session, { type: CKM.AES_KEY_GEN }, open])).toBe(
    CKR.ATTRIBUTE_VALUE_INVALID,
  );
  const { cryptoUser } = await callOperator(daemon.home, 'Credentials');
  const user = { username: 'crypto_user', role: 'crypto-user', password: cryptoUser?.password };
  const login = await callOperator(daemon.home, 'UserLogin', user);
  const key = { label: 'not private', attributes: { private: false } };
  const spec = { type: 'aes', length: 32 };
  await callOperator(daemon.home, 'KeyGenerate', { session: login.session, spec, key });
  const named = template({ [CKA.LABEL]: Buffer.from(key.label) });
  const stranger = await P11Client.connect(daemon.home.pkcs11Socket);
  expect(await stranger.find(await stranger.open(slot), named)).toEqual([]);
  await stranger.close();
  expect(await client.find(session, named)).toHaveLength(1);
});

test('the cloudhsm profile changes the attributes of certificates, but not of keys', async () => {
  const content = {
    [CKA.CLASS]: CKO.CERTIFICATE,
    [CKA.CERTIFICATE_TYPE]: 0,
    [CKA.TOKEN]: true,
    [CKA.SUBJECT]: Buffer.from('3000', 'hex'),
    [CKA.VALUE]: new X509Certificate(readFileSync(daemon.home.customerCa)).raw,
  };
  const certificate = await client.create(session, template(content));
  const renamed = template({ [CKA.LABEL]: Buffer.from('renamed') });
  await client.call('C_SetAttributeValue', [session, certificate, renamed]);
  expect(await client.find(session, renamed)).toEqual([certificate]);
  const key = await client.create(session, aesKey(randomBytes(32)));
  expect(await client.code('C_SetAttributeValue', [session, key, renamed])).toBe(
    CKR.FUNCTION_NOT_SUPPORTED,
  );
});

test("the cloudhsm profile uses CloudHSM's defaults, even inconvenient ones", async () => {
  const mechanism = { type: CKM.AES_KEY_GEN };
  const key = await client.generateKey(session, mechanism, template({ [CKA.VALUE_LEN]: 32 }));
  const flags = [CKA.ENCRYPT, CKA.SIGN, CKA.EXTRACTABLE, CKA.SENSITIVE, CKA.PRIVATE];
  const values = await Promise.all(flags.map((type) => client.attribute(session, key, type)));
  expect(values).toEqual([false, true, true, true, true]);
  const open = template({ [CKA.VALUE_LEN]: 32, [CKA.SENSITIVE]: false });
  expect(await client.code('C_GenerateKey', [session, mechanism, open])).toBe(
    CKR.ATTRIBUTE_VALUE_INVALID,
  );
  const asked = template({ [CKA.VALUE_LEN]: 32, [CKA.ENCRYPT]: true, [CKA.TOKEN]: true });
  const named = await client.generateKey(session, mechanism, asked);
  expect(await client.attribute(session, named, CKA.ENCRYPT)).toBe(true);
});
