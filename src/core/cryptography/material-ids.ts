import { createHash, createHmac } from 'node:crypto';
import type { KmsKeyId, MaterialId } from '../ids.js';

/** The domain separation label of imported material ids. */
const IMPORTED_LABEL = 'keyspan material v1';

/**
 * Computes the id of imported material. It is the same in every installation with this key id and
 * material, so they can decrypt each other's ciphertexts. The id is an HMAC-SHA-256 of a label and
 * the key id, keyed with the material itself, so it reveals neither the material nor whether two
 * keys share it.
 */
export const importedMaterialId = (key: KmsKeyId, material: Uint8Array): MaterialId =>
  createHmac('sha256', material).update(materialLabel(key)).digest('hex') as MaterialId;

/**
 * The HMAC input of `importedMaterialId`. An HSM computes the HMAC when only it knows the material.
 */
export const materialLabel = (key: KmsKeyId): Buffer => Buffer.from(`${IMPORTED_LABEL}\0${key}`);

/** Derives the material id of a key pair from its public key. */
export const importedPairId = (key: KmsKeyId, publicKey: Uint8Array): MaterialId =>
  createHash('sha256').update(materialLabel(key)).update(publicKey).digest('hex') as MaterialId;
