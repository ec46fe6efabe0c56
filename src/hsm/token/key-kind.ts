import type { EcCurve } from '../../core/cryptography/curves.js';

/**
 * The kinds of keys that are stored as key objects on the token. Others are stored as data objects.
 */
export type KeyKind =
  | { readonly class: 'secret-key'; readonly type: 'aes'; readonly lengthBytes: 16 | 24 | 32 }
  | { readonly class: 'private-key'; readonly type: 'rsa' }
  | { readonly class: 'private-key'; readonly type: 'ec'; readonly curve: EcCurve };

export const AES_256: KeyKind = { class: 'secret-key', type: 'aes', lengthBytes: 32 };
