// @module-tag archive
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../../src/installation/operator-client.js';
import { APPLICATION } from '../../../src/core/faults/application-faults.js';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { setSpki } from '../../../src/core/cryptography/post-quantum.js';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import { callNamed } from '../../../src/protocol/p11/calls.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { mlKemExpandedKey } from '../../../src/hsm/token/cryptography/ml-kem.js';
import { derivePublicKey, PEERS } from '../../support/hsm/post-quantum-peer.js';
import { kemClient, ML_KEM, READABLE, type Values } from '../../support/pkcs11/kem-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import {
  aesKey,
  P11Fixture,
  template,
  type OpenedSession,
} from '../../support/pkcs11/p11-fixture.js';
import { readCheck, startCheck } from '../../support/daemon/records.js';

const SEED = Buffer.from(Array.from({ length: 64 }, (_, at) => at));
const SETS = [
  ['ML_KEM_512', 1, 800, 1_632, 768],
  ['ML_KEM_768', 2, 1_184, 2_400, 1_088],
  ['ML_KEM_1024', 3, 1_568, 3_168, 1_568],
] as const;
const OPEN = { [CKA.SENSITIVE]: false, [CKA.EXTRACTABLE]: true };
const ON_TOKEN = { [CKA.TOKEN]: true };
/** The protocol carries CKA_ENCAPSULATE and CKA_DECAPSULATE as bytes. */
const [NO, YES] = [Buffer.of(0), Buffer.of(1)];

let fixture: P11Fixture;
let opened: OpenedSession;
let client: OpenedSession['client'];
let session: number;
let kem: ReturnType<typeof kemClient>;
beforeAll(async () => {
  fixture = await P11Fixture.start({ hsms: 1, faults: true });
  opened = await fixture.open({ offer: P11_DIALECT, pin: fixture.pin });
  ({ client, session } = opened);
  kem = kemClient(opened);
});
afterAll(() => fixture[Symbol.asyncDispose]());

const importKey = (kind: number, values: Values): Promise<number> =>
  client.create(session, template({ [CKA.CLASS]: kind, [CKA.KEY_TYPE]: CKK.ML_KEM, ...values }));
const read = async (key: number, ...types: number[]): Promise<unknown[]> =>
  (await client.getAttributes(session, key, types)).map(({ value }) => value);
const countObjects = async (): Promise<number> => (await client.find(session)).length;

test('an imported key must match its CKA_PUBLIC_KEY_INFO', async () => {
  const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const other = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const [ecInfo, otherInfo] = [ec, other].map(({ publicKey }) =>
    publicKey.export({ format: 'der', type: 'spki' }),
  );
  const curve = { [CKA.KEY_TYPE]: CKK.EC, [CKA.EC_PARAMS]: ecInfo.subarray(13, 23) };
  const scalar = Buffer.from(ec.privateKey.export({ format: 'jwk' }).d, 'base64url');
  const point = Buffer.of(4, 65, ...ecInfo.subarray(-65));
  const value = derivePublicKey('ML_KEM_512', SEED);
  const kemInfo = setSpki('ML_KEM_512', value);
  const keys: [number, Values, Buffer][] = [
    [CKO.PUBLIC_KEY, { ...curve, [CKA.EC_POINT]: point }, ecInfo],
    [CKO.PRIVATE_KEY, { ...curve, [CKA.VALUE]: scalar }, ecInfo],
    [CKO.PUBLIC_KEY, { [CKA.PARAMETER_SET]: 1, [CKA.VALUE]: value }, kemInfo],
    [CKO.PRIVATE_KEY, { [CKA.PARAMETER_SET]: 1, [CKA.SEED]: SEED }, kemInfo],
  ];
  for (const [kind, values, info] of keys) {
    const create = (given: Buffer) => importKey(kind, { ...values, [CKA.PUBLIC_KEY_INFO]: given });
    for (const right of [info, Buffer.of()]) {
      expect(await read(await create(right), CKA.PUBLIC_KEY_INFO)).toEqual([info]);
    }
    for (const wrong of [otherInfo, Buffer.from('no key')]) {
      await expect(create(wrong)).rejects.toMatchObject({ rv: CKR.ATTRIBUTE_VALUE_INVALID });
    }
  }
});

test('an RSA key cannot be given the uses of ML-KEM', async () => {
  const generate = (publicKey: Values, privateKey: Values) =>
    client.generateKeyPair(
      session,
      { type: CKM.RSA_PKCS_KEY_PAIR_GEN },
      {
        publicKey: template({ [CKA.MODULUS_BITS]: 2_048, ...publicKey }),
        privateKey: template(privateKey),
      },
    );
  const refused = { rv: CKR.TEMPLATE_INCONSISTENT };
  await expect(generate({ [CKA.ENCAPSULATE]: YES }, {})).rejects.toMatchObject(refused);
  await expect(generate({}, { [CKA.DECAPSULATE]: YES })).rejects.toMatchObject(refused);
  const { publicKey } = await generate({ [CKA.ENCAPSULATE]: NO }, { [CKA.DECAPSULATE]: NO });
  const change = client.setAttributes(session, publicKey, template({ [CKA.ENCAPSULATE]: YES }));
  await expect(change).rejects.toMatchObject(refused);
});

describe('ML-KEM', () => {
  test.each(SETS)('%s: both halves of a new pair get the same secret', async (_, ckp, ...bytes) => {
    const asked = { [CKA.PARAMETER_SET]: ckp };
    const { publicKey, privateKey } = await kem.generate(
      { ...asked, ...ON_TOKEN },
      { ...asked, ...OPEN },
    );
    const { ciphertext, secret } = await kem.encapsulate(publicKey);
    const same = await kem.decapsulate(privateKey, ciphertext);
    expect(await kem.read(secret)).toHaveLength(32);
    expect(await kem.read(same)).toEqual(await kem.read(secret));
    const values = [await kem.read(publicKey), await kem.read(privateKey), ciphertext];
    expect(values.map(({ length }) => length)).toEqual(bytes);
    const common = [CKA.KEY_TYPE, CKA.PARAMETER_SET, CKA.KEY_GEN_MECHANISM];
    const expected = [CKK.ML_KEM, ckp, CKM.ML_KEM_KEY_PAIR_GEN, YES, false];
    expect(await read(publicKey, ...common, CKA.ENCAPSULATE, CKA.ENCRYPT)).toEqual(expected);
    expect(await read(privateKey, ...common, CKA.DECAPSULATE, CKA.SIGN)).toEqual(expected);
    const origin = [CKA.LOCAL, CKA.ALWAYS_SENSITIVE, CKA.NEVER_EXTRACTABLE, CKA.EXTRACTABLE];
    for (const key of [secret, same]) {
      expect(await read(key, ...origin)).toEqual([false, false, false, true]);
    }
  });

  test.each(SETS)(
    '%s: a private key is imported, read, wrapped and unwrapped',
    async (set, ckp) => {
      const values = { [CKA.PARAMETER_SET]: ckp, [CKA.SEED]: SEED };
      const key = await importKey(CKO.PRIVATE_KEY, { ...values, ...OPEN });
      expect(await read(key, CKA.SEED)).toEqual([SEED]);
      const both = await importKey(CKO.PRIVATE_KEY, {
        ...values,
        [CKA.VALUE]: await kem.read(key),
      });
      expect(await read(both, CKA.SEED, CKA.VALUE)).toEqual([undefined, undefined]);
      const wrapping = await client.create(session, aesKey(randomBytes(32)));
      const kwp = { type: CKM.AES_KEY_WRAP_KWP };
      const wrapped = await client.wrap(session, kwp, { wrapping, key });
      const unwrap = (type: number): Promise<number> =>
        client.unwrap(
          session,
          kwp,
          { unwrapping: wrapping, wrapped },
          template({ [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.KEY_TYPE]: type }),
        );
      expect(await refusal(unwrap(CKK.ML_DSA))).toBe(CKR.WRAPPED_KEY_INVALID);
      const { cipherText: ciphertext, sharedSecret: secret } = PEERS[set].encapsulate(
        derivePublicKey(set, SEED),
      );
      for (const one of [key, both, await unwrap(CKK.ML_KEM)]) {
        expect(await kem.read(await kem.decapsulate(one, ciphertext))).toEqual(Buffer.from(secret));
      }
    },
  );

  test.each(SETS)('%s: a private key works without its seed', async (set, ckp) => {
    const value = mlKemExpandedKey(set, SEED);
    const values = { [CKA.PARAMETER_SET]: ckp, [CKA.VALUE]: value };
    const key = await importKey(CKO.PRIVATE_KEY, { ...values, ...OPEN, ...ON_TOKEN });
    const wrapping = await client.create(session, aesKey(randomBytes(32)));
    const kwp = { type: CKM.AES_KEY_WRAP_KWP };
    const wrapped = await client.wrap(session, kwp, { wrapping, key });
    const kind = template({ [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.KEY_TYPE]: CKK.ML_KEM, ...OPEN });
    const publicKey = derivePublicKey(set, SEED);
    const { cipherText: ciphertext, sharedSecret: secret } = PEERS[set].encapsulate(publicKey);
    for (const one of [
      key,
      await client.copy(session, key, template({ [CKA.TOKEN]: false })),
      await client.unwrap(session, kwp, { unwrapping: wrapping, wrapped }, kind),
      await importKey(CKO.PRIVATE_KEY, { ...values, ...OPEN, [CKA.SEED]: Buffer.alloc(0) }),
    ]) {
      expect(await kem.read(await kem.decapsulate(one, ciphertext))).toEqual(Buffer.from(secret));
      const found = await read(one, CKA.VALUE, CKA.SEED, CKA.PUBLIC_KEY_INFO);
      expect(found).toEqual([value, undefined, setSpki(set, publicKey)]);
    }
  });

  test('the secret can be a shorter key, or one on the token', async () => {
    const { publicKey, privateKey } = await kem.generate();
    const aes = { ...READABLE, ...ON_TOKEN, [CKA.KEY_TYPE]: CKK.AES, [CKA.VALUE_LEN]: 16 };
    const { ciphertext, secret } = await kem.encapsulate(publicKey, aes);
    const whole = await kem.read(await kem.decapsulate(privateKey, ciphertext));
    expect(await read(secret, CKA.TOKEN, CKA.VALUE)).toEqual([true, whole.subarray(0, 16)]);
    const hidden = await kem.decapsulate(privateKey, ciphertext, { [CKA.KEY_TYPE]: CKK.AES });
    expect(await read(hidden, CKA.VALUE_LEN, CKA.VALUE)).toEqual([32, undefined]);
  });

  test('a changed ciphertext gives another secret', async () => {
    const { publicKey, privateKey } = await kem.generate();
    const { ciphertext, secret } = await kem.encapsulate(publicKey);
    const other = await kem.decapsulate(privateKey, ciphertext.toReversed());
    expect(await kem.read(other)).not.toEqual(await kem.read(secret));
  });

  test('a query for the length creates no key', async () => {
    const { publicKey } = await kem.generate();
    const before = await countObjects();
    for (const capacity of ['none', 0, 767] as const) {
      const secret = template({ ...READABLE, ...ON_TOKEN });
      expect(
        await client.call('C_EncapsulateKey', [session, ML_KEM, publicKey, secret, capacity]),
      ).toEqual([768, 0]);
    }
    expect(await countObjects()).toBe(before);
  });

  test('CKA_ENCAPSULATE and CKA_DECAPSULATE can be set, copied and searched', async () => {
    const { publicKey, privateKey } = await kem.generate({ [CKA.ENCAPSULATE]: NO }, ON_TOKEN);
    expect(await refusal(kem.encapsulate(publicKey))).toBe(CKR.KEY_FUNCTION_NOT_PERMITTED);
    const copy = await client.copy(session, publicKey, []);
    await client.setAttributes(session, publicKey, template({ [CKA.ENCAPSULATE]: YES }));
    const found = await client.find(session, template({ [CKA.ENCAPSULATE]: YES }));
    expect([found.includes(publicKey), found.includes(copy)]).toEqual([true, false]);
    const { ciphertext } = await kem.encapsulate(publicKey);
    await client.setAttributes(session, privateKey, template({ [CKA.DECAPSULATE]: NO }));
    expect(await refusal(kem.decapsulate(privateKey, ciphertext))).toBe(
      CKR.KEY_FUNCTION_NOT_PERMITTED,
    );
  });

  test("a key's nested template completes the secret's, and must not conflict with it", async () => {
    const nested = template({ ...READABLE, [CKA.VALUE_LEN]: 20, [CKA.LABEL]: 'shared' });
    const { publicKey, privateKey } = await kem.generate(
      { [CKA.ENCAPSULATE_TEMPLATE]: nested },
      { [CKA.DECAPSULATE_TEMPLATE]: nested, ...ON_TOKEN },
    );
    const { ciphertext, secret } = await kem.encapsulate(publicKey, {});
    const same = await kem.decapsulate(privateKey, ciphertext, { [CKA.LABEL]: 'shared' });
    expect(await kem.read(secret)).toHaveLength(20);
    expect(await read(same, CKA.VALUE, CKA.LABEL)).toEqual(
      await read(secret, CKA.VALUE, CKA.LABEL),
    );
    const conflict = { [CKA.SENSITIVE]: true };
    expect(await refusal(kem.encapsulate(publicKey, conflict))).toBe(CKR.KEY_HANDLE_INVALID);
    expect(await refusal(kem.decapsulate(privateKey, ciphertext, conflict))).toBe(
      CKR.TEMPLATE_INCONSISTENT,
    );
  });

  test('a nested template cannot be changed, not even on a copy', async () => {
    const nested = template({ [CKA.SENSITIVE]: true });
    const { publicKey, privateKey } = await kem.generate(
      { [CKA.ENCAPSULATE_TEMPLATE]: nested },
      { [CKA.DECAPSULATE_TEMPLATE]: nested },
    );
    for (const call of ['C_SetAttributeValue', 'C_CopyObject'] as const) {
      for (const [key, type] of [
        [publicKey, CKA.ENCAPSULATE_TEMPLATE],
        [privateKey, CKA.DECAPSULATE_TEMPLATE],
      ] as const) {
        const code = await client.code(call, [session, key, template({ [type]: [] })]);
        expect(code, call).toBe(CKR.ATTRIBUTE_READ_ONLY);
      }
    }
  });

  test('invalid keys are refused', async () => {
    const value = derivePublicKey('ML_KEM_512', SEED);
    const open = (values: Values) => () =>
      importKey(CKO.PUBLIC_KEY, { [CKA.PARAMETER_SET]: 1, [CKA.VALUE]: value, ...values });
    const secret = (values: Values) => () =>
      importKey(CKO.PRIVATE_KEY, { [CKA.PARAMETER_SET]: 1, ...values });
    const cases: [() => Promise<unknown>, number][] = [
      [() => kem.generate({ [CKA.PARAMETER_SET]: 4 }), CKR.PARAMETER_SET_NOT_SUPPORTED],
      [() => kem.generate({}, { [CKA.PARAMETER_SET]: 2 }), CKR.TEMPLATE_INCONSISTENT],
      [() => kem.generate({ [CKA.KEY_TYPE]: CKK.ML_DSA }), CKR.TEMPLATE_INCONSISTENT],
      [() => kem.generate({ [CKA.DECAPSULATE]: YES }), CKR.TEMPLATE_INCONSISTENT],
      [() => kem.generate({ [CKA.ENCAPSULATE]: Buffer.alloc(8) }), CKR.ATTRIBUTE_VALUE_INVALID],
      [() => kem.generate({ [CKA.DECAPSULATE_TEMPLATE]: [] }), CKR.ATTRIBUTE_TYPE_INVALID],
      [open({ [CKA.PARAMETER_SET]: 0 }), CKR.PARAMETER_SET_NOT_SUPPORTED],
      [open({ [CKA.PARAMETER_SET]: 2 }), CKR.ATTRIBUTE_VALUE_INVALID],
      [open({ [CKA.VALUE]: Buffer.from(value).fill(0xff, 765, 768) }), CKR.ATTRIBUTE_VALUE_INVALID],
      [secret({}), CKR.TEMPLATE_INCOMPLETE],
      [secret({ [CKA.VALUE]: Buffer.alloc(1_632) }), CKR.ATTRIBUTE_VALUE_INVALID],
      [secret({ [CKA.VALUE]: SEED }), CKR.ATTRIBUTE_VALUE_INVALID],
      [secret({ [CKA.SEED]: SEED.subarray(32) }), CKR.ATTRIBUTE_VALUE_INVALID],
      [secret({ [CKA.SEED]: SEED, [CKA.VALUE]: Buffer.alloc(1_632) }), CKR.ATTRIBUTE_VALUE_INVALID],
      [secret({ [CKA.SEED]: SEED, [CKA.VALUE]: Buffer.alloc(5) }), CKR.ATTRIBUTE_VALUE_INVALID],
    ];
    for (const [at, [run, code]] of cases.entries())
      expect(await refusal(run()), `case ${at}`).toBe(code);
  });

  test('invalid calls are refused, and create nothing', async () => {
    const { publicKey, privateKey } = await kem.generate();
    const { ciphertext } = await kem.encapsulate(publicKey);
    const by = (mechanism: P11Mechanism | null) => () =>
      client.call('C_EncapsulateKey', [session, mechanism, publicKey, template(READABLE), 768]);
    const asking = (values: Values) => () => kem.encapsulate(publicKey, { ...READABLE, ...values });
    const cases: [() => Promise<unknown>, number][] = [
      [by(null), CKR.ARGUMENTS_BAD],
      [by({ type: CKM.RSA_PKCS }), CKR.MECHANISM_INVALID],
      [by({ ...ML_KEM, parameter: { kind: 'bytes', bytes: YES } }), CKR.MECHANISM_PARAM_INVALID],
      [() => kem.encapsulate(7), CKR.KEY_HANDLE_INVALID],
      [() => kem.encapsulate(privateKey), CKR.KEY_TYPE_INCONSISTENT],
      [() => kem.encapsulate(publicKey, {}), CKR.TEMPLATE_INCOMPLETE],
      [asking({ [CKA.VALUE_LEN]: 33 }), CKR.TEMPLATE_INCONSISTENT],
      [asking({ [CKA.CLASS]: CKO.DATA }), CKR.TEMPLATE_INCONSISTENT],
      [asking({ [CKA.LOCAL]: true }), CKR.ATTRIBUTE_READ_ONLY],
      [() => kem.decapsulate(7, ciphertext), CKR.UNWRAPPING_KEY_HANDLE_INVALID],
      [() => kem.decapsulate(publicKey, ciphertext), CKR.UNWRAPPING_KEY_TYPE_INCONSISTENT],
      [() => kem.decapsulate(privateKey, ciphertext.subarray(1)), CKR.WRAPPED_KEY_LEN_RANGE],
      [() => kem.decapsulate(privateKey, Buffer.alloc(0)), CKR.WRAPPED_KEY_LEN_RANGE],
      [() => client.call('C_SignInit', [session, ML_KEM, privateKey]), CKR.MECHANISM_INVALID],
    ];
    const before = await countObjects();
    for (const [at, [run, code]] of cases.entries())
      expect(await refusal(run()), `case ${at}`).toBe(code);
    expect(await countObjects()).toBe(before);
  });
});

describe('C_VerifySignature', () => {
  const pair = (type: number, values: Values) => () =>
    client.generateKeyPair(session, { type }, { publicKey: template(values), privateKey: [] });
  const shared = async () => {
    const key = await client.create(session, aesKey(randomBytes(32)));
    return { publicKey: key, privateKey: key };
  };
  const data = Buffer.from('an order of ten');

  test.each([
    ['ML-DSA', CKM.ML_DSA, pair(CKM.ML_DSA_KEY_PAIR_GEN, { [CKA.PARAMETER_SET]: 1 })],
    [
      'ECDSA',
      CKM.ECDSA_SHA256,
      pair(CKM.EC_KEY_PAIR_GEN, { [CKA.EC_PARAMS]: CURVES.secp256r1.parameters }),
    ],
    ['CMAC', CKM.AES_CMAC, shared],
  ])('verifies %s in one part and in several', async (_, type, create) => {
    const { publicKey, privateKey } = await create();
    const signature = await client.sign(session, { type }, privateKey, data);
    const init = () =>
      client.call('C_VerifySignatureInit', [session, { type }, publicKey, signature]);
    for (const [given, code] of [
      [data, CKR.OK],
      [data.subarray(1), CKR.SIGNATURE_INVALID],
    ] as const) {
      await init();
      expect(await client.code('C_VerifySignature', [session, given])).toBe(code);
      await init();
      for (const part of [given.subarray(0, 4), given.subarray(4)]) {
        await client.call('C_VerifySignatureUpdate', [session, part]);
      }
      expect(await client.code('C_VerifySignature', [session, given])).toBe(CKR.OPERATION_ACTIVE);
      expect(await client.code('C_VerifyFinal', [session, signature])).toBe(
        CKR.OPERATION_NOT_INITIALIZED,
      );
      expect(await client.code('C_VerifySignatureFinal', [session])).toBe(code);
    }
  });

  test('ends with an injected error', async () => {
    const { publicKey } = await shared();
    const rule = {
      operation: 'C_VerifySignatureUpdate',
      when: 'before',
      nth: 1,
      times: 1,
      action: { do: 'error', code: 'CKR_DEVICE_ERROR' },
    } as const;
    await callOperator(fixture.daemon.home, 'FaultAdd', { hsm: APPLICATION, rule });
    await client.call('C_VerifySignatureInit', [
      session,
      { type: CKM.AES_CMAC },
      publicKey,
      Buffer.alloc(16),
    ]);
    expect(await client.code('C_VerifySignatureUpdate', [session, data])).toBe(CKR.DEVICE_ERROR);
    expect(await client.code('C_VerifySignatureFinal', [session])).toBe(
      CKR.OPERATION_NOT_INITIALIZED,
    );
  });
});

test('every object has its own CKA_UNIQUE_ID, which no template can set', async () => {
  const data = await client.create(session, template({ [CKA.CLASS]: CKO.DATA, ...ON_TOKEN }));
  const objects = [
    data,
    await client.copy(session, data, []),
    ...Object.values(await kem.generate()),
  ];
  for (const object of objects) {
    const [id] = (await read(object, CKA.UNIQUE_ID)) as [Uint8Array];
    const given = template({ [CKA.UNIQUE_ID]: id });
    expect(await client.find(session, given)).toEqual([object]);
    expect(await client.code('C_SetAttributeValue', [session, object, given])).toBe(
      CKR.ATTRIBUTE_READ_ONLY,
    );
    expect(await client.code('C_CopyObject', [session, object, given])).toBe(
      CKR.ATTRIBUTE_READ_ONLY,
    );
  }
  expect(await refusal(kem.generate({ [CKA.UNIQUE_ID]: 'mine' }))).toBe(CKR.ATTRIBUTE_READ_ONLY);
});

test("p11-kit's client gets CKA_UNIQUE_ID, and nothing that it cannot decode", async () => {
  await kem.generate({ ...ON_TOKEN, [CKA.LABEL]: 'stock' });
  const stock = await fixture.open({ offer: 2, pin: fixture.pin });
  const [key = 0] = await stock.client.find(stock.session, template({ [CKA.LABEL]: 'stock' }));
  const values = await stock.client.getAttributes(stock.session, key, [
    CKA.UNIQUE_ID,
    CKA.ENCAPSULATE,
  ]);
  expect(values.map(({ value }) => value !== undefined)).toEqual([true, false]);
  expect(await stock.client.mechanisms(stock.slot)).not.toContain(CKM.ML_KEM);
});

test('the trace explains the new calls, and the check reports each', async () => {
  const { home } = fixture.daemon;
  const { next } = await callOperator(home, 'Pkcs11Trace', { errors: false });
  await startCheck(home);
  const { publicKey, privateKey } = await kem.generate({ [CKA.ENCAPSULATE]: YES });
  await client.call('C_EncapsulateKey', [session, ML_KEM, publicKey, [], 5]);
  const { ciphertext, secret } = await kem.encapsulate(publicKey);
  await refusal(kem.decapsulate(privateKey, ciphertext.subarray(1)));
  await read(secret, CKA.LABEL);
  await read(privateKey, CKA.LABEL);
  await importKey(CKO.PRIVATE_KEY, { [CKA.PARAMETER_SET]: 1, [CKA.SEED]: SEED });
  await client.find(session, template({ [CKA.UNIQUE_ID]: 'none' }));
  await client.call('C_GetSessionValidationFlags', [session, 1]);
  await client.call('C_VerifySignatureInit', [session, null, 0, null]);
  await client.code('C_AsyncJoin', [session]);
  // the module has refused this one itself
  await client.call('C_LocalAnswer', [callNamed('C_VerifySignature').id, CKR.ARGUMENTS_BAD, 0]);

  const { findings, unchecked } = await readCheck(home);
  expect(unchecked.earlierKeys).toBe(0);
  expect(findings.map(({ subject }) => subject)).toEqual([
    'CKM_ML_KEM_KEY_PAIR_GEN',
    'C_EncapsulateKey',
    'C_DecapsulateKey',
    'a private key of the type CKK_ML_KEM',
    'a private key of the type CKK_ML_KEM in C_CreateObject',
    'CKA_UNIQUE_ID in a search',
    'C_GetSessionValidationFlags',
    'C_VerifySignatureInit',
    'C_AsyncJoin',
    'C_VerifySignature',
  ]);
  const { calls } = await callOperator(home, 'Pkcs11Trace', { errors: false, from: next });
  expect(calls.slice(0, 4)).toMatchObject([
    { arguments: { publicTemplate: { CKA_ENCAPSULATE: true } } },
    { rv: 'CKR_BUFFER_TOO_SMALL', reason: 'the buffer holds 5, but the result needs 768' },
    {
      arguments: { mechanism: 'CKM_ML_KEM', key: publicKey },
      results: { output: { bytes: 768 }, key: secret },
    },
    {
      arguments: { ciphertext: { bytes: 767 } },
      reason: 'the ciphertext has 767 bytes; ML-KEM-512 takes 768',
    },
  ]);
});
