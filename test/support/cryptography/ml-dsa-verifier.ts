import { createHash } from 'node:crypto';

/**
 * Verifies ML-DSA by following the standard literally (FIPS 204, algorithm 8), so that tests check
 * Keyspan's signatures with code other than the code that created them. Polynomials are evaluated
 * term by term.
 */
const Q = 8_380_417;
const N = 256;

/** Table 1: `seal` is the length of c̃ in bytes, γ1 has `bits` bits, γ2 is (q - 1) / `divisor`. */
const SETS = {
  'ML-DSA-44': { k: 4, l: 4, eta: 2, tau: 39, seal: 32, bits: 17, divisor: 88, omega: 80 },
  'ML-DSA-65': { k: 6, l: 5, eta: 4, tau: 49, seal: 48, bits: 19, divisor: 32, omega: 55 },
  'ML-DSA-87': { k: 8, l: 7, eta: 2, tau: 60, seal: 64, bits: 19, divisor: 32, omega: 75 },
} as const;
export type MlDsaAlgorithm = keyof typeof SETS;
type Polynomial = readonly number[];

const INDICES = Array.from({ length: N }, (_, at) => at);

/** ζ^0 to ζ^511 */
const POWERS = [1];
while (POWERS.length < 2 * N) POWERS.push(((POWERS.at(-1) ?? 0) * 1_753) % Q);
/** The exponents of the 256 roots: 2·BitRev8(i) + 1. */
const ROOTS = INDICES.map((at) => {
  const reversed = INDICES.slice(0, 8).reduce((sum, bit) => 2 * sum + ((at >> bit) & 1), 0);
  return 2 * reversed + 1;
});

const sumTerms = (values: Polynomial, exponent: (at: number) => number): number =>
  values.reduce((sum, one, at) => (sum + one * (POWERS[exponent(at) % (2 * N)] ?? 0)) % Q, 0);
const evaluate = (given: Polynomial): Polynomial =>
  ROOTS.map((root) => sumTerms(given, (at) => root * at));
/** The inverse of `evaluate`. 8,347,681 is 1/256 modulo q. */
const interpolate = (values: Polynomial): Polynomial =>
  INDICES.map(
    (power) => (sumTerms(values, (at) => (2 * N - (ROOTS[at] ?? 0)) * power) * 8_347_681) % Q,
  );

/** Regroups little-endian numbers of `from` bits into numbers of `to` bits. */
function regroup(numbers: Iterable<number>, from: number, to: number): number[] {
  const made: number[] = [];
  let [held, count] = [0, 0];
  for (const one of numbers) {
    held += one * 2 ** count;
    for (count += from; count >= to; count -= to) {
      made.push(held % 2 ** to);
      held = Math.floor(held / 2 ** to);
    }
  }
  return made;
}

const polynomials = (bytes: Uint8Array, bits: number): Polynomial[] => {
  const numbers = regroup(bytes, 8, bits);
  return Array.from({ length: numbers.length / N }, (_, at) => numbers.slice(at * N, (at + 1) * N));
};

const shake = (name: 'shake128' | 'shake256', outputLength: number, data: Uint8Array): Buffer =>
  createHash(name, { outputLength }).update(data).digest();

/** One element of the matrix Â. */
function sample(seed: Uint8Array, column: number, row: number): Polynomial {
  const stream = shake('shake128', 2_000, Buffer.concat([seed, Buffer.of(column, row)]));
  const numbers = regroup(stream, 8, 24).map((one) => one % 2 ** 23);
  return numbers.filter((one) => one < Q).slice(0, N);
}

/** SampleInBall */
function sampleInBall(seal: Uint8Array, tau: number): Polynomial {
  const stream = shake('shake256', 2_000, seal);
  const signs = regroup(stream.subarray(0, 8), 8, 1);
  const made = INDICES.map(() => 0);
  let next = 8;
  for (let at = N - tau; at < N; at += 1) {
    while ((stream[next] ?? 0) > at) next += 1;
    const other = stream[next] ?? 0;
    next += 1;
    made[at] = made[other] ?? 0;
    made[other] = signs[at + tau - N] === 1 ? Q - 1 : 1;
  }
  return made;
}

/** HintBitUnpack: the positions of the ones in each polynomial. */
const unpackHints = (packed: Uint8Array, omega: number): ReadonlySet<number>[] => {
  const ends = [...packed.subarray(omega)];
  return ends.map((end, at) => new Set(packed.subarray(ends[at - 1] ?? 0, end)));
};

/** The high bits of a coefficient, corrected by its hint. */
function highBits(value: number, isHinted: boolean | undefined, divisor: number): number {
  const step = (2 * (Q - 1)) / divisor;
  const count = divisor / 2;
  const rest = value % step;
  const low = rest > step / 2 ? rest - step : rest;
  const high = value - low === Q - 1 ? 0 : (value - low) / step;
  const isPositive = value - low === Q - 1 ? low - 1 > 0 : low > 0;
  return isHinted ? (high + (isPositive ? 1 : count - 1)) % count : high;
}

/** @param given `publicKey` is encoded as in the standard; `mu` is the message representative μ */
export function isMlDsaSignature(
  algorithm: MlDsaAlgorithm,
  given: Readonly<Record<'publicKey' | 'mu' | 'signature', Uint8Array>>,
): boolean {
  const { k, l, eta, tau, seal, bits, divisor, omega } = SETS[algorithm];
  const { publicKey, mu, signature } = given;
  const end = seal + l * 32 * (bits + 1);
  if (signature.length !== end + omega + k) return false;
  const c = signature.subarray(0, seal);
  const z = polynomials(signature.subarray(seal, end), bits + 1).map((one) =>
    one.map((value) => 2 ** bits - value),
  );
  if (z.flat().some((value) => Math.abs(value) >= 2 ** bits - tau * eta)) return false;
  const hints = unpackHints(signature.subarray(end), omega);
  const responses = z.map((one) => evaluate(one.map((value) => (value + Q) % Q)));
  const challenge = evaluate(sampleInBall(c, tau));
  const high = polynomials(publicKey.subarray(32), 10).flatMap((t1, row) => {
    const t = evaluate(t1.map((value) => value * 2 ** 13));
    const matrix = responses.map((_, column) => sample(publicKey.subarray(0, 32), column, row));
    const values = INDICES.map((at) => {
      const product = ((challenge[at] ?? 0) * (t[at] ?? 0)) % Q;
      const terms = responses.map((one, column) => (one[at] ?? 0) * (matrix[column]?.[at] ?? 0));
      return terms.reduce((sum, term) => (sum + term) % Q, Q - product);
    });
    return interpolate(values).map((value, at) => highBits(value, hints[row]?.has(at), divisor));
  });
  const packed = Buffer.from(regroup(high, divisor === 88 ? 6 : 4, 8));
  return shake('shake256', seal, Buffer.concat([mu, packed])).equals(c);
}
