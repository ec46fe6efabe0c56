// Works out why SoftHSM2 refused a template. The tables in this file are used only for
// explanations; SoftHSM2 alone decides what is valid.
import { CKA, CKK, CKM, CKO, CKR } from '../../core/pkcs11.js';
import type { P11Attribute, P11Value } from '../../protocol/p11/attributes.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import * as names from '../../protocol/p11/names.js';
import type { ObjectSummary } from './softhsm-keys.js';

export interface RefusedTemplate {
  readonly call: P11CallName;
  readonly rv: number;
  readonly template: readonly P11Attribute[];
  readonly mechanism: number | undefined;
  /** the object's class, if the call or the existing object determines it */
  readonly objectClass: number | undefined;
  /** the object that the call changes or copies */
  readonly existing: ObjectSummary | undefined;
}

const parse = (text: string): number[] =>
  text.split(' ').map((name) => CKA[name as keyof typeof CKA]);

const CKA_PRIME_BITS = 0x133;

/**
 * For each mechanism, the key type that it generates and the attributes that its template requires
 * (for a key pair, the public key's template).
 */
const GENERATORS = new Map<number, readonly [keyType: number, ...required: number[]]>([
  [CKM.AES_KEY_GEN, [CKK.AES, CKA.VALUE_LEN]],
  [CKM.GENERIC_SECRET_KEY_GEN, [CKK.GENERIC_SECRET, CKA.VALUE_LEN]],
  [CKM.DES3_KEY_GEN, [CKK.DES3]],
  [CKM.RSA_PKCS_KEY_PAIR_GEN, [CKK.RSA, CKA.MODULUS_BITS]],
  [CKM.EC_KEY_PAIR_GEN, [CKK.EC, CKA.EC_PARAMS]],
  [CKM.EC_EDWARDS_KEY_PAIR_GEN, [CKK.EC_EDWARDS, CKA.EC_PARAMS]],
  [CKM.DH_PKCS_KEY_PAIR_GEN, [CKK.DH, CKA.PRIME, CKA.BASE]],
  [0x10, [CKK.DSA, CKA.PRIME, CKA.SUBPRIME, CKA.BASE]], // DSA_KEY_PAIR_GEN
  [0x120, [CKK.DES]], // DES_KEY_GEN
  [0x130, [CKK.DES2]], // DES2_KEY_GEN
  [0x2000, [CKK.DSA, CKA_PRIME_BITS]], // DSA_PARAMETER_GEN
  [0x2001, [CKK.DH, CKA_PRIME_BITS]], // DH_PKCS_PARAMETER_GEN
]);

const STORAGE = 'CLASS TOKEN PRIVATE LABEL MODIFIABLE COPYABLE DESTROYABLE';
const ORIGIN = 'LOCAL KEY_GEN_MECHANISM';
const KEY = `${STORAGE} ${ORIGIN} KEY_TYPE ID START_DATE END_DATE DERIVE ALLOWED_MECHANISMS`;
const PUBLIC_USES = 'ENCRYPT VERIFY WRAP TRUSTED WRAP_TEMPLATE';
const SECRET_USES = 'DECRYPT SIGN UNWRAP UNWRAP_TEMPLATE WRAP_WITH_TRUSTED';
const SECRECY = 'SENSITIVE EXTRACTABLE ALWAYS_SENSITIVE NEVER_EXTRACTABLE';
const PAIR = `${KEY} SUBJECT PUBLIC_KEY_INFO`;

/** The attributes of each object class, excluding the components of asymmetric keys. */
const CLASS_ATTRIBUTES = new Map<number, readonly number[]>([
  [CKO.DATA, parse(`${STORAGE} APPLICATION OBJECT_ID VALUE`)],
  [CKO.PUBLIC_KEY, parse(`${PAIR} ${PUBLIC_USES} VERIFY_RECOVER`)],
  [CKO.PRIVATE_KEY, parse(`${PAIR} ${SECRET_USES} ${SECRECY} SIGN_RECOVER ALWAYS_AUTHENTICATE`)],
  [
    CKO.SECRET_KEY,
    parse(`${KEY} ${PUBLIC_USES} ${SECRET_USES} ${SECRECY} VALUE VALUE_LEN CHECK_VALUE`),
  ],
]);

/** For each key type, the components required to import a public key and a private key. */
const KEY_PARTS = new Map<number, readonly [string, string]>([
  [CKK.RSA, ['MODULUS PUBLIC_EXPONENT', 'MODULUS PRIVATE_EXPONENT']],
  [CKK.EC, ['EC_PARAMS EC_POINT', 'EC_PARAMS VALUE']],
  [CKK.EC_EDWARDS, ['EC_PARAMS EC_POINT', 'EC_PARAMS VALUE']],
  [CKK.DSA, ['PRIME SUBPRIME BASE VALUE', 'PRIME SUBPRIME BASE VALUE']],
  [CKK.DH, ['PRIME BASE VALUE', 'PRIME BASE VALUE']],
]);
const RSA_FACTORS = parse('PUBLIC_EXPONENT PRIME_1 PRIME_2 EXPONENT_1 EXPONENT_2 COEFFICIENT');

const COMPUTED = parse('LOCAL ALWAYS_SENSITIVE NEVER_EXTRACTABLE KEY_GEN_MECHANISM');
const LENGTHS = parse('VALUE_LEN MODULUS_BITS');
const FIXED = [...parse('CLASS KEY_TYPE VALUE ALLOWED_MECHANISMS'), ...LENGTHS];
/** for an unwrapped or derived key, wherever the template has them */
const SET_FIRST = parse('CLASS KEY_TYPE TOKEN PRIVATE');
const FIXED_UNLESS_COPIED = parse('TOKEN PRIVATE MODIFIABLE');

/** @returns undefined if nothing in this template explains the return value */
export function explainTemplate(refused: RefusedTemplate): string | undefined {
  const template = new InspectedTemplate(refused);
  switch (refused.rv) {
    case CKR.TEMPLATE_INCOMPLETE:
      return template.findMissing();
    case CKR.ATTRIBUTE_TYPE_INVALID:
      return template.findForeign();
    case CKR.ATTRIBUTE_READ_ONLY:
      return template.findReadOnly() ?? template.findEarlyLock() ?? template.findTrusted();
    case CKR.USER_NOT_LOGGED_IN:
      return template.findPrivate();
    case CKR.TEMPLATE_INCONSISTENT:
    case CKR.ATTRIBUTE_VALUE_INVALID:
    case CKR.KEY_SIZE_RANGE:
    case CKR.GENERAL_ERROR:
    case CKR.FUNCTION_FAILED:
      return template.findConflict() ?? template.findUnknownKind() ?? template.findBadSize();
    default:
      return undefined;
  }
}

class InspectedTemplate {
  readonly #refused: RefusedTemplate;
  readonly #values: ReadonlyMap<number, P11Value>;
  readonly #class: number | undefined;
  readonly #keyType: number | undefined;
  readonly #generator: readonly number[] | undefined;

  constructor(refused: RefusedTemplate) {
    const { call, template, mechanism = -1, objectClass, existing } = refused;
    this.#refused = refused;
    this.#values = new Map(template.map(({ type, value }) => [type, value]));
    this.#generator = call.startsWith('C_Generate') ? GENERATORS.get(mechanism) : undefined;
    this.#class = objectClass ?? this.#number(CKA.CLASS);
    this.#keyType = existing?.keyType ?? this.#generator?.[0] ?? this.#number(CKA.KEY_TYPE);
  }

  findMissing(): string | undefined {
    const missing = this.#required().filter((type) => !this.#values.has(type));
    if (missing.length === 0) return undefined;
    return `the template lacks ${missing.map(names.nameAttribute).join(', ')}`;
  }

  findForeign(): string | undefined {
    const own = CLASS_ATTRIBUTES.get(this.#class ?? -1);
    if (!own) return undefined;
    const allowed = new Set([...own, ...this.#parts(), ...this.#optionalParts()]);
    const foreign = [...this.#values.keys()].filter((type) => !allowed.has(type));
    if (foreign.length === 0) return undefined;
    const kind = names.nameClass(this.#class ?? 0);
    return `${foreign.map(names.nameAttribute).join(', ')} cannot be given for this ${kind}`;
  }

  findReadOnly(): string | undefined {
    const { call, existing } = this.#refused;
    const computed = this.#findAny(COMPUTED);
    if (computed) return `${computed} is set only by the token`;
    if (call === 'C_CreateObject') {
      const length = this.#findAny(LENGTHS);
      return length && `${length} follows from the key's value, and must be left out`;
    }
    if (call !== 'C_SetAttributeValue' && call !== 'C_CopyObject') {
      const length = call === 'C_UnwrapKey' ? [CKA.VALUE_LEN] : [];
      const given = this.#findAny([CKA.VALUE, CKA.MODULUS, CKA.EC_POINT, ...length]);
      return given && `${given} cannot be given to ${call.replace(/2$/, '')}`;
    }
    const unlessCopied = call === 'C_CopyObject' ? [] : FIXED_UNLESS_COPIED;
    const fixed = this.#findAny([...FIXED, ...unlessCopied, ...this.#parts()]);
    if (fixed) return `${fixed} cannot be changed once the object exists`;
    return existing && this.#findOneWayFlag(existing);
  }

  /** A failed call may have set the flags before the one at fault, so only a reversal is proof. */
  #findOneWayFlag({ isSensitive, isExtractable }: ObjectSummary): string | undefined {
    const flags = [
      { type: CKA.SENSITIVE, final: true, now: isSensitive },
      { type: CKA.EXTRACTABLE, final: false, now: isExtractable },
    ].filter(({ type, final, now }) => now === final && this.#values.has(type));
    const reversed = flags.find(({ type, final }) => this.#values.get(type) !== final);
    const flag = reversed ?? (flags.length === 1 ? flags[0] : undefined);
    return flag && `${names.nameAttribute(flag.type)} cannot be set once it is ${flag.final}`;
  }

  /** SoftHSM2 sets attributes in their order, and checks CKA_MODIFIABLE before each. */
  findEarlyLock(): string | undefined {
    const { call, template, existing } = this.#refused;
    const isCopy = call === 'C_CopyObject';
    if (isCopy && !existing) return undefined;
    if (existing?.isModifiable === false) {
      return `CKA_MODIFIABLE is false on ${existing.name}, so a copy cannot differ from it`;
    }
    if (!isCopy && !/^C_(?:Unwrap|Derive)Key/.test(call)) return undefined;
    const at = template.findIndex(({ type, value }) => type === CKA.MODIFIABLE && value === false);
    const later = template.slice(at + 1).find(({ type }) => isCopy || !SET_FIRST.includes(type));
    if (at < 0 || !later) return undefined;
    const name = names.nameAttribute(later.type);
    return `SoftHSM2 refuses ${name} after CKA_MODIFIABLE=false; put CKA_MODIFIABLE last`;
  }

  findTrusted(): string | undefined {
    if (this.#values.get(CKA.TRUSTED) !== true) return undefined;
    return 'only the security officer can set CKA_TRUSTED';
  }

  findPrivate(): string | undefined {
    if (this.#refused.call === 'C_SetAttributeValue') return undefined;
    const given = this.#values.get(CKA.PRIVATE);
    const isPublic = this.#class === CKO.PUBLIC_KEY || this.#class === CKO.CERTIFICATE;
    if (given === false || (given === undefined && isPublic)) return undefined;
    return `CKA_PRIVATE is true${given ? '' : ' by default'}, which needs C_Login as CKU_USER`;
  }

  findConflict(): string | undefined {
    const { template, objectClass } = this.#refused;
    const givenClass = this.#number(CKA.CLASS);
    if (objectClass !== undefined && givenClass !== undefined && givenClass !== objectClass) {
      const [given, needed] = [givenClass, objectClass].map(names.nameClass);
      return `CKA_CLASS is ${given}; it must be ${needed}`;
    }
    const [givenType, keyType] = [this.#number(CKA.KEY_TYPE), this.#keyType];
    if (keyType !== undefined && givenType !== undefined && givenType !== keyType) {
      const [given, needed] = [givenType, keyType].map(names.nameKeyType);
      return `CKA_KEY_TYPE is ${given}; it must be ${needed}`;
    }
    const odd = template.find(({ value, length }) => value === undefined || length !== undefined);
    if (odd) return `the value of ${names.nameAttribute(odd.type)} has the wrong length`;
    const check = this.#values.get(CKA.CHECK_VALUE);
    const isGiven = check instanceof Uint8Array && check.length > 0;
    if (!isGiven || this.#refused.rv !== CKR.ATTRIBUTE_VALUE_INVALID) return undefined;
    return 'CKA_CHECK_VALUE must be empty, or match the key';
  }

  findUnknownKind(): string | undefined {
    const kinds = [names.nameClass(this.#class ?? 0), names.nameKeyType(this.#keyType ?? 0)];
    const unknown = kinds.find((name) => /_(?:0x|ML_|HW_|MECHANISM|PROFILE)/.test(name));
    return unknown && `SoftHSM2 does not have ${unknown} objects`;
  }

  findBadSize(): string | undefined {
    const length = this.#number(CKA.VALUE_LEN);
    if (length !== undefined && this.#keyType === CKK.AES && ![16, 24, 32].includes(length)) {
      return `CKA_VALUE_LEN is ${length}; AES takes 16, 24 or 32`;
    }
    if (length === 0) return 'CKA_VALUE_LEN is 0; a key needs at least 1 byte';
    // SoftHSM2 does not examine the keys that it imports
    if (!this.#generator) return undefined;
    const bits = this.#number(CKA.MODULUS_BITS);
    if (bits !== undefined && (bits < 512 || bits > 16_384)) {
      return `CKA_MODULUS_BITS is ${bits}; RSA takes 512 to 16384`;
    }
    const exponent = this.#values.get(CKA.PUBLIC_EXPONENT);
    if (exponent instanceof Uint8Array && (exponent.at(-1) ?? 0) % 2 === 0) {
      return 'CKA_PUBLIC_EXPONENT must be odd';
    }
    const curve = this.#values.get(CKA.EC_PARAMS);
    // only OpenSSL refuses a curve, and SoftHSM2 has no better code for that
    const isFromOpenSsl = this.#refused.rv === CKR.GENERAL_ERROR;
    if (!(curve instanceof Uint8Array) || !isFromOpenSsl) return undefined;
    const mechanism = names.nameMechanism(this.#refused.mechanism ?? 0);
    return `CKA_EC_PARAMS is ${names.nameCurve(curve)}, which ${mechanism} does not accept`;
  }

  #required(): readonly number[] {
    if (this.#generator) return this.#class === CKO.PRIVATE_KEY ? [] : this.#generator.slice(1);
    const { call } = this.#refused;
    const hasKind = this.#class !== undefined && this.#keyType !== undefined;
    if (call.startsWith('C_DeriveKey') && hasKind) return [CKA.VALUE_LEN];
    if (call !== 'C_CreateObject') return [CKA.CLASS, CKA.KEY_TYPE];
    if (this.#class === undefined) return [CKA.CLASS];
    if (this.#class === CKO.CERTIFICATE) return [CKA.CERTIFICATE_TYPE, CKA.SUBJECT, CKA.VALUE];
    return [CKA.KEY_TYPE, ...(this.#class === CKO.SECRET_KEY ? [CKA.VALUE] : this.#parts())];
  }

  #parts(): readonly number[] {
    const half = [CKO.PUBLIC_KEY, CKO.PRIVATE_KEY].findIndex((one) => one === this.#class);
    const parts = KEY_PARTS.get(this.#keyType ?? -1)?.[half];
    return parts === undefined ? [] : parse(parts);
  }

  #optionalParts(): readonly number[] {
    if (this.#keyType === CKK.DH) return [CKA.VALUE_BITS];
    if (this.#keyType !== CKK.RSA) return [];
    return this.#class === CKO.PUBLIC_KEY ? [CKA.MODULUS_BITS] : RSA_FACTORS;
  }

  #number(type: number): number | undefined {
    const value = this.#values.get(type);
    return typeof value === 'number' ? value : undefined;
  }

  /** Returns the name of the first attribute in `types` that the template contains. */
  #findAny(types: readonly number[]): string | undefined {
    const found = types.find((type) => this.#values.has(type));
    return found === undefined ? undefined : names.nameAttribute(found);
  }
}
