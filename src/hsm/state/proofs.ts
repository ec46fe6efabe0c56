import { createHash } from 'node:crypto';
import { proveHandle } from '../token/keys/key-proof.js';
import type { KeyKind } from '../token/key-kind.js';
import { proveKey } from '../token/cryptography/mac.js';
import type { Handle, Token } from '../token/token.js';
import type { KeyRecord } from '../authority/records.js';

const PROOF_BYTES = 16;

/** The proof of a sealed secret or a public key. */
export const proveSecret = (secret: Uint8Array, keyId: string): Buffer =>
  createHash('sha256')
    .update(`keyspan proof v1\0${keyId}\0`)
    .update(secret)
    .digest()
    .subarray(0, PROOF_BYTES);

/**
 * Returns the kind of token object for a key, or undefined if the key is not stored as a key
 * object.
 */
export function getKeyKind({
  kind,
  object,
}: Pick<KeyRecord, 'kind' | 'object'>): KeyKind | undefined {
  if (kind === 'aes-256') return { class: 'secret-key', type: 'aes', lengthBytes: 32 };
  if (!object || object.class === 'public-key') return undefined;
  const { type, curve, length } = object;
  if (type === 'aes') {
    return { class: 'secret-key', type, lengthBytes: length === 16 || length === 24 ? length : 32 };
  }
  if (type === 'rsa') return { class: 'private-key', type };
  if (type === 'ec' && curve && curve !== 'ed25519') return { class: 'private-key', type, curve };
  return undefined;
}

/**
 * Computes the proof of a key object.
 * @throws KeyspanError HsmKeyUnproven, or the token's error for a damaged object
 */
export function proveCopy(token: Token, handle: Handle, record: KeyRecord): Buffer {
  const kind = record.object && getKeyKind(record);
  if (!kind) return proveKey(token, handle, record.id);
  return proveHandle(token, handle, kind, { keyId: record.id, spki: record.object?.public });
}
