import { createHash } from 'node:crypto';
import { crc32 } from 'node:zlib';
import {
  createCRC32,
  createCRC64,
  createXXHash128,
  createXXHash3,
  createXXHash64,
  type IHasher,
} from 'hash-wasm';

interface Hash {
  update(bytes: Uint8Array): unknown;
  /** big-endian; called at most once */
  digest(): Buffer;
}

interface AlgorithmInfo {
  readonly bytes: number;
  readonly start: () => Hash | Promise<Hash>;
  /** for a CRC, in reversed bit order */
  readonly polynomial?: bigint;
}

const CRC32C = 0x82f63b78n;
const CRC64NVME = 0x9a6c9329ac4bc9b5n;

export const CHECKSUMS = {
  CRC32: { bytes: 4, start: startCrc32, polynomial: 0xedb88320n },
  CRC32C: { bytes: 4, start: pooled(() => createCRC32(Number(CRC32C))), polynomial: CRC32C },
  CRC64NVME: {
    bytes: 8,
    start: pooled(() => createCRC64(CRC64NVME.toString(16))),
    polynomial: CRC64NVME,
  },
  MD5: { bytes: 16, start: () => createHash('md5') },
  SHA1: { bytes: 20, start: () => createHash('sha1') },
  SHA256: { bytes: 32, start: () => createHash('sha256') },
  SHA512: { bytes: 64, start: () => createHash('sha512') },
  XXHASH64: { bytes: 8, start: pooled(createXXHash64) },
  XXHASH3: { bytes: 8, start: pooled(createXXHash3) },
  XXHASH128: { bytes: 16, start: pooled(createXXHash128) },
} satisfies Record<string, AlgorithmInfo>;

export type Algorithm = keyof typeof CHECKSUMS;
export const ALGORITHMS = Object.keys(CHECKSUMS) as readonly Algorithm[];
/** S3 adds this checksum to an object that came without one. */
export const DEFAULT_ALGORITHM: Algorithm = 'CRC64NVME';

/** A checksum of all the data, or a checksum of the checksums of its parts. */
export const CHECKSUM_TYPES = ['FULL_OBJECT', 'COMPOSITE'] as const;
export type ChecksumType = (typeof CHECKSUM_TYPES)[number];

export const checksumHeader = (algorithm: Algorithm): string =>
  `x-amz-checksum-${algorithm.toLowerCase()}`;

export const getPolynomial = (algorithm: Algorithm): bigint | undefined =>
  (CHECKSUMS[algorithm] as AlgorithmInfo).polynomial;

function startCrc32(): Hash {
  let value = 0;
  return {
    // zlib returns its initial value for an empty buffer without an address
    update: (bytes) => (value = bytes.length === 0 ? value : crc32(bytes, value)),
    digest: () => Buffer.from(value.toString(16).padStart(8, '0'), 'hex'),
  };
}

/** Reuses WebAssembly instances, because creating one takes longer than a small request. */
function pooled(create: () => Promise<IHasher>): () => Promise<Hash> {
  const idle: IHasher[] = [];
  return async () => {
    const hasher = idle.pop()?.init() ?? (await create());
    const digest = (): Buffer => {
      const value = Buffer.from(hasher.digest('binary'));
      idle.push(hasher);
      return value;
    };
    return { update: (bytes) => hasher.update(bytes), digest };
  };
}

export type Digests = ReadonlyMap<Algorithm, Buffer>;

/** Computes several checksums of the same data. */
export async function startChecksums(
  wanted: readonly (Algorithm | undefined)[],
): Promise<{ update(bytes: Uint8Array): void; finish(): Digests }> {
  const hashes: [Algorithm, Hash][] = [];
  for (const name of new Set(wanted)) if (name) hashes.push([name, await CHECKSUMS[name].start()]);
  return {
    update: (bytes) => hashes.forEach(([, hash]) => hash.update(bytes)),
    finish: () => new Map(hashes.map(([name, hash]) => [name, hash.digest()])),
  };
}

export async function computeChecksum(algorithm: Algorithm, bytes: Uint8Array): Promise<Buffer> {
  const hash = await CHECKSUMS[algorithm].start();
  hash.update(bytes);
  return hash.digest();
}
