// Derives PKCS #11 object attributes from the HSM's description of an object (PKCS #11 2.40,
// section 4).
import { asBuffer } from '../../core/bytes.js';
import { CKA, CKK, CKO } from '../../core/pkcs11.js';
import { octetString } from '../../core/cryptography/der.js';
import {
  extractPublicKeyBits,
  importPublicKey,
  extractRsaParts,
} from '../../core/cryptography/spki.js';
import { CURVES } from '../../core/cryptography/curves.js';
import { getCkp, isSeedless } from '../../core/cryptography/post-quantum.js';
import { attributeKind, type P11Attribute, type P11Value } from '../../protocol/p11/attributes.js';
import { KEM_USES, type KemUse } from '../../protocol/hsm/kem-uses.js';
import type { KeyObject } from '../../protocol/hsm/key-frames.js';
import { FLAGS, hasFlag, type FlagName } from '../../protocol/hsm/objects.js';
import type { KnownObject, Unreadable } from './known-object.js';

const CLASSES: Readonly<Record<KeyObject['class'], number>> = {
  'secret-key': CKO.SECRET_KEY,
  'private-key': CKO.PRIVATE_KEY,
  'public-key': CKO.PUBLIC_KEY,
  certificate: CKO.CERTIFICATE,
  data: CKO.DATA,
};

const EMPTY = new Uint8Array(0);
const UNAVAILABLE = -1;

type Read = (object: KnownObject) => P11Value | Unreadable;
type Table = ReadonlyMap<number, Read>;

const flag =
  (name: FlagName): Read =>
  (object) =>
    object.has(name);
const flags = (...names: readonly FlagName[]): [number, Read][] =>
  names.map((name) => [FLAGS[name].cka, flag(name)]);
const constant =
  (value: P11Value): Read =>
  () =>
    value;

/** Returns the raw value of an attribute that is stored verbatim. */
function getExtra({ info }: KnownObject, type: number): Uint8Array | undefined {
  return info.object.extra?.[String(type)];
}

const kept =
  (type: number, otherwise: P11Value | Unreadable = EMPTY): Read =>
  (object) => {
    const bytes = getExtra(object, type);
    return bytes === undefined ? otherwise : decodeExtra(type, bytes);
  };
const keep = (...types: readonly number[]): [number, Read][] =>
  types.map((type) => [type, kept(type)]);

/** An attribute such as CKA_SIGN_RECOVER, which is true only while the key also has `use`. */
const recovers =
  (type: number, use: FlagName): Read =>
  (object) =>
    object.has(use) && getExtra(object, type)?.[0] === 1;

/** Encodes a value for `extra`: numbers are little-endian in 8 bytes, as in the client's memory. */
export function encodeExtra(value: P11Value): Uint8Array {
  if (value instanceof Uint8Array) return value;
  if (typeof value === 'boolean') return Uint8Array.of(value ? 1 : 0);
  const numbers = typeof value === 'number' ? [value] : ((value ?? []) as readonly number[]);
  const bytes = Buffer.alloc(8 * numbers.length);
  for (const [at, one] of numbers.entries()) bytes.writeBigInt64LE(BigInt(one), 8 * at);
  return bytes;
}

/** Encodes a nested template for `extra`: the type, length and value of each attribute. */
export const encodeNested = (attributes: readonly P11Attribute[]): Uint8Array =>
  Buffer.concat(
    attributes.flatMap(({ type, value }) => {
      const bytes = encodeExtra(value);
      return [encodeExtra([type, bytes.length]), bytes];
    }),
  );

const NESTED_HEAD_BYTES = 16;

function decodeNested(bytes: Buffer): P11Attribute[] {
  const attributes: P11Attribute[] = [];
  for (let rest = bytes; rest.length >= NESTED_HEAD_BYTES;) {
    const [type, end] = [rest.readUInt32LE(0), NESTED_HEAD_BYTES + rest.readUInt32LE(8)];
    attributes.push({ type, value: decodeExtra(type, rest.subarray(NESTED_HEAD_BYTES, end)) });
    rest = rest.subarray(end);
  }
  return attributes;
}

function decodeExtra(type: number, bytes: Uint8Array): P11Value {
  const kind = attributeKind(type);
  if (kind === 'templates') return decodeNested(asBuffer(bytes));
  if (kind === 'byte') return bytes[0] === 1;
  if (kind !== 'ulong' && kind !== 'mechanisms') return bytes;
  const numbers = Array.from({ length: bytes.length >> 3 }, (_, at) =>
    Number(asBuffer(bytes).readBigInt64LE(8 * at)),
  );
  return kind === 'ulong' ? (numbers[0] ?? UNAVAILABLE) : numbers;
}

const readTemplate =
  (name: 'wrapTemplate' | 'unwrapTemplate'): Read =>
  ({ info }) => {
    const template = info.object[name];
    if (!template) return 'absent';
    const set = Object.entries(FLAGS).filter(([one]) => hasFlag(template.mask, one as FlagName));
    return set.map(([one, { cka }]): P11Attribute => ({
      type: cka,
      value: hasFlag(template.flags, one as FlagName),
    }));
  };

/** The flag is a byte string, because that is how the protocol carries it. */
const kemUse = (use: KemUse): [number, Read][] => [
  [KEM_USES[use].cka, (object) => encodeExtra(object.has(use))],
  [KEM_USES[use].template, kept(KEM_USES[use].template, 'absent')],
];

const getSpki = ({ info }: KnownObject): Uint8Array | undefined => info.object.public;
const fromSpki =
  (read: (spki: Uint8Array) => P11Value): Read =>
  (object) => {
    const spki = getSpki(object);
    return spki ? read(spki) : 'absent';
  };

const KEY_TYPES: Readonly<Record<KeyObject['type'], number>> = {
  aes: CKK.AES,
  des3: CKK.DES3,
  'generic-secret': CKK.GENERIC_SECRET,
  rsa: CKK.RSA,
  ec: CKK.EC,
  'ml-dsa': CKK.ML_DSA,
  'ml-kem': CKK.ML_KEM,
  none: CKK.GENERIC_SECRET,
};
const keyType = ({ info }: KnownObject): number =>
  info.object.curve === 'ed25519' ? CKK.EC_EDWARDS : KEY_TYPES[info.object.type];

/** A key's secret value, which an HSM reveals only if the key is extractable and not sensitive. */
const secretValue: Read = (object) =>
  object.has('sensitive') || !object.has('extractable') ? 'sensitive' : 'content';

function modulusBits(spki: Uint8Array): number {
  const key = importPublicKey(spki);
  return key.asymmetricKeyDetails?.modulusLength ?? 0;
}

const COMMON: readonly [number, Read][] = [
  [CKA.CLASS, ({ info }) => CLASSES[info.object.class]],
  // an object has always had this id, on every HSM and in every backup
  [CKA.UNIQUE_ID, ({ id }) => Buffer.from(id)],
  ...flags('token', 'private', 'modifiable', 'destroyable'),
  [CKA.COPYABLE, kept(CKA.COPYABLE, true)],
  [CKA.LABEL, ({ info }) => extraLabel(info.object) ?? Buffer.from(info.label, 'utf8')],
];

const extraLabel = ({ extra }: KeyObject): Uint8Array | undefined => extra?.[String(CKA.LABEL)];

const KEY: readonly [number, Read][] = [
  ...COMMON,
  [CKA.KEY_TYPE, keyType],
  [CKA.ID, ({ info }) => info.object.id],
  ...keep(CKA.START_DATE, CKA.END_DATE),
  ...flags('derive', 'local'),
  [CKA.KEY_GEN_MECHANISM, kept(CKA.KEY_GEN_MECHANISM, UNAVAILABLE)],
  [CKA.ALLOWED_MECHANISMS, kept(CKA.ALLOWED_MECHANISMS, [])],
];

const RSA_PUBLIC: readonly [number, Read][] = [
  [CKA.MODULUS, fromSpki((spki) => extractRsaParts(spki).n)],
  [CKA.PUBLIC_EXPONENT, fromSpki((spki) => extractRsaParts(spki).e)],
];
const EC_PARAMS: [number, Read] = [
  CKA.EC_PARAMS,
  (object) => {
    const { curve } = object.info.object;
    return curve ? (getExtra(object, CKA.EC_PARAMS) ?? CURVES[curve].parameters) : 'absent';
  },
];

const PARAMETER_SET: [number, Read] = [
  CKA.PARAMETER_SET,
  ({ info }) => (info.object.parameterSet ? getCkp(info.object.parameterSet) : 'absent'),
];

const CLOUDHSM_PARAMETER_SET: [number, Read] = [
  CKA.CLOUDHSM_PARAMETER_SET,
  ({ info: { object } }) =>
    object.parameterSet ? encodeExtra(getCkp(object.parameterSet)) : 'absent',
];

const PUBLIC: readonly [number, Read][] = [
  ...KEY,
  ...keep(CKA.SUBJECT),
  ...flags('encrypt', 'verify', 'wrap', 'trusted'),
  ...kemUse('encapsulate'),
  [CKA.VERIFY_RECOVER, recovers(CKA.VERIFY_RECOVER, 'verify')],
  [CKA.WRAP_TEMPLATE, readTemplate('wrapTemplate')],
  [CKA.PUBLIC_KEY_INFO, fromSpki((spki) => spki)],
];
const SECRETS = ['sensitive', 'extractable', 'always-sensitive', 'never-extractable'] as const;
const PRIVATE: readonly [number, Read][] = [
  ...KEY,
  ...keep(CKA.SUBJECT),
  ...flags(...SECRETS, 'decrypt', 'sign', 'unwrap', 'wrap-with-trusted'),
  ...kemUse('decapsulate'),
  [CKA.SIGN_RECOVER, recovers(CKA.SIGN_RECOVER, 'sign')],
  [CKA.ALWAYS_AUTHENTICATE, constant(false)],
  [CKA.UNWRAP_TEMPLATE, readTemplate('unwrapTemplate')],
  [CKA.PUBLIC_KEY_INFO, fromSpki((spki) => spki)],
];
const SECRET: readonly [number, Read][] = [
  ...KEY,
  ...flags(...SECRETS, 'encrypt', 'decrypt', 'sign', 'verify', 'wrap', 'unwrap'),
  ...flags('trusted', 'wrap-with-trusted'),
  [CKA.CHECK_VALUE, ({ info }) => info.object.check ?? EMPTY],
  [CKA.WRAP_TEMPLATE, readTemplate('wrapTemplate')],
  [CKA.UNWRAP_TEMPLATE, readTemplate('unwrapTemplate')],
  [CKA.VALUE, secretValue],
];
const VALUE_LEN: [number, Read] = [CKA.VALUE_LEN, ({ info }) => info.object.length];
const RSA_SECRETS = [
  CKA.PRIVATE_EXPONENT,
  CKA.PRIME_1,
  CKA.PRIME_2,
  CKA.EXPONENT_1,
  CKA.EXPONENT_2,
  CKA.COEFFICIENT,
];
const CERTIFICATE: readonly [number, Read][] = [
  ...COMMON,
  [CKA.CERTIFICATE_TYPE, kept(CKA.CERTIFICATE_TYPE, 0)],
  [CKA.TRUSTED, constant(false)],
  [CKA.CERTIFICATE_CATEGORY, kept(CKA.CERTIFICATE_CATEGORY, 0)],
  [CKA.JAVA_MIDP_SECURITY_DOMAIN, kept(CKA.JAVA_MIDP_SECURITY_DOMAIN, 0)],
  [CKA.ID, ({ info }) => info.object.id],
  [CKA.VALUE, () => 'content'],
  ...keep(CKA.START_DATE, CKA.END_DATE, CKA.SUBJECT, CKA.ISSUER, CKA.SERIAL_NUMBER, CKA.URL),
  ...keep(CKA.CHECK_VALUE, CKA.HASH_OF_SUBJECT_PUBLIC_KEY, CKA.HASH_OF_ISSUER_PUBLIC_KEY),
  [CKA.PUBLIC_KEY_INFO, kept(CKA.PUBLIC_KEY_INFO)],
];
const DATA: readonly [number, Read][] = [
  ...COMMON,
  ...keep(CKA.APPLICATION, CKA.OBJECT_ID),
  [CKA.VALUE, () => 'content'],
];

const POST_QUANTUM_PUBLIC: readonly [number, Read][] = [
  ...PUBLIC,
  PARAMETER_SET,
  [CKA.VALUE, fromSpki(extractPublicKeyBits)],
];
const POST_QUANTUM_PRIVATE: readonly [number, Read][] = [
  ...PRIVATE,
  PARAMETER_SET,
  [CKA.SEED, (object) => (isSeedless(object.info.object) ? 'absent' : secretValue(object))],
  [CKA.VALUE, secretValue],
];

/** The attributes of each object class and key type. */
const TABLES: Readonly<Record<string, Table>> = {
  'public-key rsa': new Map([...PUBLIC, ...RSA_PUBLIC, [CKA.MODULUS_BITS, fromSpki(modulusBits)]]),
  'public-key ec': new Map([
    ...PUBLIC,
    EC_PARAMS,
    [CKA.EC_POINT, fromSpki((spki) => octetString(extractPublicKeyBits(spki)))],
  ]),
  'private-key rsa': new Map([
    ...PRIVATE,
    ...RSA_PUBLIC,
    ...RSA_SECRETS.map((type): [number, Read] => [type, secretValue]),
  ]),
  'private-key ec': new Map([...PRIVATE, EC_PARAMS, [CKA.VALUE, secretValue]]),
  'public-key ml-dsa': new Map([...POST_QUANTUM_PUBLIC, CLOUDHSM_PARAMETER_SET]),
  'private-key ml-dsa': new Map([...POST_QUANTUM_PRIVATE, CLOUDHSM_PARAMETER_SET]),
  'public-key ml-kem': new Map(POST_QUANTUM_PUBLIC),
  'private-key ml-kem': new Map(POST_QUANTUM_PRIVATE),
  'secret-key aes': new Map([...SECRET, VALUE_LEN]),
  'secret-key des3': new Map(SECRET),
  'secret-key generic-secret': new Map([...SECRET, VALUE_LEN]),
  'certificate none': new Map(CERTIFICATE),
  'data none': new Map(DATA),
};

const getAttributeTable = ({ info }: KnownObject): Table =>
  TABLES[`${info.object.class} ${info.object.type}`] ?? new Map();

/**
 * Returns the value of an attribute, or the reason why it is not available here. `absent`: this
 * kind of object has no such attribute. `sensitive`: it is never revealed. `content`: it is part of
 * the object's value, which must be fetched from an HSM.
 */
export function getAttribute(object: KnownObject, type: number): P11Value | Unreadable {
  const known = object.values.get(type);
  if (known !== undefined) return known;
  const read = getAttributeTable(object).get(type);
  const value = read ? read(object) : (getVendorAttribute(object, type) ?? 'absent');
  object.values.set(type, value);
  return value;
}

/** CKA_VENDOR_DEFINED: applications may store custom attributes with this type or higher. */
const VENDOR = 0x8000_0000;
const getVendorAttribute = (object: KnownObject, type: number): P11Value | undefined =>
  type >= VENDOR ? getExtra(object, type) : undefined;

/** Whether an object of this kind can have the attribute. */
export const supportsAttribute = (object: KnownObject, type: number): boolean =>
  getAttributeTable(object).has(type) || type >= VENDOR;

export function sameValue(a: P11Value, b: P11Value): boolean {
  if (a instanceof Uint8Array && b instanceof Uint8Array) return Buffer.compare(a, b) === 0;
  if (Array.isArray(a) && Array.isArray(b)) return JSON.stringify(a) === JSON.stringify(b);
  // an empty value may arrive as a NULL pointer
  if (b === null) return a instanceof Uint8Array && a.length === 0;
  return a === b;
}
