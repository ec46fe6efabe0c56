import { CKA, type CKR } from '../../../core/pkcs11.js';
import { CURVES } from '../../../core/cryptography/curves.js';
import type { KemUse } from '../../../protocol/hsm/kem-uses.js';
import type { FlagName } from '../../../protocol/hsm/objects.js';
import { nameMechanism } from '../../../protocol/p11/names.js';
import { getAttribute } from '../../../cluster/objects/attribute-values.js';
import { fail } from '../failure.js';
import type { KnownObject } from '../../../cluster/objects/known-object.js';
import { CKF_MECHANISM, type MechanismInfo } from '../../../protocol/p11/mechanism-table.js';
import type { TokenView } from '../token-view.js';

/** The mechanism flag and the object classes that each use of a key requires. */
const USES = {
  encrypt: { flag: 'ENCRYPT', classes: ['secret-key', 'public-key'] },
  decrypt: { flag: 'DECRYPT', classes: ['secret-key', 'private-key'] },
  sign: { flag: 'SIGN', classes: ['secret-key', 'private-key'] },
  verify: { flag: 'VERIFY', classes: ['secret-key', 'public-key'] },
  wrap: { flag: 'WRAP', classes: ['secret-key', 'public-key'] },
  unwrap: { flag: 'UNWRAP', classes: ['secret-key', 'private-key'] },
  derive: { flag: 'DERIVE', classes: ['secret-key', 'private-key'] },
  encapsulate: { flag: 'ENCAPSULATE', classes: ['public-key'] },
  decapsulate: { flag: 'DECAPSULATE', classes: ['private-key'] },
} as const satisfies Partial<
  Record<FlagName | KemUse, { flag: string; classes: readonly string[] }>
>;

export type KeyUse = keyof typeof USES;

const UNWRAPPING = {
  handle: 'UNWRAPPING_KEY_HANDLE_INVALID',
  type: 'UNWRAPPING_KEY_TYPE_INCONSISTENT',
} as const;

/** The uses that have separate return values for unsuitable keys. */
const KEY_ERRORS: { readonly [U in KeyUse]?: Record<'handle' | 'type', keyof typeof CKR> } = {
  wrap: { handle: 'WRAPPING_KEY_HANDLE_INVALID', type: 'WRAPPING_KEY_TYPE_INCONSISTENT' },
  unwrap: UNWRAPPING,
  decapsulate: UNWRAPPING,
};

const isOfFamily = ({ family }: KnownObject, info: MechanismInfo): boolean =>
  family === info.family ||
  (info.family === 'secret' && (family === 'aes' || family === 'generic-secret'));

/** Names an object in a message, like `the aes secret key "backup"`. */
export function nameObject({ info: { label, object }, isKey }: KnownObject): string {
  const kind = isKey
    ? `${object.type} ${object.class.replace('-', ' ')}`
    : `${object.class} object`;
  return label === '' ? `the ${kind}` : `the ${kind} ${JSON.stringify(label)}`;
}

/** @throws P11Failure MECHANISM_INVALID if the mechanism cannot be used this way */
export function requireMechanismFlag(info: MechanismInfo, flag: keyof typeof CKF_MECHANISM): void {
  if ((info.flags & CKF_MECHANISM[flag]) !== 0) return;
  throw fail('MECHANISM_INVALID', `${nameMechanism(info.type)} does not have the flag CKF_${flag}`);
}

/**
 * Finds the key for a handle and checks that the mechanism can use it. The HSM checks this again,
 * but checking here fails earlier and with a more specific return value.
 * @throws P11Failure KEY_HANDLE_INVALID, KEY_TYPE_INCONSISTENT, KEY_FUNCTION_NOT_PERMITTED,
 * MECHANISM_INVALID
 */
export function keyFor(
  view: TokenView,
  handle: number,
  info: MechanismInfo,
  use: KeyUse,
): KnownObject {
  const { flag, classes } = USES[use];
  const errors = KEY_ERRORS[use];
  const key = view.objectAt(handle);
  if (!key?.isKey) throw fail(errors?.handle ?? 'KEY_HANDLE_INVALID');
  requireMechanismFlag(info, flag);
  const kinds: readonly string[] = classes;
  // the JCE provider also computes HMACs with AES keys
  const takesAes = info.family === 'generic-secret' && view.cloudHsm?.component === 'jce';
  const isSuitable = isOfFamily(key, info) || (takesAes && key.family === 'aes');
  if (!isSuitable || !kinds.includes(key.info.object.class)) {
    const reason = `${nameMechanism(info.type)} cannot ${use} with ${nameObject(key)}`;
    throw fail(errors?.type ?? 'KEY_TYPE_INCONSISTENT', reason);
  }
  if (!key.has(use))
    throw fail('KEY_FUNCTION_NOT_PERMITTED', `CKA_${flag} is false on ${nameObject(key)}`);
  const allowed = getAttribute(key, CKA.ALLOWED_MECHANISMS) as readonly number[];
  if (allowed.length > 0 && !allowed.includes(info.type))
    throw fail(
      'MECHANISM_INVALID',
      `${nameMechanism(info.type)} is not in CKA_ALLOWED_MECHANISMS of ${nameObject(key)}`,
    );
  if (key.session === 0) view.availability?.requireKey(key.id, handle);
  return key;
}

/** Length in bytes of an RSA modulus, of one coordinate of a curve, or of a secret. */
export function keyBytes(key: KnownObject): number {
  const { type, curve, length } = key.info.object;
  if (type === 'ec') return curve ? CURVES[curve].bytes : 0;
  if (type !== 'rsa') return length;
  const modulus = getAttribute(key, CKA.MODULUS);
  return modulus instanceof Uint8Array ? modulus.length : length;
}
