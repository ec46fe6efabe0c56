import { createRequire } from 'node:module';
import type * as Crystals from '@noble/post-quantum/_crystals';
import type * as MlDsa from '@noble/post-quantum/ml-dsa';
import type * as MlKem from '@noble/post-quantum/ml-kem';

/**
 * ML-DSA and ML-KEM in JavaScript, which neither SoftHSM nor OpenSSL 3.0 supports. Loading them
 * takes 15 ms, so they are loaded on first use.
 */
const load = createRequire(import.meta.url);

export const mlDsaModule = (): typeof MlDsa => load('@noble/post-quantum/ml-dsa') as typeof MlDsa;
export const mlKemModule = (): typeof MlKem => load('@noble/post-quantum/ml-kem') as typeof MlKem;
/** the polynomial arithmetic of both */
export const crystalsModule = (): typeof Crystals =>
  load('@noble/post-quantum/_crystals') as typeof Crystals;
