import { createHash } from 'node:crypto';

/** The data that accompanies a proxy's ciphertext. */
export interface AssociatedData {
  readonly additionalAuthenticatedData?: Uint8Array | undefined;
  readonly ciphertextMetadata?: Uint8Array | undefined;
}

const NOTHING = new Uint8Array();

/**
 * Builds the additional data for AES-GCM. Metadata is bound to the ciphertext as well, with each
 * part prefixed by its length so that neither can be mistaken for the other. Without metadata, the
 * data is exactly what KMS sent.
 */
export function boundData(parts: AssociatedData): Uint8Array {
  const { additionalAuthenticatedData: aad = NOTHING, ciphertextMetadata: metadata } = parts;
  if (!metadata) return aad;
  const length = Buffer.alloc(2);
  length.writeUInt16BE(aad.length);
  return Buffer.concat([length, aad, Buffer.of(metadata.length), metadata]);
}

/**
 * Computes the ciphertext data integrity value with SHA-256. A proxy computes it before its test
 * decryption; in the opposite order, corruption between the two steps would go unnoticed.
 */
export function integrityValue(
  encrypted: AssociatedData & {
    readonly initializationVector: Uint8Array;
    readonly ciphertext: Uint8Array;
    readonly authenticationTag: Uint8Array;
  },
): Uint8Array {
  return createHash('sha256')
    .update(encrypted.additionalAuthenticatedData ?? NOTHING)
    .update(encrypted.ciphertextMetadata ?? NOTHING)
    .update(encrypted.initializationVector)
    .update(encrypted.ciphertext)
    .update(encrypted.authenticationTag)
    .digest();
}
