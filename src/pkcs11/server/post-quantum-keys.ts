// Reads ML-DSA and ML-KEM keys from templates.
import { CKA } from '../../core/pkcs11.js';
import {
  expandedKeyBytes,
  findSet,
  pkcs8OfKeys,
  seedBytes,
  seedPkcs8,
  setOfSpki,
  setSpki,
  type ParameterSet,
  type PostQuantumType,
} from '../../core/cryptography/post-quantum.js';
import { nameAttribute } from '../../protocol/p11/names.js';
import { LimitFailure } from '../failure.js';
import { fail } from './failure.js';
import type { Template } from './template.js';

export const isPostQuantum = (type: string): type is PostQuantumType =>
  type === 'ml-dsa' || type === 'ml-kem';

/** ML-DSA keeps the return value that it was released with, which CloudHSM's 2.40 has too. */
const UNKNOWN_SET = {
  'ml-dsa': 'ATTRIBUTE_VALUE_INVALID',
  'ml-kem': 'PARAMETER_SET_NOT_SUPPORTED',
} as const;

/** @throws P11Failure TEMPLATE_INCOMPLETE, ATTRIBUTE_VALUE_INVALID, PARAMETER_SET_NOT_SUPPORTED */
export function readParameterSet(
  template: Template,
  type: PostQuantumType,
  attribute: number = CKA.PARAMETER_SET,
): ParameterSet {
  const number = template.requireNumber(attribute);
  const set = findSet(type, number);
  if (set) return set;
  throw new LimitFailure(UNKNOWN_SET[type], {
    rule: 'attribute-value',
    subject: `${nameAttribute(attribute)} is ${number}`,
    limit: `${type.toUpperCase()} takes 1, 2 or 3`,
  });
}

/** @returns SubjectPublicKeyInfo */
export function readPostQuantumPublic(template: Template, type: PostQuantumType): Buffer {
  const set = readParameterSet(template, type);
  const spki = setSpki(set, template.requireBytes(CKA.VALUE));
  if (setOfSpki(spki) !== set)
    throw fail('ATTRIBUTE_VALUE_INVALID', 'CKA_VALUE has the wrong length for CKA_PARAMETER_SET');
  return spki;
}

/** An empty value counts as absent, as it does in the other keys' templates. */
function readPart(template: Template, type: number, length: number): Uint8Array | undefined {
  const bytes = template.bytes(type);
  if (!bytes?.length) return undefined;
  if (bytes.length === length) return bytes;
  throw fail('ATTRIBUTE_VALUE_INVALID', `${nameAttribute(type)} must have ${length} bytes`);
}

/**
 * Takes the seed, the expanded key or both. The HSM checks that they are consistent.
 * @returns PKCS #8
 */
export function readPostQuantumPrivate(template: Template, type: PostQuantumType): Buffer {
  const set = readParameterSet(template, type);
  const seed = readPart(template, CKA.SEED, seedBytes(set));
  const expanded = readPart(template, CKA.VALUE, expandedKeyBytes(set));
  if (expanded) return pkcs8OfKeys({ set, seed, expanded });
  if (seed) return seedPkcs8(set, seed);
  throw fail('TEMPLATE_INCOMPLETE', 'the template lacks CKA_SEED or CKA_VALUE');
}
