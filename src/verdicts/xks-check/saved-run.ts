// `--save` and `--verify`: what one run has encrypted, a later one must still decrypt.
import { createHash } from 'node:crypto';
import { asBuffer } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { decodeJson } from '../../core/text/input-json.js';
import { line } from '../../core/text/printable-text.js';
import {
  list,
  object,
  oneOf,
  optional,
  text,
  validate,
  type Infer,
} from '../../protocol/schema.js';
import { writeXksBody } from '../../protocol/xks/body.js';
import {
  ADDITIONAL_DATA,
  DATA,
  METADATA,
  TAG,
  VECTOR,
} from '../../protocol/xks/ciphertext-parts.js';

const VERSION = 1;
/** of one run, and of all the runs in a file */
const SAMPLES = { run_max: 8, file_max: 256 };
const IVS_MAX = 10_000;
const BLOCK_BYTES = 16;

const sample = object({
  plaintext: DATA,
  additionalAuthenticatedData: optional(ADDITIONAL_DATA),
  kmsKeyArn: text({ max: 2_048 }),
  ciphertext: DATA,
  initializationVector: VECTOR,
  authenticationTag: TAG,
  ciphertextMetadata: optional(METADATA),
});
type Sample = Infer<typeof sample>;

const savedRun = object({
  version: oneOf(VERSION),
  keyId: text({ max: 128 }),
  samples: list(sample, { min: 1, max: SAMPLES.file_max }),
  /** see `fingerprint` */
  ivs: list(text({ max: 128 }), { max: IVS_MAX }),
  /** so that a damaged file is not blamed on the proxy */
  sha256: text({ max: 64 }),
});
export type SavedRun = Infer<typeof savedRun>;

const toJson = (samples: readonly Sample[]): object[] =>
  samples.map((one) => {
    const fields = Object.entries(JSON.parse(writeXksBody(one)) as object);
    return Object.fromEntries(fields.sort(([a], [b]) => (a < b ? -1 : 1)));
  });

const checksum = ({ keyId, samples, ivs }: Omit<SavedRun, 'version' | 'sha256'>): string =>
  createHash('sha256')
    .update(JSON.stringify([keyId, toJson(samples), ivs]))
    .digest('hex');

/** The first block of the key stream, or as much of it as short data shows. */
export const readKeyStream = ({ plaintext, ciphertext }: Sample): Uint8Array =>
  Buffer.from(ciphertext.subarray(0, BLOCK_BYTES)).map((byte, at) => byte ^ (plaintext[at] ?? 0));

/**
 * The IV, and the first block of the key stream. After a rotation the same IV does no harm, and has
 * another key stream.
 */
export function fingerprint(sample: Sample): string[] {
  if (sample.plaintext.length < BLOCK_BYTES) return [];
  const parts = [sample.initializationVector, readKeyStream(sample)];
  return [parts.map((bytes) => asBuffer(bytes).toString('hex')).join(' ')];
}

/** @param earlier is kept, so that one file can follow a key through several rotations */
export function describeRun(keyId: string, own: readonly Sample[], earlier?: SavedRun): object {
  const bySize = new Map(
    own
      .toReversed()
      .map((one) => [`${one.plaintext.length} ${one.additionalAuthenticatedData?.length}`, one]),
  );
  const chosen = [...bySize.values()].reverse();
  const varied = [
    ...new Set([...chosen.slice(0, SAMPLES.run_max / 2), ...chosen.slice(-SAMPLES.run_max / 2)]),
  ];
  // the oldest ciphertexts are the likeliest to be lost
  const samples = [
    ...(earlier?.samples ?? []).slice(0, SAMPLES.file_max - varied.length),
    ...varied,
  ];
  const ivs = [...(earlier?.ivs ?? []), ...own.flatMap(fingerprint)].slice(0, IVS_MAX);
  return {
    version: VERSION,
    keyId,
    samples: toJson(samples),
    ivs,
    sha256: checksum({ keyId, samples, ivs }),
  };
}

/** @throws KeyspanError KeyspanUsage, or FileError or InputError if the file cannot be read */
export function readSavedRun(path: string, keyId: string): SavedRun {
  const refuse = (why: string): Error => new KeyspanError('KeyspanUsage', line`${path} ${why}`);
  const json = readInputFile(path, LIMITS.p11_check_baseline_max_bytes, decodeJson);
  const saved = validate(savedRun, json, (reason) => refuse(`is not a file of --save: ${reason}`));
  if (saved.sha256 !== checksum(saved)) throw refuse('is damaged.');
  if (saved.keyId !== keyId)
    throw refuse(`has ciphertexts of the key ${saved.keyId}, and not of ${keyId}.`);
  return saved;
}
