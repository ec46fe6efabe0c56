// Key derivation functions, none of which the token provides. Callers wipe the results.
import { createHash, createHmac } from 'node:crypto';
import { wipe } from '../../../core/bytes.js';
import { KeyspanError } from '../../../core/errors.js';
import { HASHES, type HashName } from '../../../core/cryptography/hashes.js';

const NOTHING = new Uint8Array(0);

/** Concatenates blocks, numbered from 1, and returns the first `length` bytes. */
function fromBlocks(
  length: number,
  block: (counter: number, previous: Uint8Array) => Buffer,
): Buffer {
  const blocks: Buffer[] = [];
  for (let produced = 0; produced < length; produced += blocks.at(-1)?.length ?? 0) {
    blocks.push(block(blocks.length + 1, blocks.at(-1) ?? NOTHING));
  }
  const all = Buffer.concat(blocks);
  const key = Buffer.from(all.subarray(0, length));
  wipe(all, ...blocks);
  return key;
}

/** A KDF that hashes a shared secret. */
export interface HashKdf {
  readonly hash: HashName;
  /** whether the counter precedes the secret (NIST SP 800-56C) or follows it (ANSI X9.63) */
  readonly counter: 'first' | 'second';
}

export function hashKdf(
  secret: Uint8Array,
  { hash, counter }: HashKdf,
  length: number,
  sharedData: Uint8Array = NOTHING,
): Buffer {
  return fromBlocks(length, (count) => {
    const number = Buffer.alloc(4);
    number.writeUInt32BE(count);
    const [first, second] = counter === 'first' ? [number, secret] : [secret, number];
    return createHash(hash).update(first).update(second).update(sharedData).digest();
  });
}

/** A MAC with its key. */
export type Prf = (data: Uint8Array) => Buffer;

/** The input of each round of the KDF in counter mode (NIST SP 800-108r1, 4.1). */
export interface CounterInput {
  /** fixed data before the counter */
  readonly before: Uint8Array;
  /** the size of the counter in bits: 8, 16, 24 or 32 */
  readonly bits: number;
  readonly littleEndian: boolean;
  /** fixed data after the counter */
  readonly after: Uint8Array;
}

/** @throws KeyspanError HsmMechanismParamInvalid when the counter is too short for the length */
export function counterKdf(prf: Prf, input: CounterInput, length: number): Buffer {
  const { before, after, bits, littleEndian } = input;
  return fromBlocks(length, (count) => {
    if (count >= 2 ** bits) throw new KeyspanError('HsmMechanismParamInvalid');
    const counter = Buffer.alloc(bits / 8);
    if (littleEndian) counter.writeUIntLE(count, 0, counter.length);
    else counter.writeUIntBE(count, 0, counter.length);
    return prf(Buffer.concat([before, counter, after]));
  });
}

/** HKDF (RFC 5869), or one of its two steps. */
export interface Hkdf {
  readonly hash: HashName;
  readonly steps: 'extract' | 'expand' | 'both';
  readonly salt?: Uint8Array | undefined;
  readonly info?: Uint8Array | undefined;
}

const HKDF_BLOCKS_MAX = 255;

/**
 * @param length defaults to the hash length, which is also the only length allowed for `extract`
 * @throws KeyspanError HsmMechanismParamInvalid for a length that HKDF cannot produce
 */
export function hkdf(
  key: Uint8Array,
  { hash, steps, salt = NOTHING, info = NOTHING }: Hkdf,
  length: number = HASHES[hash].bytes,
): Buffer {
  const { bytes } = HASHES[hash];
  const most = steps === 'extract' ? bytes : HKDF_BLOCKS_MAX * bytes;
  if (length > most || (steps === 'extract' && length < bytes)) {
    throw new KeyspanError('HsmMechanismParamInvalid', 'HKDF cannot produce this length');
  }
  if (steps === 'expand') return expand(key, hash, info, length);
  const extracted = createHmac(hash, salt).update(key).digest();
  if (steps === 'extract') return extracted;
  try {
    return expand(extracted, hash, info, length);
  } finally {
    wipe(extracted);
  }
}

const expand = (key: Uint8Array, hash: HashName, info: Uint8Array, length: number): Buffer =>
  fromBlocks(length, (count, previous) =>
    createHmac(hash, key).update(previous).update(info).update(Buffer.of(count)).digest(),
  );
