import { formatHex } from '../../core/bytes.js';
import { octetString } from '../../core/cryptography/der.js';
import { expandedKeyBytes, isMlDsa, nameSet } from '../../core/cryptography/post-quantum.js';
import { extractPublicKeyBits, extractRsaParts } from '../../core/cryptography/spki.js';
import { hasKemUse } from './kem-uses.js';
import type { FlagTemplate, KeyObject } from './key-frames.js';
import type { AttributeValue } from './session-results.js';
import { FLAG_NAMES, hasFlag, type FlagName } from './objects.js';

/** The order in which CloudHSM's CLI shows the flags. */
const FIRST_SHOWN: readonly FlagName[] = ['encrypt', 'decrypt', 'token'];
const SHOWN = [...FIRST_SHOWN, ...FLAG_NAMES.filter((name) => !FIRST_SHOWN.includes(name)).sort()];

const hex = (bytes: Uint8Array): string => `0x${formatHex(bytes)}`;

/**
 * The attributes of a key, formatted like CloudHSM's CLI (CloudHSM User Guide, "key list"). Pure.
 */
export function describeAttributes(
  object: KeyObject,
  label: string,
): Record<string, AttributeValue> {
  const { class: keyClass, type, flags, id, check } = object;
  const described: Record<string, AttributeValue> = {
    'key-type': type,
    label,
    id: id.length === 0 ? '0x' : hex(id),
    'check-value': check ? hex(check) : '0x',
    class: keyClass,
  };
  for (const name of SHOWN) described[name] = hasFlag(flags, name);
  described['key-length-bytes'] = getReportedLength(object);
  if (object.wrapTemplate) described['wrap-template'] = writeTemplate(object.wrapTemplate);
  if (object.unwrapTemplate) described['unwrap-template'] = writeTemplate(object.unwrapTemplate);
  return { ...described, ...publicPart(object) };
}

/**
 * For ML-DSA and ML-KEM keys, reports the length of the standard encoding, although HSMs usually
 * store only a private key's seed.
 */
function getReportedLength({
  class: of,
  length,
  parameterSet: set,
  public: spki,
}: KeyObject): number {
  if (!set || !spki) return length;
  return of === 'public-key' ? extractPublicKeyBits(spki).length : expandedKeyBytes(set);
}

/** The attributes of the public key. */
function publicPart(object: KeyObject): Record<string, AttributeValue> {
  const { public: spki, type, curve, parameterSet: set } = object;
  if (!spki) return {};
  if (isMlDsa(set)) return { 'mldsa-algorithm': nameSet(set) };
  if (set) {
    // CloudHSM has no ML-KEM, so these names are Keyspan's
    const use = object.class === 'public-key' ? 'encapsulate' : 'decapsulate';
    return { [use]: hasKemUse(object, use), 'mlkem-algorithm': nameSet(set) };
  }
  if (type !== 'rsa') {
    return curve ? { 'ec-point': hex(octetString(extractPublicKeyBits(spki))), curve } : {};
  }
  const { n, e } = extractRsaParts(spki);
  return {
    'public-exponent': hex(e),
    modulus: hex(n),
    'modulus-size-bits': n.length * 8,
  };
}

/** Formats the flags that a template names as `{"name": true, ...}`. */
export function writeTemplate({ mask, flags }: FlagTemplate): string {
  const named = FLAG_NAMES.filter((name) => hasFlag(mask, name));
  return JSON.stringify(Object.fromEntries(named.map((name) => [name, hasFlag(flags, name)])));
}
