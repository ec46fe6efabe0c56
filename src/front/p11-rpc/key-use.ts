import { CKA } from '../../core/pkcs11.js';
import { CURVES } from '../../core/curves.js';
import type { FlagName } from '../../protocol/hsm/objects.js';
import { getAttribute } from './attribute-values.js';
import { fail } from './failure.js';
import type { KnownObject } from './known-object.js';
import { CKF_MECHANISM, type MechanismInfo } from '../../protocol/p11/mechanism-table.js';
import type { TokenView } from './token-view.js';

/** The mechanism flag and the object classes that each use of a key requires. */
const USES = {
  encrypt: { flag: CKF_MECHANISM.ENCRYPT, classes: ['secret-key', 'public-key'] },
  decrypt: { flag: CKF_MECHANISM.DECRYPT, classes: ['secret-key', 'private-key'] },
  sign: { flag: CKF_MECHANISM.SIGN, classes: ['secret-key', 'private-key'] },
  verify: { flag: CKF_MECHANISM.VERIFY, classes: ['secret-key', 'public-key'] },
  wrap: { flag: CKF_MECHANISM.WRAP, classes: ['secret-key', 'public-key'] },
  unwrap: { flag: CKF_MECHANISM.UNWRAP, classes: ['secret-key', 'private-key'] },
  derive: { flag: CKF_MECHANISM.DERIVE, classes: ['secret-key', 'private-key'] },
} as const satisfies Partial<Record<FlagName, { flag: number; classes: readonly string[] }>>;

export type KeyUse = keyof typeof USES;

/** C_WrapKey and C_UnwrapKey have separate return values for unsuitable keys. */
const WRAPPING_KEY_ERRORS = {
  wrap: { handle: 'WRAPPING_KEY_HANDLE_INVALID', type: 'WRAPPING_KEY_TYPE_INCONSISTENT' },
  unwrap: { handle: 'UNWRAPPING_KEY_HANDLE_INVALID', type: 'UNWRAPPING_KEY_TYPE_INCONSISTENT' },
} as const;

const isOfFamily = ({ family }: KnownObject, info: MechanismInfo): boolean =>
  family === info.family ||
  (info.family === 'secret' && (family === 'aes' || family === 'generic-secret'));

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
  const errors = use === 'wrap' || use === 'unwrap' ? WRAPPING_KEY_ERRORS[use] : undefined;
  const key = view.objectAt(handle);
  if (!key?.isKey) throw fail(errors?.handle ?? 'KEY_HANDLE_INVALID');
  if ((info.flags & flag) === 0) throw fail('MECHANISM_INVALID');
  const kinds: readonly string[] = classes;
  if (!isOfFamily(key, info) || !kinds.includes(key.info.object.class)) {
    throw fail(errors?.type ?? 'KEY_TYPE_INCONSISTENT');
  }
  if (!key.has(use)) throw fail('KEY_FUNCTION_NOT_PERMITTED');
  const allowed = getAttribute(key, CKA.ALLOWED_MECHANISMS) as readonly number[];
  if (allowed.length > 0 && !allowed.includes(info.type)) throw fail('MECHANISM_INVALID');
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
