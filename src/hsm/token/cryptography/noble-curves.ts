import type * as Edwards from '@noble/curves/abstract/edwards.js';
import type * as Ed25519 from '@noble/curves/ed25519.js';
import { loadAlgorithm } from '../../../core/packaging/algorithm-packages.js';

/**
 * Curves in JavaScript, for Ed25519ph, which neither SoftHSM nor Node.js supports. They are
 * loaded on first use, because most HSMs never need them.
 */
export const ed25519Curve = (): typeof Ed25519 => loadAlgorithm('ed25519') as typeof Ed25519;
export const edwardsCurves = (): typeof Edwards => loadAlgorithm('edwards') as typeof Edwards;
