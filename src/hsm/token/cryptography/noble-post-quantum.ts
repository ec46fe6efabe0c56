import type * as MlDsa from '@noble/post-quantum/ml-dsa.js';
import type * as MlKem from '@noble/post-quantum/ml-kem.js';
import { loadAlgorithm } from '../../../core/packaging/algorithm-packages.js';

/**
 * For what Node.js lacks: ML-DSA with an external μ, and the expanded keys of both algorithms. They
 * are loaded on first use, because most HSMs never need them.
 */
export const mlDsaModule = (): typeof MlDsa => loadAlgorithm('ml-dsa') as typeof MlDsa;
export const mlKemModule = (): typeof MlKem => loadAlgorithm('ml-kem') as typeof MlKem;
