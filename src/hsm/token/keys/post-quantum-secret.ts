// The secret that an HSM stores for an ML-DSA or ML-KEM private key: its seed or, if it was
// imported without one, its expanded key.
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { equalConstantTime, wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import {
  isMlDsa,
  isSeedless,
  keysOfPkcs8,
  pkcs8OfKeys,
  seedOfPkcs8,
  seedPkcs8,
  type ParameterSet,
} from '../../../core/cryptography/post-quantum.js';
import { mlDsaExpandedKey } from '../cryptography/ml-dsa.js';
import { mlKemExpandedKey } from '../cryptography/ml-kem.js';

export interface PostQuantumSecret {
  readonly set: ParameterSet;
  readonly secret: Uint8Array;
}

const isSeed = (set: ParameterSet, { length }: Uint8Array): boolean =>
  !isSeedless({ parameterSet: set, length });

/**
 * The result cannot be wiped. OpenSSL does that when it is garbage collected.
 * @throws KeyspanError HsmDataInvalid if the parts of an expanded key do not match
 */
export function importSecret(set: ParameterSet, secret: Uint8Array): KeyObject {
  const key = isSeed(set, secret) ? seedPkcs8(set, secret) : pkcs8OfKeys({ set, expanded: secret });
  try {
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
  } catch (cause) {
    const message = 'the parts of the private key do not match each other';
    throw new KeyspanError('HsmDataInvalid', message, { cause });
  } finally {
    wipe(key);
  }
}

/**
 * The public key, as SubjectPublicKeyInfo in DER.
 * @throws KeyspanError HsmDataInvalid if the parts of an expanded key do not match
 */
export const spkiFromSecret = (set: ParameterSet, secret: Uint8Array): Buffer =>
  createPublicKey(importSecret(set, secret)).export({ format: 'der', type: 'spki' });

/** The expanded private key. The caller wipes it. */
export function expandSecret(set: ParameterSet, secret: Uint8Array): Buffer {
  if (!isSeed(set, secret)) return Buffer.from(secret);
  return isMlDsa(set) ? mlDsaExpandedKey(set, secret) : mlKemExpandedKey(set, secret);
}

/** PKCS #8 that always has the expanded key, which other tokens may need. The caller wipes it. */
export function pkcs8FromSecret(set: ParameterSet, secret: Uint8Array): Buffer {
  const expanded = expandSecret(set, secret);
  try {
    return pkcs8OfKeys({ set, seed: isSeed(set, secret) ? secret : undefined, expanded });
  } finally {
    wipe(expanded);
  }
}

/**
 * Finds the secret in PKCS #8. Returns undefined for other types of keys.
 * @throws KeyspanError HsmDataInvalid if the expanded key does not match the seed
 */
export function extractSecret(pkcs8: Uint8Array): PostQuantumSecret | undefined {
  const seedOnly = seedOfPkcs8(pkcs8);
  if (seedOnly) return { set: seedOnly.set, secret: seedOnly.seed };
  const keys = keysOfPkcs8(pkcs8);
  if (!keys) return undefined;
  const { set, expanded, seed: secret = expanded } = keys;
  const own = expandSecret(set, secret);
  try {
    if (equalConstantTime(own, expanded)) return { set, secret };
    throw new KeyspanError('HsmDataInvalid', 'the private key does not match its seed');
  } finally {
    wipe(own);
  }
}
