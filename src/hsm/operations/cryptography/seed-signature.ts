// Signature algorithms that the token does not support. This process computes them from the key's
// seed, or from an ML-DSA key that was imported without one.
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { isMlDsa } from '../../../core/cryptography/post-quantum.js';
import { extractPublicKeyBits } from '../../../core/cryptography/spki.js';
import {
  signEd25519Variant,
  verifyEd25519Variant,
  type Ed25519Variant,
} from '../../token/cryptography/ed25519-variants.js';
import { signMlDsa, verifyMlDsa } from '../../token/cryptography/ml-dsa.js';
import { expandSecret } from '../../token/keys/post-quantum-secret.js';
import type { KeyObject } from '../../authority/records.js';
import { openSealed, type HeldKey } from '../../state/held-keys.js';
import type { Hsm } from '../../state/hsm.js';

/** ML-DSA's random bytes (FIPS 204, section 3.4) */
const RANDOM_BYTES = 32;

export interface SeedSignatureInput {
  readonly data: Uint8Array;
  /** for ML-DSA: `data` is the message representative μ */
  readonly digested: boolean;
  /** for ML-DSA: use zeros instead of random bytes */
  readonly deterministic?: boolean | undefined;
  /** for Ed25519 keys */
  readonly variant?: Ed25519Variant | undefined;
}

const noMechanism = (): KeyspanError => new KeyspanError('HsmMechanismInvalid');

/** @throws KeyspanError HsmDataInvalid, HsmMechanismInvalid */
export function signWithSeed(hsm: Hsm, held: HeldKey, input: SeedSignatureInput): Buffer {
  const { data, deterministic, variant } = input;
  const { parameterSet: set } = held.record.object ?? {};
  const secret = openSealed(hsm, held);
  let expanded: Buffer | undefined;
  try {
    if (isMlDsa(set)) {
      expanded = expandSecret(set, secret);
      const random = deterministic ? Buffer.alloc(RANDOM_BYTES) : hsm.token.random(RANDOM_BYTES);
      return signMlDsa({ set, expanded }, input, random);
    }
    if (!variant) throw noMechanism();
    return signEd25519Variant(secret, data, variant);
  } finally {
    wipe(secret);
    expanded?.fill(0);
  }
}

/** @throws KeyspanError HsmDataInvalid, HsmMechanismInvalid */
export function verifySeedSignature(
  { parameterSet: set }: KeyObject,
  spki: Uint8Array,
  input: SeedSignatureInput & { readonly signature: Uint8Array },
): boolean {
  const publicKey = extractPublicKeyBits(spki);
  if (isMlDsa(set)) return verifyMlDsa({ set, publicKey }, input);
  if (!input.variant) throw noMechanism();
  return verifyEd25519Variant(publicKey, input, input.variant);
}
