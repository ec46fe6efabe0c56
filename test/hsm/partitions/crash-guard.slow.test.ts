import { afterAll, beforeAll, expect, test } from 'vitest';
import { CKA, CKK, CKM, CKO, CKR } from '../../../src/core/pkcs11.js';
import type { P11Mechanism } from '../../../src/protocol/p11/mechanism.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { createAes, SoftHsmFixture } from '../../support/pkcs11/softhsm-fixture.js';

let fixture: SoftHsmFixture;
let opened: OpenedSession;
beforeAll(async () => {
  fixture = await SoftHsmFixture.start({ hsms: 1 });
  opened = await fixture.openNew();
});
afterAll(() => fixture[Symbol.asyncDispose]());

const DATA = Buffer.alloc(32, 1);
const EMPTY = Buffer.alloc(0);
const LONG = Buffer.alloc(65);
const RAW: P11Mechanism = { type: CKM.RSA_X_509 };
const PKCS: P11Mechanism = { type: CKM.RSA_PKCS };
const PSS: P11Mechanism = {
  type: CKM.RSA_PKCS_PSS,
  parameter: { kind: 'pss', hash: CKM.SHA256, mgf: 2, saltLength: 0 },
};
const SECRET = template({
  [CKA.CLASS]: CKO.SECRET_KEY,
  [CKA.KEY_TYPE]: CKK.GENERIC_SECRET,
  [CKA.VALUE_LEN]: 16,
});
const MODULUS = { [CKA.MODULUS]: Buffer.alloc(64, 0xc1) };

type Attributes = Parameters<typeof template>[0];
const create = (kind: number, type: number, rest: Attributes): Promise<number> =>
  opened.client.create(
    opened.session,
    template({ [CKA.CLASS]: kind, [CKA.KEY_TYPE]: type, ...rest }),
  );

const KEYS = {
  aes: () => createAes(opened, 1, { [CKA.DERIVE]: true }),
  rsa: () => create(CKO.PUBLIC_KEY, CKK.RSA, { ...MODULUS, [CKA.PUBLIC_EXPONENT]: Buffer.of(3) }),
  noExponent: () => create(CKO.PRIVATE_KEY, CKK.RSA, { ...MODULUS, [CKA.PRIVATE_EXPONENT]: DATA }),
  edwards: () =>
    create(CKO.PUBLIC_KEY, CKK.EC_EDWARDS, {
      [CKA.EC_PARAMS]: Buffer.from('06032b6570', 'hex'),
      [CKA.EC_POINT]: Buffer.concat([Buffer.of(4, 32), DATA]),
    }),
  noCurve: () =>
    create(CKO.PRIVATE_KEY, CKK.EC, {
      [CKA.EC_PARAMS]: DATA,
      [CKA.VALUE]: DATA,
      [CKA.DERIVE]: true,
    }),
  noPrime: () =>
    create(CKO.PRIVATE_KEY, CKK.DH, {
      [CKA.PRIME]: EMPTY,
      [CKA.BASE]: DATA,
      [CKA.VALUE]: DATA,
      [CKA.DERIVE]: true,
    }),
};

type Use = (session: OpenedSession, key: number) => Promise<unknown>;
const sign =
  (mechanism: P11Mechanism, pieces = {}): Use =>
  ({ client, session }, key) =>
    client.sign(session, mechanism, key, DATA, pieces);
const verify =
  (mechanism: P11Mechanism, data: Buffer, signature: Buffer): Use =>
  ({ client, session }, key) =>
    client.verify(session, mechanism, key, { data, signature });
const derive =
  (mechanism: P11Mechanism): Use =>
  ({ client, session }, key) =>
    client.derive(session, mechanism, key, SECRET);
const encryptLong: Use = ({ client, session }, key) => client.encrypt(session, RAW, key, LONG);
const decrypt: Use = ({ client, session }, key) => client.decrypt(session, PKCS, key, DATA);
const unwrap: Use = ({ client, session }, unwrapping) =>
  client.unwrap(session, PKCS, { unwrapping, wrapped: DATA }, SECRET.slice(0, 2));
const ECDH = { kind: 'ecdh', kdf: 1, sharedData: null, publicData: DATA } as const;
const DH = { kind: 'bytes', bytes: DATA } as const;

test.each<[string, keyof typeof KEYS, Use, keyof typeof CKR]>([
  ['PSS with an AES key', 'aes', sign(PSS), 'GENERAL_ERROR'],
  ['DSA with an AES key', 'aes', sign({ type: 0x11 }), 'GENERAL_ERROR'],
  ['DSA in parts with an AES key', 'aes', sign({ type: 0x12 }, { pieceBytes: 8 }), 'GENERAL_ERROR'],
  ['an empty RSA signature with an AES key', 'aes', verify(PKCS, DATA, EMPTY), 'SIGNATURE_INVALID'],
  ['raw RSA encryption of too much data', 'rsa', encryptLong, 'DATA_LEN_RANGE'],
  [
    'raw RSA verification of too much data',
    'rsa',
    verify(RAW, LONG, LONG.subarray(1)),
    'DATA_LEN_RANGE',
  ],
  ['decryption without a public exponent', 'noExponent', decrypt, 'GENERAL_ERROR'],
  ['unwrapping without a public exponent', 'noExponent', unwrap, 'GENERAL_ERROR'],
  [
    'ECDSA with an Edwards key',
    'edwards',
    verify({ type: CKM.ECDSA }, DATA, DATA),
    'KEY_TYPE_INCONSISTENT',
  ],
  [
    'ECDH on no curve',
    'noCurve',
    derive({ type: CKM.ECDH1_DERIVE, parameter: ECDH }),
    'GENERAL_ERROR',
  ],
  [
    'DH without a prime',
    'noPrime',
    derive({ type: CKM.DH_PKCS_DERIVE, parameter: DH }),
    'GENERAL_ERROR',
  ],
  // the bytes would be read as pointers
  [
    'plain bytes in place of a struct',
    'aes',
    derive({
      type: CKM.AES_ECB_ENCRYPT_DATA,
      parameter: { kind: 'bytes', bytes: DATA.subarray(16) },
    }),
    'MECHANISM_PARAM_INVALID',
  ],
])('%s is refused, and the session stays usable', async (_, key, use, code) => {
  expect(await refusal(use(opened, await KEYS[key]()))).toBe(CKR[code]);
  expect(await opened.client.digest(opened.session, { type: CKM.SHA256 }, DATA)).toHaveLength(32);
});
