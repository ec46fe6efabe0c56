import type * as Crystals from '@noble/post-quantum/_crystals';
import type * as MlDsa from '@noble/post-quantum/ml-dsa';
import type * as MlKem from '@noble/post-quantum/ml-kem';
import { loadAlgorithm } from '../../../core/packaging/algorithm-packages.js';

/**
 * ML-DSA and ML-KEM in JavaScript, which neither SoftHSM nor OpenSSL 3.0 supports. Loading them
 * takes 15 ms, so they are loaded on first use.
 */
export const mlDsaModule = (): typeof MlDsa =>
  loadAlgorithm('@noble/post-quantum/ml-dsa') as typeof MlDsa;
export const mlKemModule = (): typeof MlKem =>
  loadAlgorithm('@noble/post-quantum/ml-kem') as typeof MlKem;
/** the polynomial arithmetic of both */
export const crystalsModule = (): typeof Crystals =>
  loadAlgorithm('@noble/post-quantum/_crystals') as typeof Crystals;
