// ML-DSA and ML-KEM by another implementation than Node.js's, which the HSMs use.
import { ml_dsa44, ml_dsa65, ml_dsa87 } from '@noble/post-quantum/ml-dsa.js';
import { ml_kem1024, ml_kem512, ml_kem768 } from '@noble/post-quantum/ml-kem.js';

export const PEERS = {
  ML_DSA_44: ml_dsa44,
  ML_DSA_65: ml_dsa65,
  ML_DSA_87: ml_dsa87,
  ML_KEM_512: ml_kem512,
  ML_KEM_768: ml_kem768,
  ML_KEM_1024: ml_kem1024,
};

/** The encoded public key of a seed. */
export const derivePublicKey = (set: keyof typeof PEERS, seed: Uint8Array): Buffer =>
  Buffer.from(PEERS[set].keygen(seed).publicKey);
