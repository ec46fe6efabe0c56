// Computes the public key of an expanded ML-DSA private key, which holds only its hash.
// The library's `getPublicKey` does not check t0, which must be right for signatures to be valid.
import { equalConstantTime } from '../../../core/bytes.js';
import { hashPublicKey, type MlDsaSet } from '../../../core/cryptography/post-quantum.js';
import { crystalsModule } from './noble-post-quantum.js';

// the constants of FIPS 204, section 4
const N = 256;
const Q = 8_380_417;
const D = 13;
const RING = { N, Q, F: 8_347_681, ROOT_OF_UNITY: 1_753, brvBits: 8, isKyber: false };
const SETS = {
  ML_DSA_44: { k: 4, l: 4, eta: 2, etaBits: 3 },
  ML_DSA_65: { k: 6, l: 5, eta: 4, etaBits: 4 },
  ML_DSA_87: { k: 8, l: 7, eta: 2, etaBits: 3 },
} as const;
const T1_BITS = 10;
const T0_MAX = 2 ** (D - 1);
/** An expanded key is ρ, K, tr, s1, s2 and t0 (algorithm 24). */
const RHO_END = 32;
const TR_START = 64;
const TR_END = 128;

export const extractTr = (expanded: Uint8Array): Uint8Array => expanded.subarray(TR_START, TR_END);

/** Samples an entry of the matrix A (algorithm 30). */
function sampleEntry(nextBlock: () => Uint8Array): number[] {
  const entry: number[] = [];
  while (entry.length < N) {
    const block = Buffer.from(nextBlock());
    for (let at = 0; at < block.length && entry.length < N; at += 3) {
      const candidate = block.readUIntLE(at, 3) & 0x7f_ffff;
      if (candidate < Q) entry.push(candidate);
    }
  }
  return entry;
}

/**
 * Repeats the end of the key generation (algorithm 6): t = A·s1 + s2, which is t1·2^d + t0.
 * @returns undefined unless the result matches the key's t0 and tr
 */
export function recoverMlDsaPublicKey(set: MlDsaSet, expanded: Uint8Array): Buffer | undefined {
  const { k, l, eta, etaBits } = SETS[set];
  const { genCrystals, XOF128 } = crystalsModule();
  const { mod, NTT, bitsCoder } = genCrystals<Int32Array>({
    ...RING,
    newPoly: (n) => new Int32Array(n),
  });
  let rest = expanded.subarray(TR_END);
  const readPolynomials = (count: number, bits: number, max: number): Int32Array[] => {
    const coder = bitsCoder(bits, { encode: (x) => max - x, decode: (x) => max - x });
    return Array.from({ length: count }, () => {
      const bytes = rest.subarray(0, coder.bytesLen);
      rest = rest.subarray(coder.bytesLen);
      return coder.decode(bytes);
    });
  };
  const s1 = readPolynomials(l, etaBits, eta);
  const s2 = readPolynomials(k, etaBits, eta);
  const t0 = readPolynomials(k, D, T0_MAX);
  if ([...s1, ...s2].some((one) => one.some((x) => x < -eta))) return undefined;

  const rho = expanded.subarray(0, RHO_END);
  const matrix = XOF128(rho);
  for (const one of s1) NTT.encode(one);
  const high = s2.map((error, row) => {
    const product = s1.reduce<Int32Array>((sum, secret, column) => {
      const entry = sampleEntry(matrix.get(column, row));
      return sum.map((x, i) => mod(x + (entry[i] ?? 0) * (secret[i] ?? 0)));
    }, new Int32Array(N));
    return NTT.decode(product).map((x, i) => mod(x + (error[i] ?? 0)) - (t0[row]?.[i] ?? 0));
  });
  if (high.some((one) => one.some((x) => x % 2 ** D !== 0))) return undefined;
  const t1 = bitsCoder(T1_BITS, { encode: (x) => x >> D, decode: (x) => x << D });
  const publicKey = Buffer.concat([rho, ...high.map((one) => t1.encode(one))]);
  return equalConstantTime(hashPublicKey(publicKey), extractTr(expanded)) ? publicKey : undefined;
}
