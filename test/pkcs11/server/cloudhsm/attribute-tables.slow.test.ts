// Tries every cell of the guide's tables. They are written out here a second time, by column.
// @module-tag long
import { generateKeyPairSync, randomBytes, verify } from 'node:crypto';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { CURVES } from '../../../../src/core/cryptography/curves.js';
import { CKA, CKK, CKM, CKO, CKR, ckrName } from '../../../../src/core/pkcs11.js';
import { attributeKind, type P11Value } from '../../../../src/protocol/p11/attributes.js';
import { refusal } from '../../../support/pkcs11/p11-connection.js';
import { aesKey, template } from '../../../support/pkcs11/p11-fixture.js';
import { ProfileFixture, type UserSession } from '../../../support/pkcs11/p11-profile.js';
import { readCheck, startCheck } from '../../../support/daemon/records.js';

type Name = keyof typeof CKA;
type Values = { readonly [N in Name]?: P11Value };
const names = (text: string): Name[] => text.split(/\s+/).filter(Boolean) as Name[];

const ROWS = names(`CLASS KEY_TYPE LABEL ID LOCAL TOKEN PRIVATE ENCRYPT DECRYPT DERIVE MODIFIABLE
  DESTROYABLE SIGN SIGN_RECOVER VERIFY VERIFY_RECOVER WRAP WRAP_TEMPLATE TRUSTED WRAP_WITH_TRUSTED
  UNWRAP UNWRAP_TEMPLATE SENSITIVE ALWAYS_SENSITIVE EXTRACTABLE NEVER_EXTRACTABLE MODULUS
  MODULUS_BITS PRIME_1 PRIME_2 COEFFICIENT EXPONENT_1 EXPONENT_2 PRIVATE_EXPONENT PUBLIC_EXPONENT
  EC_PARAMS EC_POINT VALUE VALUE_LEN CHECK_VALUE CLOUDHSM_PARAMETER_SET`);
const WITHOUT_ROW = names('SUBJECT ALLOWED_MECHANISMS COPYABLE START_DATE ALWAYS_AUTHENTICATE');

const EVERY_KEY = 'CLASS KEY_TYPE LABEL ID TOKEN PRIVATE MODIFIABLE DESTROYABLE';
const SECRET = 'SIGN SENSITIVE EXTRACTABLE WRAP_WITH_TRUSTED';
const PRIVATE = `${SECRET} DERIVE UNWRAP_TEMPLATE`;
const PUBLIC = 'VERIFY TRUSTED DERIVE WRAP_TEMPLATE';
const GENERIC = `${SECRET} VERIFY DERIVE`;
const CIPHER = `${GENERIC} ENCRYPT DECRYPT WRAP UNWRAP WRAP_TEMPLATE UNWRAP_TEMPLATE TRUSTED`;
const CRT = 'PRIME_1 PRIME_2 COEFFICIENT EXPONENT_1 EXPONENT_2';
const HISTORY = 'ALWAYS_SENSITIVE NEVER_EXTRACTABLE CHECK_VALUE';
const TYPED = 'CLASS KEY_TYPE';

const jwk = {
  rsa: generateKeyPairSync('rsa', { modulusLength: 2_048 }).privateKey.export({ format: 'jwk' }),
  ec: generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey.export({ format: 'jwk' }),
};
const decode = (part = ''): Buffer => Buffer.from(part, 'base64url');

/** A valid value for each attribute that is not a flag. Flags are true. */
const VALUES: Values = {
  TRUSTED: false,
  DESTROYABLE: Buffer.of(1),
  WRAP_TEMPLATE: template({ [CKA.EXTRACTABLE]: true }),
  UNWRAP_TEMPLATE: template({ [CKA.EXTRACTABLE]: true }),
  ALLOWED_MECHANISMS: [CKM.AES_ECB],
  MODULUS: decode(jwk.rsa.n),
  MODULUS_BITS: 2_048,
  PUBLIC_EXPONENT: decode(jwk.rsa.e),
  PRIVATE_EXPONENT: decode(jwk.rsa.d),
  PRIME_1: decode(jwk.rsa.p),
  PRIME_2: decode(jwk.rsa.q),
  EXPONENT_1: decode(jwk.rsa.dp),
  EXPONENT_2: decode(jwk.rsa.dq),
  COEFFICIENT: decode(jwk.rsa.qi),
  EC_PARAMS: CURVES.secp256r1.parameters,
  EC_POINT: Buffer.concat([Buffer.of(4, 65, 4), decode(jwk.ec.x), decode(jwk.ec.y)]),
  VALUE: randomBytes(24),
  VALUE_LEN: 24,
  CLOUDHSM_PARAMETER_SET: Buffer.of(1, 0, 0, 0, 0, 0, 0, 0),
};

const KINDS = {
  'EC private': { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.EC, VALUE: decode(jwk.ec.d) },
  'EC public': { CLASS: CKO.PUBLIC_KEY, KEY_TYPE: CKK.EC },
  'RSA private': { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.RSA },
  'RSA public': { CLASS: CKO.PUBLIC_KEY, KEY_TYPE: CKK.RSA },
  'ML-DSA private': { CLASS: CKO.PRIVATE_KEY, KEY_TYPE: CKK.ML_DSA },
  'ML-DSA public': { CLASS: CKO.PUBLIC_KEY, KEY_TYPE: CKK.ML_DSA },
  AES: { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.AES },
  '3DES': { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.DES3 },
  generic: { CLASS: CKO.SECRET_KEY, KEY_TYPE: CKK.GENERIC_SECRET },
} as const;
type Kind = keyof typeof KINDS;

type Action = 'generate' | 'create' | 'unwrap' | 'derive';
/** Every key also allows EVERY_KEY, and has a read-only CKA_LOCAL. */
type Column = readonly [Action, Kind, allowed: string, required: string, readOnly: string];

const COLUMNS: readonly Column[] = [
  ['generate', 'EC private', `${PRIVATE} DECRYPT UNWRAP`, '', HISTORY],
  ['generate', 'EC public', `${PUBLIC} ENCRYPT WRAP`, 'EC_PARAMS', 'CHECK_VALUE'],
  ['generate', 'RSA private', `${PRIVATE} DECRYPT UNWRAP`, '', HISTORY],
  [
    'generate',
    'RSA public',
    `${PUBLIC} ENCRYPT WRAP`,
    'MODULUS_BITS PUBLIC_EXPONENT',
    'CHECK_VALUE',
  ],
  ['generate', 'ML-DSA private', `${SECRET} CLOUDHSM_PARAMETER_SET`, '', ''],
  ['generate', 'ML-DSA public', 'VERIFY TRUSTED CLOUDHSM_PARAMETER_SET', '', ''],
  ['generate', 'AES', CIPHER, 'VALUE_LEN', 'NEVER_EXTRACTABLE CHECK_VALUE'],
  ['generate', '3DES', CIPHER, '', 'NEVER_EXTRACTABLE CHECK_VALUE'],
  ['generate', 'generic', GENERIC, 'VALUE_LEN', 'NEVER_EXTRACTABLE CHECK_VALUE'],
  ['create', 'EC private', PRIVATE, `${TYPED} EC_PARAMS VALUE`, HISTORY],
  ['create', 'EC public', PUBLIC, `${TYPED} EC_PARAMS EC_POINT`, 'CHECK_VALUE'],
  [
    'create',
    'RSA private',
    `${PRIVATE} DECRYPT UNWRAP ${CRT}`,
    `${TYPED} MODULUS PUBLIC_EXPONENT PRIVATE_EXPONENT`,
    HISTORY,
  ],
  [
    'create',
    'RSA public',
    `${PUBLIC} ENCRYPT WRAP`,
    `${TYPED} MODULUS PUBLIC_EXPONENT`,
    'CHECK_VALUE',
  ],
  ['create', 'AES', CIPHER, `${TYPED} VALUE`, HISTORY],
  ['create', '3DES', CIPHER, `${TYPED} VALUE`, HISTORY],
  ['create', 'generic', GENERIC, `${TYPED} VALUE`, HISTORY],
  ['unwrap', 'EC private', PRIVATE, TYPED, HISTORY],
  ['unwrap', 'RSA private', `${PRIVATE} DECRYPT UNWRAP`, TYPED, HISTORY],
  ['unwrap', 'AES', CIPHER, TYPED, HISTORY],
  ['unwrap', '3DES', CIPHER, TYPED, HISTORY],
  ['unwrap', 'generic', GENERIC, TYPED, HISTORY],
  ['derive', 'AES', CIPHER, `${TYPED} VALUE_LEN`, HISTORY],
  ['derive', '3DES', CIPHER, TYPED, HISTORY],
  ['derive', 'generic', GENERIC, `${TYPED} VALUE_LEN`, HISTORY],
];

const fixture = new ProfileFixture();
let user: UserSession;
let base = 0;
beforeAll(async () => {
  await fixture.start('cloudhsm');
  user = await fixture.logIn();
  const uses = { [CKA.WRAP]: true, [CKA.UNWRAP]: true, [CKA.DERIVE]: true };
  base = await user.client.create(user.session, aesKey(randomBytes(32), uses));
});
afterAll(async () => {
  await user[Symbol.asyncDispose]();
  await fixture[Symbol.asyncDispose]();
});

const listAccepted = ([, , allowed, required]: Column): Name[] => [
  ...new Set(names(`${EVERY_KEY} ${allowed} ${required}`)),
];

function fill(kind: Kind, given: readonly Name[], overrides: Values = {}) {
  const values: Values = { ...VALUES, ...KINDS[kind], ...overrides };
  const getValue = (name: Name): P11Value =>
    values[name] ?? (attributeKind(CKA[name]) === 'byte' ? true : Buffer.from('20260101'));
  return given.map((name) => ({ type: CKA[name], value: getValue(name) }));
}

function fillAll(action: Action, kind: Kind) {
  const column = COLUMNS.find((one) => one[0] === action && one[1] === kind) as Column;
  return fill(kind, listAccepted(column));
}

const GENERATORS: Readonly<Record<string, number>> = {
  EC: CKM.EC_KEY_PAIR_GEN,
  RSA: CKM.RSA_PKCS_KEY_PAIR_GEN,
  'ML-DSA': CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN,
  AES: CKM.AES_KEY_GEN,
  '3DES': CKM.DES3_KEY_GEN,
  generic: CKM.GENERIC_SECRET_KEY_GEN,
};

type Create = (attributes: ReturnType<typeof fill>) => Promise<number>;

async function prepare(action: Action, kind: Kind): Promise<Create> {
  const { client, session } = user;
  if (action === 'create') return (attributes) => client.create(session, attributes);
  if (action === 'unwrap') {
    const mechanism = { type: CKM.CLOUDHSM_AES_KEY_WRAP_ZERO_PAD };
    const key = await client.create(
      session,
      fillAll('create', kind).filter(({ type }) => type !== CKA.WRAP_WITH_TRUSTED),
    );
    const wrapped = await client.wrap(session, mechanism, { wrapping: base, key });
    return (attributes) =>
      client.unwrap(session, mechanism, { unwrapping: base, wrapped }, attributes);
  }
  if (action === 'derive') {
    const inputs = [{ type: 'counter', bits: 32, isLittleEndian: false }] as const;
    const parameter = { kind: 'kdf', prf: CKM.AES_CMAC, inputs } as const;
    const mechanism = { type: CKM.CLOUDHSM_SP800_108_COUNTER_KDF, parameter };
    return (attributes) => client.derive(session, mechanism, base, attributes);
  }
  const [family = '', half] = kind.split(' ');
  const mechanism = { type: GENERATORS[family] ?? 0 };
  if (!half) return (attributes) => client.generateKey(session, mechanism, attributes);
  const own = half === 'public' ? 'publicKey' : 'privateKey';
  const pair = {
    publicKey: fillAll(action, `${family} public` as Kind),
    privateKey: fillAll(action, `${family} private` as Kind),
  };
  return async (attributes) =>
    (await client.generateKeyPair(session, mechanism, { ...pair, [own]: attributes }))[own];
}

/** Each template differs from a valid one in a single attribute. */
function listFaults(column: Column) {
  const [action, kind, , required, readOnly] = column;
  const accepted = listAccepted(column);
  const getCode = (name: Name): number => {
    if (names(`LOCAL ${readOnly}`).includes(name)) return CKR.ATTRIBUTE_READ_ONLY;
    const isUnknown = WITHOUT_ROW.includes(name) || (action === 'unwrap' && name === 'VALUE_LEN');
    return isUnknown ? CKR.ATTRIBUTE_TYPE_INVALID : CKR.TEMPLATE_INCONSISTENT;
  };
  const others = [...ROWS, ...WITHOUT_ROW].filter((name) => !accepted.includes(name));
  const fixed = accepted.filter((name) => name === 'PRIVATE' || name === 'SENSITIVE');
  return [
    ...others.map((name) => ({ name, rv: getCode(name), given: fill(kind, [...accepted, name]) })),
    ...fixed.map((name) => ({
      name,
      rv: CKR.ATTRIBUTE_VALUE_INVALID,
      given: fill(kind, accepted, { [name]: false }),
    })),
    ...names(required).map((name) => ({
      name,
      rv: CKR.TEMPLATE_INCOMPLETE,
      given: fill(
        kind,
        accepted.filter((one) => one !== name),
      ),
    })),
  ];
}

async function listFindings(): Promise<string[]> {
  const { findings } = await readCheck(fixture.daemon.home);
  return findings.map(({ subject }) => /CKA_(\w+)/.exec(subject)?.[1] ?? subject);
}

test.for(COLUMNS)('%s, %s: the profile and the check follow every cell', async (column) => {
  const [action, kind] = column;
  const create = await prepare(action, kind);
  await startCheck(fixture.daemon.home);
  await create(fillAll(action, kind));
  expect(await listFindings()).toEqual([]);
  const faults = listFaults(column);
  const codes: string[] = [];
  for (const { name, given } of faults)
    codes.push(`${name} ${ckrName(await refusal(create(given)))}`);
  expect(codes).toEqual(faults.map(({ name, rv }) => `${name} ${ckrName(rv)}`));
  expect(await listFindings()).toEqual(faults.map(({ name }) => name));
});

const READ_SECRET = `${GENERIC} NEVER_EXTRACTABLE TRUSTED VALUE`;
const READ_PRIVATE = `${PRIVATE} ${HISTORY}`;

/** Every key also has EVERY_KEY, CKA_LOCAL and CKA_ALWAYS_SENSITIVE. */
const READABLE: readonly (readonly [Kind, string])[] = [
  ['EC private', `${READ_PRIVATE} EC_PARAMS VALUE`],
  ['EC public', `${PUBLIC} CHECK_VALUE EC_PARAMS EC_POINT`],
  [
    'RSA private',
    `${READ_PRIVATE} DECRYPT UNWRAP SIGN_RECOVER MODULUS PUBLIC_EXPONENT PRIVATE_EXPONENT ${CRT}`,
  ],
  [
    'RSA public',
    `${PUBLIC} CHECK_VALUE ENCRYPT WRAP VERIFY_RECOVER MODULUS MODULUS_BITS PUBLIC_EXPONENT`,
  ],
  ['ML-DSA private', `${SECRET} NEVER_EXTRACTABLE CLOUDHSM_PARAMETER_SET`],
  ['ML-DSA public', 'VERIFY TRUSTED NEVER_EXTRACTABLE CLOUDHSM_PARAMETER_SET'],
  ['AES', `${READ_SECRET} ${CIPHER} CHECK_VALUE VALUE_LEN`],
  ['3DES', `${READ_SECRET} ${CIPHER} CHECK_VALUE`],
  ['generic', `${READ_SECRET} VALUE_LEN`],
];

test.for(READABLE)('reading, %s: the profile follows every cell', async ([kind, readable]) => {
  const key = await (await prepare('generate', kind))(fillAll('generate', kind));
  const found: Name[] = [];
  for (const name of [...ROWS, ...WITHOUT_ROW, 'KEY_GEN_MECHANISM' as const]) {
    const asked = [{ type: CKA[name], capacity: 0 }];
    const { rv } = await user.client.attributesInto(user.session, key, asked);
    if (rv !== CKR.ATTRIBUTE_TYPE_INVALID) found.push(name);
  }
  expect(new Set(found)).toEqual(new Set(names(`${EVERY_KEY} LOCAL ALWAYS_SENSITIVE ${readable}`)));
});

test.for(['generate', 'create', 'unwrap', 'derive'] as const)(
  '%s: a secret key can sign by default only if it is generated',
  async (action) => {
    const given = fillAll(action, 'AES').filter(({ type }) => type !== CKA.SIGN);
    const key = await (await prepare(action, 'AES'))(given);
    expect(await user.client.attribute(user.session, key, CKA.SIGN)).toBe(action === 'generate');
  },
);

test('a label has at most 127 characters', async () => {
  const create = await prepare('generate', 'AES');
  const labelled = (length: number) =>
    fill('AES', ['VALUE_LEN', 'LABEL'], { LABEL: Buffer.from('é'.repeat(length)) });
  await create(labelled(127));
  expect(await refusal(create(labelled(128)))).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
});

test('a private RSA key needs only its modulus and exponents, which must match', async () => {
  const { client, session } = user;
  const given = names(`${TYPED} SIGN MODULUS PUBLIC_EXPONENT PRIVATE_EXPONENT`);
  const key = await client.create(session, fill('RSA private', given));
  const signature = await client.sign(session, { type: CKM.SHA256_RSA_PKCS }, key, Buffer.of(1));
  expect(verify('sha256', Buffer.of(1), { format: 'jwk', key: jwk.rsa }, signature)).toBe(true);
  const wrong = fill('RSA private', given, { PRIVATE_EXPONENT: randomBytes(250) });
  expect(await refusal(client.create(session, wrong))).toBe(CKR.ATTRIBUTE_VALUE_INVALID);
});
