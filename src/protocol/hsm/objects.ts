import { CKA } from '../../core/pkcs11.js';

/**
 * The attributes of keys, with CloudHSM's names, defaults and rules (AWS CloudHSM User Guide, "Key
 * attributes for CloudHSM CLI").
 */
const KEY_CLASSES = ['secret-key', 'private-key', 'public-key'] as const;
export type KeyClass = (typeof KEY_CLASSES)[number];

const KEY_TYPES = ['aes', 'des3', 'generic-secret', 'rsa', 'ec', 'ml-dsa', 'ml-kem'] as const;
export type KeyType = (typeof KEY_TYPES)[number];

/** Includes PKCS #11's certificates and data objects, which lists of keys omit. */
export const OBJECT_CLASSES = [...KEY_CLASSES, 'certificate', 'data'] as const;
export type ObjectClass = (typeof OBJECT_CLASSES)[number];
/** `none` is the type of certificates and data objects. */
export const OBJECT_TYPES = [...KEY_TYPES, 'none'] as const;
export type ObjectType = (typeof OBJECT_TYPES)[number];

export const isKeyClass = (objectClass: ObjectClass): objectClass is KeyClass =>
  objectClass !== 'certificate' && objectClass !== 'data';

/** Who may change a flag after the creation of a key, and to which value. */
type FlagRule = 'never' | 'any' | 'to-true' | 'from-false' | 'to-false' | 'admin';

interface FlagAttribute {
  readonly cka: number;
  /** whether the creator of a key may choose it */
  readonly settableAtCreation: boolean;
  readonly set: FlagRule;
  /** the key classes that may have the flag; default: all */
  readonly keyClasses?: readonly KeyClass[];
  /** the other classes that may have the flag */
  readonly otherClasses?: readonly ObjectClass[];
}

const SECRET_OR_PUBLIC = ['secret-key', 'public-key'] as const;
const SECRET_OR_PRIVATE = ['secret-key', 'private-key'] as const;
const NON_KEYS = ['certificate', 'data'] as const;

/** Boolean attributes. Their order defines their bits in a key's record, so append new ones. */
export const FLAGS = {
  encrypt: { cka: CKA.ENCRYPT, settableAtCreation: true, set: 'any', keyClasses: SECRET_OR_PUBLIC },
  decrypt: {
    cka: CKA.DECRYPT,
    settableAtCreation: true,
    set: 'any',
    keyClasses: SECRET_OR_PRIVATE,
  },
  sign: { cka: CKA.SIGN, settableAtCreation: true, set: 'any', keyClasses: SECRET_OR_PRIVATE },
  verify: { cka: CKA.VERIFY, settableAtCreation: true, set: 'any', keyClasses: SECRET_OR_PUBLIC },
  wrap: { cka: CKA.WRAP, settableAtCreation: true, set: 'any', keyClasses: SECRET_OR_PUBLIC },
  unwrap: { cka: CKA.UNWRAP, settableAtCreation: true, set: 'any', keyClasses: SECRET_OR_PRIVATE },
  derive: { cka: CKA.DERIVE, settableAtCreation: true, set: 'any' },
  token: { cka: CKA.TOKEN, settableAtCreation: false, set: 'to-true', otherClasses: NON_KEYS },
  private: { cka: CKA.PRIVATE, settableAtCreation: true, set: 'never', otherClasses: NON_KEYS },
  // keys with CloudHSM's defaults are sensitive from the beginning
  sensitive: {
    cka: CKA.SENSITIVE,
    settableAtCreation: false,
    set: 'from-false',
    keyClasses: SECRET_OR_PRIVATE,
  },
  'always-sensitive': { cka: CKA.ALWAYS_SENSITIVE, settableAtCreation: false, set: 'never' },
  extractable: { cka: CKA.EXTRACTABLE, settableAtCreation: true, set: 'to-false' },
  'never-extractable': { cka: CKA.NEVER_EXTRACTABLE, settableAtCreation: false, set: 'never' },
  modifiable: {
    cka: CKA.MODIFIABLE,
    settableAtCreation: true,
    set: 'to-false',
    otherClasses: NON_KEYS,
  },
  destroyable: {
    cka: CKA.DESTROYABLE,
    settableAtCreation: true,
    set: 'any',
    otherClasses: NON_KEYS,
  },
  local: { cka: CKA.LOCAL, settableAtCreation: false, set: 'never' },
  trusted: {
    cka: CKA.TRUSTED,
    settableAtCreation: false,
    set: 'admin',
    keyClasses: SECRET_OR_PUBLIC,
    otherClasses: ['certificate'],
  },
  'wrap-with-trusted': {
    cka: CKA.WRAP_WITH_TRUSTED,
    settableAtCreation: true,
    set: 'to-true',
    keyClasses: SECRET_OR_PRIVATE,
  },
} as const satisfies Record<string, FlagAttribute>;

export type FlagName = keyof typeof FLAGS;
export const FLAG_NAMES = Object.keys(FLAGS) as readonly FlagName[];

/** The value with all flags set. */
export const FLAGS_MAX = 2 ** FLAG_NAMES.length - 1;

const BITS = Object.fromEntries(FLAG_NAMES.map((name, at) => [name, 1 << at])) as Readonly<
  Record<FlagName, number>
>;

export const hasFlag = (flags: number, name: FlagName): boolean => (flags & BITS[name]) !== 0;

export const withFlag = (flags: number, name: FlagName, value: boolean): number =>
  value ? flags | BITS[name] : flags & ~BITS[name];

export const combineFlags = (...names: readonly FlagName[]): number =>
  names.reduce((flags, name) => flags | BITS[name], 0);

export const isFlagName = (name: string): name is FlagName => Object.hasOwn(FLAGS, name);

/** Attributes that are not Boolean. */
export const VALUES = {
  'key-type': { settableAtCreation: false, set: 'never' },
  label: { settableAtCreation: false, set: 'any' },
  id: { settableAtCreation: true, set: 'any' },
  'check-value': { settableAtCreation: false, set: 'never' },
  class: { settableAtCreation: false, set: 'never' },
  'key-length-bytes': { settableAtCreation: false, set: 'never' },
  'public-exponent': { settableAtCreation: false, set: 'never' },
  modulus: { settableAtCreation: false, set: 'never' },
  'modulus-size-bits': { settableAtCreation: false, set: 'never' },
  'ec-point': { settableAtCreation: false, set: 'never' },
  curve: { settableAtCreation: false, set: 'never' },
  'mldsa-algorithm': { settableAtCreation: false, set: 'never' },
  /** flags that a key must have for this key to wrap it, as `{"name": true}` */
  'wrap-template': { settableAtCreation: true, set: 'any' },
  /** flags of keys that this key unwraps */
  'unwrap-template': { settableAtCreation: true, set: 'any' },
} as const satisfies Record<string, { settableAtCreation: boolean; set: FlagRule }>;
export type ValueName = keyof typeof VALUES;
const isValueName = (name: string): name is ValueName => Object.hasOwn(VALUES, name);

export type AttributeName = FlagName | ValueName;
export const isAttributeName = (name: string): name is AttributeName =>
  isFlagName(name) || isValueName(name);

/** AWS's message for an attribute that may not have this value. */
export const cannotSetMessage = (name: string, value: unknown): string =>
  `Attribute ${name} cannot be set to the value ${String(value)} by the user for this operation`;

/** CloudHSM's default flags for new keys. */
export function defaultFlags(keyClass: KeyClass): number {
  const common = combineFlags('token', 'private', 'extractable', 'modifiable', 'destroyable');
  if (keyClass === 'public-key') return common;
  const secret = common | combineFlags('sensitive', 'always-sensitive');
  return keyClass === 'secret-key' ? secret | combineFlags('sign', 'verify') : secret;
}

/** The flags of a new key. */
export interface NewFlags {
  readonly flags: number;
  /** the first flag whose requested value is not allowed */
  readonly refused?: { readonly name: FlagName; readonly value: boolean };
}

/** Computes the flags of a new key by CloudHSM's rules. Pure. */
export function newKeyFlags(
  keyClass: KeyClass,
  given: Readonly<Record<string, boolean>>,
  origin: { readonly local: boolean; readonly token: boolean },
): NewFlags {
  let flags = defaultFlags(keyClass);
  for (const [name, value] of Object.entries(given)) {
    if (!isFlagName(name)) continue;
    if (hasFlag(flags, name) === value) continue;
    if (!FLAGS[name].settableAtCreation || (value && !isAllowedFor(name, keyClass))) {
      return { flags, refused: { name, value } };
    }
    flags = withFlag(flags, name, value);
  }
  flags = withFlag(flags, 'local', origin.local);
  flags = withFlag(flags, 'token', origin.token);
  if (!origin.local) flags = withFlag(flags, 'always-sensitive', false);
  const never = origin.local && keyClass !== 'public-key' && !hasFlag(flags, 'extractable');
  return { flags: withFlag(flags, 'never-extractable', never) };
}

/** Flags that only the HSM sets. */
const COMPUTED: ReadonlySet<FlagName> = new Set<FlagName>([
  'token',
  'local',
  'always-sensitive',
  'never-extractable',
]);

/** Secret and private keys are always private objects. */
const isSecret = (objectClass: ObjectClass): boolean =>
  objectClass === 'secret-key' || objectClass === 'private-key';

/**
 * The flags of a new object by PKCS #11's rules: false unless given, except that secret and private
 * keys are always private. Pure.
 */
export function newPkcs11Flags(
  objectClass: ObjectClass,
  given: Readonly<Record<string, boolean>>,
  origin: { readonly local: boolean; readonly token: boolean },
): NewFlags {
  let flags = isSecret(objectClass) ? combineFlags('private') : 0;
  const named = Object.entries(given).filter((one): one is [FlagName, boolean] =>
    isFlagName(one[0]),
  );
  for (const [name, value] of named) {
    if (COMPUTED.has(name)) continue;
    const isAllowed = value
      ? isAllowedFor(name, objectClass) && name !== 'trusted'
      : !(name === 'private' && isSecret(objectClass));
    if (!isAllowed) return { flags, refused: { name, value } };
    flags = withFlag(flags, name, value);
  }
  flags = computeFlags(objectClass, flags, origin);
  // a caller may specify a computed flag, but only with the value that the HSM computes
  const wrong = named.find(([name, value]) => hasFlag(flags, name) !== value);
  return wrong ? { flags, refused: { name: wrong[0], value: wrong[1] } } : { flags };
}

function computeFlags(
  objectClass: ObjectClass,
  flags: number,
  { local, token }: { readonly local: boolean; readonly token: boolean },
): number {
  const from = local && isSecret(objectClass);
  const computed = {
    local,
    token,
    'always-sensitive': from && hasFlag(flags, 'sensitive'),
    'never-extractable': from && !hasFlag(flags, 'extractable'),
  } as const;
  return Object.entries(computed).reduce(
    (all, [name, is]) => withFlag(all, name as FlagName, is),
    flags,
  );
}

/** The flags that the creator of an object of this class may set, directly or by a template. */
export const settableFlags = (objectClass: ObjectClass): number =>
  combineFlags(
    ...FLAG_NAMES.filter(
      (name) => !COMPUTED.has(name) && name !== 'trusted' && isAllowedFor(name, objectClass),
    ),
  );

function isAllowedFor(name: FlagName, objectClass: ObjectClass): boolean {
  const { keyClasses: only, otherClasses: beside = [] }: FlagAttribute = FLAGS[name];
  if (!isKeyClass(objectClass)) return beside.includes(objectClass);
  return only === undefined || only.includes(objectClass);
}

/**
 * Whether a flag may be changed to this value. Pure.
 * @param by who is making the change
 */
export function maySetFlag(
  key: { readonly class: ObjectClass; readonly flags: number },
  name: FlagName,
  value: boolean,
  by: 'owner' | 'admin',
): boolean {
  const { set }: FlagAttribute = FLAGS[name];
  if (value && !isAllowedFor(name, key.class)) return false;
  if (set === 'admin') return by === 'admin';
  if (by === 'admin' || set === 'never') return false;
  if (!hasFlag(key.flags, 'modifiable')) return false;
  if (set === 'to-true') return value;
  if (set === 'from-false') return value && !hasFlag(key.flags, name);
  if (set === 'to-false') return !value;
  return true;
}

/** CloudHSM's limits: AES 128 to 256, generic secrets, RSA in steps of 256 bits. */
export const AES_LENGTHS = [16, 24, 32] as const;
export const DES3_BYTES = 24;
export const SECRET_LENGTH_MAX = 800;
export const RSA_BITS = { min: 2_048, max: 4_096, step: 256 } as const;
export const LABEL_MAX_CHARS = 127;

/** `0x` and 16 hex digits. */
const REFERENCE = /^0x[0-9a-f]{16}$/;
export type KeyReference = string;
export const isKeyReference = (text: string): text is KeyReference => REFERENCE.test(text);

/** Parses a reference with up to 16 hex digits. */
export function readReference(text: string): KeyReference | undefined {
  const digits = /^0x([0-9a-fA-F]{1,16})$/.exec(text)?.[1];
  return digits === undefined ? undefined : `0x${digits.toLowerCase().padStart(16, '0')}`;
}
