import { open, readFile, stat, type FileHandle } from 'node:fs/promises';
import {
  CHAIN_BEGIN,
  readContinued,
  readSeal,
  readSequence,
  SEAL_START,
  sealEnd,
  type ChainHead,
} from '../core/audit-seal.js';
import { LIMITS } from '../core/limits.js';
import { auditPath } from '../core/logs/log-paths.js';

const NEWLINE = 0x0a;
/**
 * how many bytes at the end of the file to search for the last seal before reading the whole file
 */
const TAIL_BYTES = 65_536;

/** The state of the end of a file at the time it was opened. */
export interface FileTail {
  /** the file's last seal or, if it has none, the seal that its first line refers to */
  readonly head: ChainHead;
  /** the highest sequence number in the file */
  readonly sequence: number;
  /** the bytes after the last seal */
  readonly unsealed: Buffer;
  /** the number of complete lines in `unsealed` */
  readonly unsealedLines: number;
  /** the last line is incomplete */
  readonly isTorn: boolean;
}

/** The current file of an audit log. Each append is all or nothing. */
export class AuditFile {
  readonly #path: string;
  readonly #inode: number;
  readonly #file: FileHandle;
  readonly tail: FileTail;
  #bytes: number;

  private constructor(
    { file, path, inode }: { file: FileHandle; path: string; inode: number },
    bytes: number,
    ending: FileTail,
  ) {
    this.#file = file;
    this.#path = path;
    this.#inode = inode;
    this.#bytes = bytes;
    this.tail = ending;
  }

  /**
   * Opens or creates the file (0600).
   * @throws the file system's error
   */
  static async open(directory: string): Promise<AuditFile> {
    const path = auditPath(directory, 0);
    const file = await open(path, 'a+', 0o600);
    try {
      const { size, ino: inode } = await file.stat();
      return new AuditFile({ file, path, inode }, size, await readTail(file, size));
    } catch (error) {
      await file.close().catch(() => undefined);
      throw error;
    }
  }

  get bytes(): number {
    return this.#bytes;
  }

  /**
   * Whether the file is still at its path and has the expected length. If it was moved, removed,
   * replaced or truncated, further writes would be lost.
   */
  async isInPlace(): Promise<boolean> {
    const now = await stat(this.#path).catch(() => undefined);
    if (now?.ino !== this.#inode) return false;
    return now.size === this.#bytes || !now.isFile();
  }

  /**
   * Appends all bytes or none, as far as the file system allows.
   * @throws the file system's error
   */
  async append(bytes: Uint8Array): Promise<void> {
    try {
      for (let at = 0; at < bytes.length;) {
        const { bytesWritten } = await this.#file.write(bytes, at);
        if (bytesWritten === 0) throw new Error('nothing was written');
        at += bytesWritten;
      }
    } catch (error) {
      // if this fails too, the partial write is reported when the file is next opened
      await this.#file.truncate(this.#bytes).catch(() => undefined);
      throw error;
    }
    this.#bytes += bytes.length;
  }

  async close(): Promise<void> {
    await this.#file.close().catch(() => undefined);
  }
}

async function readTail(file: FileHandle, size: number): Promise<FileTail> {
  const from = Math.max(0, size - TAIL_BYTES);
  const tail = await readFrom(file, from, size);
  const found = lastSeal(tail);
  if (found) return parseTail(found.head, tail.subarray(found.end));
  const all = from === 0 ? tail : await readFrom(file, 0, size);
  const seal = from === 0 ? undefined : lastSeal(all);
  if (seal) return parseTail(seal.head, all.subarray(seal.end));
  const end = all.indexOf(NEWLINE);
  const first = readContinued(all.toString('utf8', 0, Math.max(end, 0)));
  return parseTail(first ?? CHAIN_BEGIN, all);
}

async function readFrom(file: FileHandle, from: number, size: number): Promise<Buffer> {
  const bytes = Buffer.alloc(size - from);
  let length = 0;
  while (length < bytes.length) {
    const { bytesRead } = await file.read(bytes, length, bytes.length - length, from + length);
    if (bytesRead === 0) break;
    length += bytesRead;
  }
  return bytes.subarray(0, length);
}

/** Finds the last complete seal and the offset after it. */
function lastSeal(bytes: Buffer): { head: ChainHead; end: number } | undefined {
  const until = bytes.lastIndexOf(NEWLINE) + 1;
  const whole = bytes.subarray(0, until);
  const at = Math.max(whole.lastIndexOf(`\n${SEAL_START}`) + 1, 0);
  const end = whole.indexOf(NEWLINE, at);
  if (end < 0) return undefined;
  const seal = readSeal(whole.toString('utf8', at, end));
  return seal && { head: { sequence: seal.sequence, hash: seal.hash }, end: end + 1 };
}

function parseTail(head: ChainHead, unsealed: Buffer): FileTail {
  const parts = unsealed.toString('utf8').split('\n');
  const isTorn = parts.pop() !== '';
  const numbers = parts.map((line) => readSequence(line) ?? 0);
  const sequence = numbers.reduce((most, one) => Math.max(most, one), head.sequence);
  return { head, sequence, unsealed, unsealedLines: parts.length, isTorn };
}

/**
 * Whether any log file contains this seal. The recorded seal is normally in one of the two newest
 * files, unless it comes from an old copy of the store.
 */
export async function hasSeal(directory: string, { sequence, hash }: ChainHead): Promise<boolean> {
  for (let age = 0; age < LIMITS.audit_files_max; age += 1) {
    const bytes = await readFile(auditPath(directory, age)).catch(() => Buffer.alloc(0));
    if (bytes.includes(`"sequence":${sequence}${sealEnd(hash)}`)) return true;
  }
  return false;
}

/** The last seal of the file before the current one. */
export async function lastSealOfPreviousFile(directory: string): Promise<ChainHead | undefined> {
  const bytes = await readFile(auditPath(directory, 1)).catch(() => Buffer.alloc(0));
  return lastSeal(bytes)?.head;
}
