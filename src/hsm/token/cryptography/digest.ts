import { createHash, hash } from 'node:crypto';
import { KeyspanError } from '../../../core/errors.js';
import { hashNamed, type HashName } from '../../../core/cryptography/hashes.js';

/**
 * Computes a single-part digest (FIPS 180-4).
 * @throws KeyspanError HsmMechanismInvalid
 */
export function computeDigest(type: number, data: Uint8Array): Buffer {
  return hash(digestName(type), data, 'buffer');
}

function digestName(type: number): HashName {
  const name = hashNamed(type);
  if (!name) throw new KeyspanError('HsmMechanismInvalid');
  return name;
}

/** A multi-part digest or MAC. */
export interface MultiPartOperation {
  update(data: Uint8Array): void;
  /** Returns the digest or MAC and ends the operation. */
  final(): Buffer;
  /** Ends the operation without a result. */
  close(): void;
}

export function beginDigest(type: number): MultiPartOperation {
  const digest = createHash(digestName(type));
  return {
    update: (data) => void digest.update(data),
    final: () => digest.digest(),
    close: () => undefined,
  };
}
