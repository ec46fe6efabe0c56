/**
 * The audit log's hash chain. Each write ends with a seal: a line that holds the SHA-256 of all
 * bytes from the end of the previous seal (or the start of the file) up to, but not including, its
 * own `,"hash":`. Those bytes include the previous seal's hash. The last field of every line is its
 * sequence number, one higher than the previous line's; only a seal's hash comes after it.
 */
export interface ChainHead {
  /** the sequence number of the seal */
  readonly sequence: number;
  /** SHA-256 in hex */
  readonly hash: string;
}

/** A seal as parsed from a line. */
export interface Seal extends ChainHead {
  /** the hash of the previous seal */
  readonly previous: string;
  /** how many bytes of the line the hash covers */
  readonly hashedBytes: number;
}

/** The beginning of the chain: the first seal has no predecessor. */
export const CHAIN_BEGIN: ChainHead = { sequence: 0, hash: '' };

/** The prefixes of lines about the log itself. No other line starts with one of these. */
export const SEAL_START = '{"event":"audit.seal",';
export const CONTINUED_START = '{"event":"audit.continued",';
export const RESUMED_START = '{"event":"audit.resumed",';
export const BROKEN_START = '{"event":"audit.broken",';
export const DROPPED_START = '{"event":"audit.dropped",';

const SEAL = /"previous":"([0-9a-f]{64})?","sequence":(\d{1,15}),"hash":"([0-9a-f]{64})"\}$/;
const HASH_BYTES = ',"hash":""}'.length + 64;
const CONTINUED = /"previous":"([0-9a-f]{64})?","sequence":(\d{1,15})\}$/;
const SEQUENCE = /,"sequence":(\d{1,15})(?:,"hash":"[0-9a-f]{64}")?\}$/;

/** Formats a seal line up to its hash. */
export function sealStart(seal: {
  readonly time: string;
  /** how many lines it covers */
  readonly lines: number;
  readonly previous: string;
  readonly sequence: number;
}): string {
  const { time, lines, previous, sequence } = seal;
  const about = `"time":${JSON.stringify(time)},"lines":${lines}`;
  return `${SEAL_START}${about},"previous":"${previous}","sequence":${sequence}`;
}

/** Formats the rest of a seal line, including the newline. */
export const sealEnd = (hash: string): string => `,"hash":"${hash}"}\n`;

/**
 * @param line the line without its newline
 * @returns undefined if the line is not a seal
 */
export function readSeal(line: string): Seal | undefined {
  if (!line.startsWith(SEAL_START)) return undefined;
  const [, previous = '', sequence, hash = ''] = SEAL.exec(line) ?? [];
  if (sequence === undefined) return undefined;
  const hashedBytes = Buffer.byteLength(line) - HASH_BYTES;
  return { sequence: Number(sequence), hash, previous, hashedBytes };
}

/** Parses the first line of a file after a rotation, which names the previous file's last seal. */
export function readContinued(line: string): ChainHead | undefined {
  if (!line.startsWith(CONTINUED_START)) return undefined;
  const [, hash = '', sequence] = CONTINUED.exec(line) ?? [];
  return sequence === undefined ? undefined : { sequence: Number(sequence) - 1, hash };
}

/**
 * Parses a line's sequence number. Returns undefined for an incomplete line, or one from a log
 * without seals.
 */
export function readSequence(line: string): number | undefined {
  const digits = SEQUENCE.exec(line)?.[1];
  return digits === undefined ? undefined : Number(digits);
}
