// Parses the PKCS #11 templates of new objects.
import { isDeepStrictEqual } from 'node:util';
import { asBuffer } from '../../core/bytes.js';
import { LIMITS } from '../../core/limits.js';
import { CKA, CKK, CKO } from '../../core/pkcs11.js';
import { CURVE_NAMES, findCurve, type Curve } from '../../core/cryptography/curves.js';
import { KEM_ATTRIBUTES, type P11Attribute, type P11Value } from '../../protocol/p11/attributes.js';
import type { FlagTemplate, KeyObject } from '../../protocol/hsm/key-frames.js';
import { splitLabel } from '../../protocol/hsm/labels.js';
import {
  AES_LENGTHS,
  DES3_BYTES,
  FLAGS,
  FLAG_NAMES,
  RSA_BITS,
  SECRET_LENGTH_MAX,
  withFlag,
  type FlagName,
  type ObjectClass,
} from '../../protocol/hsm/objects.js';
import type { UnnamedKey } from '../../cluster/users/object-plans.js';
import { nameAttribute, nameClass, nameCurve, nameKeyType } from '../../protocol/p11/names.js';
import { encodeExtra } from '../../cluster/objects/attribute-values.js';
import { LimitFailure } from '../failure.js';
import { fail } from './failure.js';
import { readKemAttribute } from './kem-attributes.js';
import { ATTRIBUTES_NOT_IN_CLOUDHSM, type Profile } from '../../protocol/p11/mechanism-table.js';

const FLAG_BY_ATTRIBUTE: ReadonlyMap<number, FlagName> = new Map(
  FLAG_NAMES.map((name) => [FLAGS[name].cka, name]),
);
/** Attributes that only an HSM sets. */
const READ_ONLY: ReadonlySet<number> = new Set([
  CKA.LOCAL,
  CKA.ALWAYS_SENSITIVE,
  CKA.NEVER_EXTRACTABLE,
  CKA.KEY_GEN_MECHANISM,
  CKA.UNIQUE_ID,
]);
/** Attributes that are stored unchanged. */
const EXTRAS: ReadonlySet<number> = new Set([
  CKA.SUBJECT,
  CKA.ISSUER,
  CKA.SERIAL_NUMBER,
  CKA.START_DATE,
  CKA.END_DATE,
  CKA.ALLOWED_MECHANISMS,
  CKA.COPYABLE,
  CKA.CERTIFICATE_TYPE,
  CKA.CERTIFICATE_CATEGORY,
  CKA.JAVA_MIDP_SECURITY_DOMAIN,
  CKA.URL,
  CKA.HASH_OF_SUBJECT_PUBLIC_KEY,
  CKA.HASH_OF_ISSUER_PUBLIC_KEY,
  CKA.NAME_HASH_ALGORITHM,
  CKA.APPLICATION,
  CKA.OBJECT_ID,
  CKA.OWNER,
  CKA.AC_ISSUER,
  CKA.ATTR_TYPES,
]);
/** Attributes that may only be false. */
const NEVER_TRUE: ReadonlySet<number> = new Set([CKA.ALWAYS_AUTHENTICATE, 0x200]);
/**
 * Applications set these together with CKA_SIGN and CKA_VERIFY, and they mean the same. They are
 * stored unchanged.
 */
const RECOVERS: ReadonlyMap<number, FlagName> = new Map([
  [CKA.SIGN_RECOVER, 'sign'],
  [CKA.VERIFY_RECOVER, 'verify'],
]);
const VENDOR = 0x8000_0000;
const EXTRA_LABEL = String(CKA.LABEL);

const missing = (type: number): Error =>
  fail('TEMPLATE_INCOMPLETE', `the template lacks ${nameAttribute(type)}`);

const misplaced = (type: number): Error =>
  fail('ATTRIBUTE_TYPE_INVALID', `${nameAttribute(type)} cannot be given for this object`);

/** A parsed template. */
export class Template {
  readonly #values = new Map<number, P11Value>();

  /** @throws P11Failure TEMPLATE_INCONSISTENT for an attribute with two different values */
  constructor(attributes: readonly P11Attribute[]) {
    for (const { type, value } of attributes) {
      if (value === undefined)
        throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} has no value`);
      if (this.#values.has(type) && !isDeepStrictEqual(this.#values.get(type), value))
        throw fail('TEMPLATE_INCONSISTENT', `${nameAttribute(type)} has two different values`);
      this.#values.set(type, value);
    }
  }

  get types(): Iterable<number> {
    return this.#values.keys();
  }

  has(type: number): boolean {
    return this.#values.has(type);
  }

  value(type: number): P11Value {
    return this.#values.get(type);
  }

  number(type: number): number | undefined {
    const value = this.#values.get(type);
    if (value === undefined) return undefined;
    // the protocol does not know vendor attributes, so they arrive as in the client's memory
    if (type >= VENDOR && value instanceof Uint8Array && value.length === 8)
      return Number(asBuffer(value).readBigUInt64LE());
    if (typeof value !== 'number' || value < 0)
      throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} must be a number`);
    return value;
  }

  flag(type: number): boolean | undefined {
    const value = this.#values.get(type);
    if (value === undefined) return undefined;
    // the p11-kit protocol does not know CKA_DESTROYABLE, so it arrives as a raw byte
    if (value instanceof Uint8Array && value.length === 1) return value[0] === 1;
    if (typeof value !== 'boolean')
      throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} must be a CK_BBOOL`);
    return value;
  }

  /** @returns undefined if absent; empty for a NULL pointer */
  bytes(type: number): Uint8Array | undefined {
    const value = this.#values.get(type);
    if (value === undefined) return undefined;
    if (value === null) return new Uint8Array(0);
    if (!(value instanceof Uint8Array))
      throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} must be a byte string`);
    return value;
  }

  /** @throws P11Failure TEMPLATE_INCOMPLETE */
  requireNumber(type: number): number {
    const value = this.number(type);
    if (value === undefined) throw missing(type);
    return value;
  }

  /** @throws P11Failure TEMPLATE_INCOMPLETE */
  requireBytes(type: number): Uint8Array {
    const bytes = this.bytes(type);
    if (bytes === undefined || bytes.length === 0) throw missing(type);
    return bytes;
  }

  /** @throws P11Failure TEMPLATE_INCONSISTENT if the attribute has a different value */
  requireValue(type: number, value: number): void {
    const given = this.number(type);
    if (given === undefined || given === value) return;
    const name = type === CKA.CLASS ? nameClass : type === CKA.KEY_TYPE ? nameKeyType : String;
    throw new LimitFailure('TEMPLATE_INCONSISTENT', {
      rule: 'attribute-value',
      subject: `${nameAttribute(type)} is ${name(given)}`,
      limit: `it must be ${name(value)}`,
      reason: `in this call, ${nameAttribute(type)} must be ${name(value)}`,
      advice: `Set ${nameAttribute(type)} to ${name(value)}.`,
    });
  }
}

const CLASS_BY_NUMBER: Readonly<Record<number, ObjectClass>> = {
  [CKO.DATA]: 'data',
  [CKO.CERTIFICATE]: 'certificate',
  [CKO.PUBLIC_KEY]: 'public-key',
  [CKO.PRIVATE_KEY]: 'private-key',
  [CKO.SECRET_KEY]: 'secret-key',
};
export const CLASS_NUMBERS: Readonly<Record<ObjectClass, number>> = {
  data: CKO.DATA,
  certificate: CKO.CERTIFICATE,
  'public-key': CKO.PUBLIC_KEY,
  'private-key': CKO.PRIVATE_KEY,
  'secret-key': CKO.SECRET_KEY,
};

/** @throws P11Failure TEMPLATE_INCOMPLETE, ATTRIBUTE_VALUE_INVALID */
export function readObjectClass(template: Template): ObjectClass {
  const given = template.requireNumber(CKA.CLASS);
  const kind = CLASS_BY_NUMBER[given];
  if (kind === undefined)
    throw fail('ATTRIBUTE_VALUE_INVALID', `${nameClass(given)} objects are not supported`);
  return kind;
}

/**
 * Parses CKA_EC_PARAMS into a curve.
 * @throws P11Failure CURVE_NOT_SUPPORTED
 */
export function parseCurve(parameters: Uint8Array): Curve {
  const curve = findCurve(parameters);
  if (curve) return curve;
  const known = CURVE_NAMES.join(', ');
  throw new LimitFailure('CURVE_NOT_SUPPORTED', {
    rule: 'curve',
    subject: `CKA_EC_PARAMS is ${nameCurve(parameters)}`,
    limit: `the curves are ${known}`,
  });
}

/** The default uses of a key. */
const USES: Readonly<Record<ObjectClass, readonly FlagName[]>> = {
  'secret-key': ['encrypt', 'decrypt', 'sign', 'verify', 'wrap', 'unwrap'],
  'private-key': ['decrypt', 'sign', 'unwrap'],
  'public-key': ['encrypt', 'verify', 'wrap'],
  certificate: [],
  data: [],
};

/** Uses that keys of a type cannot have. */
const UNSUPPORTED_USES: Readonly<Record<string, readonly FlagName[]>> = {
  ec: ['encrypt', 'decrypt', 'wrap', 'unwrap'],
  'ml-dsa': ['encrypt', 'decrypt', 'wrap', 'unwrap'],
  'ml-kem': ['encrypt', 'decrypt', 'sign', 'verify', 'wrap', 'unwrap'],
  des3: ['wrap', 'unwrap'],
  'generic-secret': ['encrypt', 'decrypt', 'wrap', 'unwrap'],
};

/** The flags of a new object in the `pkcs11` profile. */
export function getDefaultFlags(kind: ObjectClass, type: string): Set<FlagName> {
  const isSecret = kind === 'secret-key' || kind === 'private-key';
  const never = UNSUPPORTED_USES[type] ?? [];
  return new Set<FlagName>([
    ...USES[kind].filter((use) => !never.includes(use)),
    'modifiable',
    'destroyable',
    ...(isSecret ? (['private', 'sensitive'] as const) : []),
  ]);
}

/** Attributes that the caller handles itself. */
export type Consumed = ReadonlySet<number>;

const CREATION_ATTRIBUTES: readonly number[] = [
  CKA.CLASS,
  CKA.KEY_TYPE,
  CKA.TOKEN,
  CKA.LABEL,
  CKA.ID,
];

/**
 * The attributes of a new object, in the HSM's format.
 * @param consumed attributes that the caller handles itself
 * @throws P11Failure for attributes or values that the object cannot have
 */
export function newObjectAttributes(
  template: Template,
  as: {
    readonly class: ObjectClass;
    readonly type: KeyObject['type'];
    readonly consumed: Consumed;
    readonly profile: Profile;
  },
): UnnamedKey {
  const flags = getDefaultFlags(as.class, as.type);
  const explicit: Record<string, boolean> = {};
  const extra: Record<string, Uint8Array> = {};
  const recovers: number[] = [];
  let wrapTemplate: FlagTemplate | undefined;
  let unwrapTemplate: FlagTemplate | undefined;
  for (const type of template.types) {
    if (CREATION_ATTRIBUTES.includes(type) || as.consumed.has(type)) continue;
    if (as.profile === 'cloudhsm' && ATTRIBUTES_NOT_IN_CLOUDHSM.has(type)) throw misplaced(type);
    if (READ_ONLY.has(type))
      throw fail('ATTRIBUTE_READ_ONLY', `${nameAttribute(type)} is set only by the HSM`);
    const name = FLAG_BY_ATTRIBUTE.get(type);
    if (name !== undefined) {
      explicit[name] = template.flag(type) ?? false;
      setFlag(flags, name, explicit[name]);
    } else if (type === CKA.WRAP_TEMPLATE) wrapTemplate = flagTemplate(template.value(type));
    else if (type === CKA.UNWRAP_TEMPLATE) unwrapTemplate = flagTemplate(template.value(type));
    else if (NEVER_TRUE.has(type)) refuseTrue(type, template.flag(type));
    else if (RECOVERS.has(type)) recovers.push(type);
    else if (KEM_ATTRIBUTES.has(type)) Object.assign(extra, readKemAttribute(template, type, as));
    else if (isExtra(type)) extra[String(type)] = encodeExtra(template.value(type));
    else throw misplaced(type);
  }
  const { label, raw } = readLabel(template);
  if (raw) extra[EXTRA_LABEL] = raw;
  requireExtraSize(extra);
  const id = template.bytes(CKA.ID);
  if (id && id.length > 128)
    throw fail('ATTRIBUTE_VALUE_INVALID', `CKA_ID has ${id.length} bytes; the limit is 128`);
  const isSecret = as.class === 'secret-key' || as.class === 'private-key';
  if (as.profile === 'cloudhsm' && isSecret && explicit['private'] === false)
    throw fail('TEMPLATE_INCONSISTENT', 'CKA_PRIVATE must be true for secret and private keys');
  // the HSM adds CloudHSM's defaults
  const isPlain = as.profile === 'pkcs11' || as.class === 'certificate' || as.class === 'data';
  const given = isPlain ? Object.fromEntries([...flags].map((flag) => [flag, true])) : explicit;
  for (const type of recovers) {
    if (template.flag(type) !== true) continue;
    const use = RECOVERS.get(type) ?? 'sign';
    const needed = nameAttribute(FLAGS[use].cka);
    if (given[use] !== true)
      throw fail('TEMPLATE_INCONSISTENT', `${nameAttribute(type)} needs ${needed}`);
    extra[String(type)] = encodeExtra(true);
  }
  return {
    label,
    given,
    ...(isPlain && { pkcs11: true, named: explicit }),
    ...(id && { id }),
    ...(Object.keys(extra).length > 0 && { extra }),
    ...(wrapTemplate && { wrapTemplate }),
    ...(unwrapTemplate && { unwrapTemplate }),
  };
}

/**
 * @throws P11Failure ATTRIBUTE_VALUE_INVALID if the attributes that are stored unchanged exceed
 * their size limit
 */
export function requireExtraSize(extra: Readonly<Record<string, Uint8Array>>): void {
  const bytes = Object.values(extra).reduce((sum, value) => sum + value.length, 0);
  if (bytes > LIMITS.p11_extra_max_bytes)
    throw fail(
      'ATTRIBUTE_VALUE_INVALID',
      `attributes such as CKA_SUBJECT exceed ${LIMITS.p11_extra_max_bytes} bytes`,
    );
}

function setFlag(flags: Set<FlagName>, name: FlagName, value: boolean): void {
  // only an administrator can set CKA_TRUSTED
  if (name === 'trusted' && value)
    throw fail('ATTRIBUTE_READ_ONLY', 'only an admin can set CKA_TRUSTED');
  if (value) flags.add(name);
  else flags.delete(name);
}

function refuseTrue(type: number, value: boolean | undefined): void {
  if (value === true) throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} must be false`);
}

export const isExtra = (type: number): boolean => EXTRAS.has(type) || type >= VENDOR;

/**
 * Reads CKA_LABEL as UTF-8. If the label is invalid or too long, its raw bytes are stored as well.
 */
function readLabel(template: Template): { readonly label: string; readonly raw?: Uint8Array } {
  const bytes = template.bytes(CKA.LABEL);
  if (!bytes) return { label: '' };
  return splitLabel(bytes);
}

/**
 * Nested templates can only contain flags.
 * @throws P11Failure ATTRIBUTE_VALUE_INVALID
 */
export function flagTemplate(value: P11Value): FlagTemplate {
  let mask = 0;
  let flags = 0;
  if (!Array.isArray(value))
    throw fail('ATTRIBUTE_VALUE_INVALID', 'a nested template must be an array of attributes');
  for (const one of value as readonly P11Attribute[]) {
    const name = FLAG_BY_ATTRIBUTE.get(one.type);
    if (name === undefined || typeof one.value !== 'boolean')
      throw fail(
        'ATTRIBUTE_VALUE_INVALID',
        `a nested template takes only flags, not ${nameAttribute(one.type)}`,
      );
    mask = withFlag(mask, name, true);
    flags = withFlag(flags, name, one.value);
  }
  return { mask, flags };
}

export const isToken = (template: Template): boolean => template.flag(CKA.TOKEN) ?? false;

/** Returns the flag that corresponds to an attribute type. */
export function flagNamed(type: number): FlagName | undefined {
  return FLAG_BY_ATTRIBUTE.get(type);
}

/** @throws P11Failure TEMPLATE_INCOMPLETE, ATTRIBUTE_VALUE_INVALID */
export function readSecretType(template: Template): 'aes' | 'des3' | 'generic-secret' {
  const given = template.requireNumber(CKA.KEY_TYPE);
  if (given === CKK.AES) return 'aes';
  if (given === CKK.DES3) return 'des3';
  if (GENERIC_SECRET_TYPES.has(given)) return 'generic-secret';
  throw fail('ATTRIBUTE_VALUE_INVALID', `${nameKeyType(given)} keys are not supported`);
}

/** @returns the lengths that a secret key of this type can have, if `bytes` is not one of them */
export function checkSecretLength(
  type: ReturnType<typeof readSecretType>,
  bytes: number,
): string | undefined {
  if (type === 'des3') return bytes === DES3_BYTES ? undefined : `3DES takes ${DES3_BYTES} bytes`;
  if (type === 'aes') {
    return AES_LENGTHS.some((one) => one === bytes) ? undefined : 'AES takes 16, 24 or 32 bytes';
  }
  const isValid = bytes >= 1 && bytes <= SECRET_LENGTH_MAX;
  return isValid ? undefined : `a generic secret takes 1 to ${SECRET_LENGTH_MAX} bytes`;
}

/** @returns the sizes that an RSA key can have, if `bits` is not one of them */
export function checkRsaBits(bits: number): string | undefined {
  const { min, max, step } = RSA_BITS;
  const isValid = bits >= min && bits <= max && bits % step === 0;
  return isValid ? undefined : `RSA takes ${min} to ${max} bits in steps of ${step}`;
}

/** HMAC key types are treated as generic secrets. */
const GENERIC_SECRET_TYPES: ReadonlySet<number> = new Set([
  CKK.GENERIC_SECRET,
  CKK.SHA_1_HMAC,
  CKK.SHA224_HMAC,
  CKK.SHA256_HMAC,
  CKK.SHA384_HMAC,
  CKK.SHA512_HMAC,
]);
