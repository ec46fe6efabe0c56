import type * as Edwards from '@noble/curves/abstract/edwards';
import type * as Ed25519 from '@noble/curves/ed25519';
import { loadAlgorithm } from '../../../core/packaging/algorithm-packages.js';

/**
 * Curves in JavaScript, for Ed25519ph, which neither SoftHSM nor OpenSSL 3.0 supports. Loading them
 * takes 40 ms, so they are loaded on first use.
 */
export const ed25519Curve = (): typeof Ed25519 =>
  loadAlgorithm('@noble/curves/ed25519') as typeof Ed25519;
export const edwardsCurves = (): typeof Edwards =>
  loadAlgorithm('@noble/curves/abstract/edwards') as typeof Edwards;
