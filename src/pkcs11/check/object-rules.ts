// Judges an object by its attributes, for when its template was not seen or did not say enough.
import { CKA, CKK } from '../../core/pkcs11.js';
import type { Breach } from '../../protocol/rules/cloudhsm-rules.js';
import { isKeyClass, type ObjectClass } from '../../protocol/hsm/objects.js';
import type { P11Attribute } from '../../protocol/p11/attributes.js';
import { ATTRIBUTES_NOT_IN_CLOUDHSM } from '../../protocol/p11/mechanism-table.js';
import { nameAttribute, nameKeyType } from '../../protocol/p11/names.js';
import { P11Failure } from '../failure.js';
import {
  findColumn,
  findKeyCategory,
  getCell,
  type KeyCategory,
} from '../server/cloudhsm/attribute-tables.js';
import { KEY_TYPES } from '../server/cloudhsm/creation.js';
import { adviseOnKeySize, adviseOnKeyType } from '../server/cloudhsm/key-advice.js';
import { countModulusBits } from '../server/key-material.js';
import { checkRsaBits, checkSecretLength, parseCurve, type Template } from '../server/template.js';
import { attempt, toBreach } from './attempt.js';

export interface ObjectKind {
  readonly class: ObjectClass;
  /** undefined unless it is a key of a type that CloudHSM has */
  readonly kind: KeyCategory | undefined;
}

export function findKind(of: ObjectClass, attributes: Template): ObjectKind {
  const type = attributes.number(CKA.KEY_TYPE) ?? -1;
  return { class: of, kind: findKeyCategory(of, type === CKK.ML_DSA ? 'ml-dsa' : KEY_TYPES[type]) };
}

/** In FIPS mode, the HSMs take no such key, however it is created. */
export const DES3_KEY: Breach = { rule: 'fips-des3', subject: 'a triple DES key' };

/**
 * X25519, X448 and Ed448 share their key type and mechanisms with Ed25519. No other type or
 * mechanism would help such a key, so this violation replaces those.
 */
export function checkCurve(attributes: Template): Breach | undefined {
  const parameters = attributes.value(CKA.EC_PARAMS);
  const parsed = parameters instanceof Uint8Array && attempt(() => parseCurve(parameters));
  return parsed instanceof P11Failure ? toBreach(parsed) : undefined;
}

/** The subjects are those of creating the object, so that a baseline has only one for both. */
export function checkObject({ class: of, kind }: ObjectKind, attributes: Template): Breach[] {
  if (of === 'certificate') return [{ rule: 'certificate-storage' }];
  if (!isKeyClass(of)) return [{ rule: 'object-class', subject: `a ${of} object` }];
  if (kind === 'des3') return [DES3_KEY];
  const curve = checkCurve(attributes);
  if (curve) return [curve];
  const isGenerated = attributes.flag(CKA.LOCAL) === true;
  const toSize = (category: KeyCategory, subject: string, limit: string | undefined): Breach[] => {
    if (limit === undefined) return [];
    const reason = `on CloudHSM, ${limit}`;
    return [{ rule: 'key-size', subject, reason, ...adviseOnKeySize(category) }];
  };
  const modulus = attributes.bytes(CKA.MODULUS);
  if (modulus) {
    const bits = countModulusBits(modulus);
    const subject = isGenerated ? `CKA_MODULUS_BITS is ${bits}` : `CKA_MODULUS has ${bits} bits`;
    return toSize(of === 'public-key' ? 'rsa-pub' : 'rsa-priv', subject, checkRsaBits(bits));
  }
  const length = attributes.number(CKA.VALUE_LEN);
  if (!length || (kind !== 'aes' && kind !== 'generic')) return [];
  const subject = isGenerated ? `CKA_VALUE_LEN is ${length}` : `CKA_VALUE has ${length} bytes`;
  return toSize(kind, subject, checkSecretLength(kind === 'aes' ? kind : 'generic-secret', length));
}

export function checkKeyType({ class: of, kind }: ObjectKind, attributes: Template): Breach[] {
  const type = attributes.number(CKA.KEY_TYPE);
  if (kind || type === undefined || checkCurve(attributes)) return [];
  const subject = `a ${of.replace('-', ' ')} of the type ${nameKeyType(type)}`;
  const reason = 'CloudHSM does not have this type of key';
  return [{ rule: 'key-type', subject, reason, ...adviseOnKeyType(of, type) }];
}

const SECRET_VALUES: ReadonlySet<number> = new Set([
  CKA.VALUE,
  CKA.PRIVATE_EXPONENT,
  CKA.PRIME_1,
  CKA.PRIME_2,
  CKA.EXPONENT_1,
  CKA.EXPONENT_2,
  CKA.COEFFICIENT,
  CKA.SEED,
]);

/** Unlike an attribute that is only read, one in a search changes what the application finds. */
export const checkSearch = (template: readonly P11Attribute[]): Breach[] =>
  template
    .filter(({ type }) => ATTRIBUTES_NOT_IN_CLOUDHSM.has(type))
    .map(({ type }) => ({
      rule: 'attribute-unknown',
      subject: `${nameAttribute(type)} in a search`,
      advice: `Remove ${nameAttribute(type)} from the search.`,
    }));

/** @param answer the attributes that C_GetAttributeValue returned */
export function checkReading(object: ObjectKind, answer: readonly P11Attribute[]): Breach[] {
  const isSecret = object.class === 'secret-key' || object.class === 'private-key';
  const column = findColumn('C_GetAttributeValue', object.kind);
  return answer.flatMap(({ type, value }): Breach[] => {
    if (value === undefined) return [];
    if (isSecret && SECRET_VALUES.has(type)) return [{ rule: 'read-value' }];
    const isKnown = column
      ? getCell(column, type) === 'allowed'
      : !ATTRIBUTES_NOT_IN_CLOUDHSM.has(type);
    if (isKnown) return [];
    return [{ rule: 'read-attribute', subject: `reading ${nameAttribute(type)}` }];
  });
}
