import type * as Crystals from '@noble/post-quantum/_crystals.js';
import type * as MlDsa from '@noble/post-quantum/ml-dsa.js';
import type * as MlKem from '@noble/post-quantum/ml-kem.js';
import { loadAlgorithm } from '../../../core/packaging/algorithm-packages.js';

/**
 * ML-DSA and ML-KEM in JavaScript, which neither SoftHSM nor OpenSSL 3.0 supports. They are loaded
 * on first use, because most HSMs never need them.
 */
export const mlDsaModule = (): typeof MlDsa => loadAlgorithm('ml-dsa') as typeof MlDsa;
export const mlKemModule = (): typeof MlKem => loadAlgorithm('ml-kem') as typeof MlKem;
/** the polynomial arithmetic of both */
export const crystalsModule = (): typeof Crystals => loadAlgorithm('crystals') as typeof Crystals;
