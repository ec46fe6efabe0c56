// Random PKCS #11 programs for step-runner.cjs. Most of their choices are ones that CloudHSM
// accepts, so that a program gets far, and one finding seldom hides the lack of another.
import { createECDH, generateKeyPairSync } from 'node:crypto';
import * as fc from 'fast-check';
import p11 from 'pkcs11js';
import { CURVES } from '../../../src/core/cryptography/curves.js';
import { CKA, CKK, CKM, CKO } from '../../../src/core/pkcs11.js';

export type Step = { readonly do: string } & Readonly<Record<string, unknown>>;
type Attributes = Readonly<Record<number, unknown>>;

export interface RandomProgram {
  /** creates token objects before the check starts */
  readonly preparation: readonly Step[];
  readonly steps: readonly Step[];
}

const any = fc.constantFrom;
const mostly = <T>(usual: fc.Arbitrary<T>, ...rare: T[]): fc.Arbitrary<T> =>
  fc.oneof({ weight: 6, arbitrary: usual }, { weight: 1, arbitrary: any(...rare) });
const hex = (text: string): Buffer => Buffer.from(text, 'hex');
const flags = (...names: (keyof typeof CKA)[]): Attributes =>
  Object.fromEntries(names.map((name) => [CKA[name], true]));
const step = (name: string, fields: Record<string, fc.Arbitrary<unknown>> = {}) =>
  fc.record(fields).map((values): Step => ({ do: name, ...values }));

const ODD_ATTRIBUTES: Attributes[] = [
  ...(
    ['PRIVATE', 'SENSITIVE', 'EXTRACTABLE', 'MODIFIABLE', 'COPYABLE', 'SIGN', 'WRAP'] as const
  ).map((name) => ({ [CKA[name]]: false })),
  ...(['ENCRYPT', 'DECRYPT', 'UNWRAP', 'DERIVE', 'SIGN_RECOVER', 'WRAP_WITH_TRUSTED'] as const).map(
    (name) => flags(name),
  ),
  { [CKA.ID]: Buffer.alloc(128) },
  { [CKA.ID]: Buffer.alloc(129) },
  { [CKA.SUBJECT]: hex('3000') },
  { [CKA.START_DATE]: '20260101' },
  { [CKA.VALUE_LEN]: 16 },
];

/** Makes the template of an object with this label. */
type Templates = (label: string, fixed: Attributes, usual: Attributes) => fc.Arbitrary<Attributes>;

const careful: Templates = (label, fixed, usual) =>
  fc.constant({ ...fixed, ...usual, ...flags('TOKEN', 'PRIVATE'), [CKA.LABEL]: label });

/** Sometimes leaves out one of the usual attributes, or adds an odd one. */
const careless: Templates = (label, fixed, usual) =>
  fc
    .tuple(
      mostly(any(''), ...Object.keys(usual)),
      mostly(any<Attributes>({}), ...ODD_ATTRIBUTES),
      fc.boolean(),
    )
    .map(([omitted, odd, isToken]) => ({
      ...fixed,
      ...Object.fromEntries(Object.entries(usual).filter(([type]) => type !== omitted)),
      ...odd,
      [CKA.TOKEN]: isToken,
      [CKA.LABEL]: label,
    }));

const MAC = flags('SIGN', 'VERIFY', 'EXTRACTABLE');
const CIPHER = { ...MAC, ...flags('ENCRYPT', 'DECRYPT', 'WRAP', 'UNWRAP') };
const secret = (type: number): Attributes => ({
  [CKA.CLASS]: CKO.SECRET_KEY,
  [CKA.KEY_TYPE]: type,
});
const plain = (...types: number[]) => types.map((mechanism) => ({ mechanism }));
const withIv = (mechanism: number, length: number) => ({
  mechanism,
  parameter: Buffer.alloc(length),
});
const gcm = (iv: Buffer, tagBits = 128) => ({
  mechanism: CKM.AES_GCM,
  parameter: { type: p11.CK_PARAMS_AES_GCM_v240, iv, ivBits: 8 * iv.length, tagBits },
});
const OAEP = {
  mechanism: CKM.RSA_PKCS_OAEP,
  parameter: { type: p11.CK_PARAMS_RSA_OAEP, hashAlg: CKM.SHA_1, mgf: 1, source: 1 },
};
const PSS = {
  mechanism: CKM.SHA256_RSA_PKCS_PSS,
  parameter: { type: p11.CK_PARAMS_RSA_PSS, hashAlg: CKM.SHA256, mgf: 2, saltLen: 32 },
};

const length = mostly(any(16, 32, 48, 64), 1, 20, 16_224, 16_240, 16_272, 16_288, 16_304, 70_000);
/** SoftHSM2 exits the process if raw RSA gets more input than the modulus has. */
const endsSoftHsm = ({ mechanism, length: bytes }: Step): boolean =>
  (mechanism as { mechanism: number }).mechanism === CKM.RSA_X_509 && (bytes as number) > 128;
const isMultiPart = mostly(any(false), true);
const operation = (name: string, key: string, other: unknown, mechanism: fc.Arbitrary<unknown>) =>
  step(name, {
    key: any(key),
    other: any(other, undefined),
    mechanism,
    length,
    isMultiPart,
  }).filter((one) => !endsSoftHsm(one));

/** A kind of object: the steps that create it under the label `key`, and those that use it. */
interface Family {
  readonly create: (templates: Templates) => fc.Arbitrary<Step[]>;
  readonly uses: readonly fc.Arbitrary<Step>[];
}

function secretKeys(
  type: number,
  generator: number,
  sizes: fc.Arbitrary<number>,
  usual: Attributes,
) {
  return (templates: Templates): fc.Arbitrary<Step[]> =>
    sizes.chain((size) => {
      const sized = type === CKK.DES3 ? {} : { [CKA.VALUE_LEN]: size };
      const value = { ...secret(type), [CKA.VALUE]: Buffer.alloc(size, 1) };
      const mechanism = any({ mechanism: generator });
      const generated = step('generate', { mechanism, template: templates('key', sized, usual) });
      return fc.tuple(
        fc.oneof(generated, step('create', { template: templates('key', value, usual) })),
      );
    });
}

const wrapping = (key: string, mechanism: fc.Arbitrary<unknown>) =>
  step('wrap', {
    key: any(key),
    unwrapping: any('key'),
    other: any('payload'),
    mechanism,
    template: careless('unwrapped', secret(CKK.AES), CIPHER),
  });

function importRsa(modulusLength: number): readonly [Attributes, Attributes] {
  const jwk = generateKeyPairSync('rsa', { modulusLength }).privateKey.export({ format: 'jwk' });
  const parts = (names: Record<string, number>): Attributes =>
    Object.fromEntries(
      Object.entries(names).map(([name, type]) => [
        type,
        Buffer.from(String(jwk[name]), 'base64url'),
      ]),
    );
  const open = { [CKA.KEY_TYPE]: CKK.RSA, ...parts({ n: CKA.MODULUS, e: CKA.PUBLIC_EXPONENT }) };
  const primes = parts({ d: CKA.PRIVATE_EXPONENT, p: CKA.PRIME_1, q: CKA.PRIME_2 });
  const crt = parts({ dp: CKA.EXPONENT_1, dq: CKA.EXPONENT_2, qi: CKA.COEFFICIENT });
  return [
    { ...open, [CKA.CLASS]: CKO.PUBLIC_KEY },
    { ...open, ...primes, ...crt, [CKA.CLASS]: CKO.PRIVATE_KEY },
  ];
}

const RSA_KEYS = mostly(any(importRsa(2_048)), importRsa(1_024), importRsa(2_176));
const { secp256r1, secp384r1, secp521r1, secp224r1, secp256k1 } = CURVES;
const CURVE_PARAMETERS = mostly<Buffer>(
  any(
    ...[secp256r1, secp256r1, secp384r1, secp521r1, secp224r1, secp256k1].map(
      (one) => one.parameters,
    ),
  ),
  hex('06082a8648ce3d030101'),
  hex('06092b2403030208010107'),
);
const ECDH = {
  mechanism: CKM.ECDH1_DERIVE,
  parameter: {
    type: p11.CK_PARAMS_EC_DH,
    kdf: 1,
    publicData: createECDH('prime256v1').generateKeys(),
  },
};
const CERTIFICATE = { [CKA.CERTIFICATE_TYPE]: 0, [CKA.SUBJECT]: hex('3000') };

const FAMILIES: readonly Family[] = [
  {
    create: secretKeys(CKK.AES, CKM.AES_KEY_GEN, any(16, 24, 32), CIPHER),
    uses: [
      operation(
        'encrypt',
        'key',
        'key',
        any(...plain(CKM.AES_ECB), withIv(CKM.AES_CBC, 16), withIv(CKM.AES_CBC_PAD, 16)),
      ),
      operation(
        'encrypt',
        'key',
        undefined,
        mostly(
          any(gcm(Buffer.alloc(12))),
          gcm(Buffer.alloc(12, 1)),
          gcm(Buffer.alloc(16)),
          gcm(Buffer.alloc(12), 40),
        ),
      ),
      operation('sign', 'key', 'key', any(...plain(CKM.AES_CMAC, CKM.SHA256_HMAC))),
      wrapping('key', any(...plain(CKM.AES_KEY_WRAP, CKM.AES_KEY_WRAP_PAD))),
    ],
  },
  {
    create: secretKeys(CKK.DES3, CKM.DES3_KEY_GEN, any(24), CIPHER),
    uses: [
      operation(
        'encrypt',
        'key',
        'key',
        any(...plain(CKM.DES3_ECB), withIv(CKM.DES3_CBC, 8), withIv(CKM.DES3_CBC_PAD, 8)),
      ),
      operation('sign', 'key', 'key', any(...plain(CKM.DES3_CMAC))),
    ],
  },
  {
    create: secretKeys(
      CKK.GENERIC_SECRET,
      CKM.GENERIC_SECRET_KEY_GEN,
      mostly(any(32, 64, 800), 801),
      MAC,
    ),
    uses: [
      operation(
        'sign',
        'key',
        'key',
        mostly(
          any(...plain(CKM.SHA_1_HMAC, CKM.SHA224_HMAC, CKM.SHA256_HMAC, CKM.SHA512_HMAC)),
          ...plain(0x211),
        ),
      ),
    ],
  },
  {
    create: (templates) =>
      RSA_KEYS.chain(([open, hidden]) =>
        fc.tuple(
          step('create', {
            template: templates('public', open, flags('ENCRYPT', 'VERIFY', 'WRAP')),
          }),
          step('create', {
            template: templates('key', hidden, flags('DECRYPT', 'SIGN', 'UNWRAP', 'EXTRACTABLE')),
          }),
        ),
      ),
    uses: [
      operation('encrypt', 'public', 'key', any(OAEP, ...plain(CKM.RSA_PKCS, CKM.RSA_X_509))),
      operation(
        'sign',
        'key',
        'public',
        mostly(
          any(PSS, ...plain(CKM.RSA_PKCS, CKM.RSA_X_509, CKM.SHA1_RSA_PKCS, CKM.SHA256_RSA_PKCS)),
          ...plain(0x5),
        ),
      ),
      wrapping('public', any(OAEP, ...plain(CKM.RSA_PKCS))),
    ],
  },
  {
    create: (templates) =>
      CURVE_PARAMETERS.chain((curve) =>
        fc.tuple(
          step('generatePair', {
            mechanism: any({ mechanism: CKM.EC_KEY_PAIR_GEN }),
            publicTemplate: templates('public', { [CKA.EC_PARAMS]: curve }, flags('VERIFY')),
            template: templates('key', {}, flags('SIGN', 'DERIVE', 'EXTRACTABLE')),
          }),
        ),
      ),
    uses: [
      operation('sign', 'key', 'public', any(...plain(CKM.ECDSA))),
      step('derive', {
        key: any('key'),
        mechanism: any(ECDH),
        template: careless('derived', secret(CKK.AES), { ...CIPHER, [CKA.VALUE_LEN]: 16 }),
      }),
    ],
  },
  {
    create: (templates) =>
      any<Attributes>(
        { [CKA.CLASS]: CKO.DATA },
        { [CKA.CLASS]: CKO.CERTIFICATE, ...CERTIFICATE },
      ).chain((kind) =>
        fc.tuple(
          step('create', { template: templates('key', kind, { [CKA.VALUE]: hex('3000') }) }),
        ),
      ),
    uses: [step('read', { key: any('key'), type: any(CKA.VALUE) })],
  },
];

const READABLE = [CKA.LABEL, CKA.VALUE, CKA.PRIME_1, CKA.MODULUS, CKA.EC_POINT, CKA.VALUE_LEN];
const key = any('key', 'key', 'public');
const SEARCHED = [
  ...(['ENCRYPT', 'DECRYPT', 'SIGN', 'VERIFY', 'WRAP', 'UNWRAP', 'DERIVE'] as const),
  ...(['PRIVATE', 'SENSITIVE', 'EXTRACTABLE', 'MODIFIABLE', 'COPYABLE', 'LOCAL'] as const),
  ...(['ALWAYS_SENSITIVE', 'NEVER_EXTRACTABLE', 'SIGN_RECOVER', 'ALWAYS_AUTHENTICATE'] as const),
];
const SEARCH = step('search', {
  template: fc
    .tuple(
      any<Attributes>({}, { [CKA.LABEL]: 'key' }, { [CKA.CLASS]: CKO.PUBLIC_KEY }, flags('TOKEN')),
      any(...SEARCHED),
      any(true, true, false),
    )
    .map(([selection, name, value]) => ({ ...selection, [CKA[name]]: value })),
});
const GENERAL_STEPS = [
  step('read', {
    key,
    type: mostly(any<number>(...READABLE), CKA.ALWAYS_AUTHENTICATE, CKA.SUBJECT),
  }),
  step('digest', {
    length,
    isMultiPart,
    mechanism: mostly(any(...plain(CKM.SHA256, CKM.SHA_1)), ...plain(0x210)),
  }),
  step('start'),
  step('logout'),
  step('openMany', { count: any(2, 1_024) }),
  fc.oneof(
    step('change', { key, template: any({ [CKA.ID]: hex('01') }, flags('SENSITIVE')) }),
    ...['copy', 'measure', 'destroy'].map((name) => step(name, { key })),
    ...['random', 'seed'].map((name) => step(name, { length })),
  ),
];

const PAYLOAD: Step = {
  do: 'create',
  template: { ...secret(CKK.AES), ...MAC, [CKA.VALUE]: Buffer.alloc(16), [CKA.LABEL]: 'payload' },
};

export const RANDOM_PROGRAMS: fc.Arbitrary<RandomProgram> = fc
  .tuple(any(...FAMILIES), any(false, false, true), mostly(any<Step[]>([]), [{ do: 'readOnly' }]))
  .chain(([{ create, uses }, isPrepared, opening]) => {
    const next = fc.oneof(fc.oneof(...uses), fc.oneof(...uses), fc.oneof(...GENERAL_STEPS), SEARCH);
    return fc
      .tuple(
        create(isPrepared ? careful : careless),
        fc.array(next, { minLength: 4, maxLength: 8 }),
      )
      .map(([creation, later]) => ({
        preparation: isPrepared ? creation : [],
        // the check cannot judge an earlier key that is only destroyed or found
        steps: isPrepared
          ? [PAYLOAD, ...opening, ...later.filter((one) => !/destroy|search/.test(one.do))]
          : [PAYLOAD, ...opening, ...creation, ...later],
      }));
  });
