/**
 * Computes the CRC of consecutive parts from the CRC of each, without their data. Appending n bytes
 * multiplies a CRC by x^(8n) modulo its polynomial, as in zlib's crc32_combine.
 * @param polynomial in reversed bit order
 */
export function combineCrcs(
  polynomial: bigint,
  parts: readonly { readonly crc: Buffer; readonly size: number }[],
): Buffer {
  const bytes = parts[0]?.crc.length ?? 0;
  const field = { polynomial, one: 1n << BigInt(8 * bytes - 1) };
  // the parts of an upload have few different sizes
  const factors = new Map<number, bigint>();
  let combined = 0n;
  for (const { crc, size } of parts) {
    const factor = factors.get(size) ?? shiftFactor(field, size);
    factors.set(size, factor);
    combined = multiply(field, factor, combined) ^ BigInt(`0x${crc.toString('hex')}`);
  }
  return Buffer.from(combined.toString(16).padStart(2 * bytes, '0'), 'hex');
}

/** Polynomials modulo `polynomial`. The highest bit is the coefficient of x^0. */
interface Field {
  readonly polynomial: bigint;
  readonly one: bigint;
}

function multiply({ polynomial, one }: Field, a: bigint, b: bigint): bigint {
  let product = 0n;
  for (let bit = one, shifted = b; bit > 0n; bit >>= 1n) {
    if (a & bit) product ^= shifted;
    shifted = shifted & 1n ? (shifted >> 1n) ^ polynomial : shifted >> 1n;
  }
  return product;
}

/** x^(8 * size) */
function shiftFactor(field: Field, size: number): bigint {
  let result = field.one;
  let square = field.one >> 8n;
  for (let rest = size; rest > 0; rest = Math.floor(rest / 2)) {
    if (rest % 2 === 1) result = multiply(field, result, square);
    square = multiply(field, square, square);
  }
  return result;
}
