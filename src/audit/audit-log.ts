import { chmod, mkdir } from 'node:fs/promises';
import { createHash, webcrypto } from 'node:crypto';
import {
  BROKEN_START,
  CHAIN_BEGIN,
  CONTINUED_START,
  DROPPED_START,
  RESUMED_START,
  sealEnd,
  sealStart,
  type ChainHead,
} from '../core/audit-seal.js';
import { pause } from '../core/deadline.js';
import { LIMITS } from '../core/limits.js';
import { listAuditPaths } from '../core/logs/log-paths.js';
import { rotateFiles } from '../core/logs/log-rotation.js';
import { requireHomeInPlace } from '../core/files/home-guard.js';
import { AuditFile, hasSeal, lastSealOfPreviousFile } from './audit-file.js';
import { PendingLines } from './pending-lines.js';
import { WriteBuffer } from './write-buffer.js';

/** A record of the audit log. */
export interface AuditRecord {
  /** simulated time as ISO 8601 in UTC */
  readonly time: string;
  /** the event, as `noun.verb` */
  readonly event: string;
  readonly [member: string]: unknown;
}

/** Stores the newest seal outside the log directory. */
export interface AuditAnchor {
  /** the last recorded seal; undefined if there is none */
  read(): Promise<ChainHead | undefined>;
  keep(head: ChainHead): Promise<void>;
}

export interface AuditLogOptions {
  readonly fileMaxBytes?: number;
  /** the number of files, including the current one */
  readonly filesMax?: number;
  /**
   * without an anchor, truncating or rewriting the files while the daemon is stopped goes unnoticed
   */
  readonly anchor?: AuditAnchor | undefined;
}

const SYNC_HASH_MAX_BYTES = 16_384;

/** The content of one write. */
interface Sealed {
  readonly bytes: Uint8Array;
  readonly head: ChainHead;
}

/** What was found when the file was opened, to be reported in the log. */
interface Found {
  /** for an empty file: the seal that it continues from */
  readonly continued?: ChainHead | undefined;
  /** the file ended with lines that no seal covers */
  readonly resumed?: { readonly unsealed: number; readonly torn: boolean } | undefined;
  /** the sequence number of a missing seal */
  readonly lost?: number | undefined;
}

const NOTHING = new Uint8Array();
const NEWLINE = 0x0a;

/**
 * A size-limited audit log of JSON lines chained by seals (src/core/audit-seal.ts). Writing never
 * blocks or fails. Lines are buffered for a few milliseconds and then written together, followed by
 * a seal that covers them. When the disk is full, lines are dropped and a later line reports how
 * many.
 */
export class AuditLog implements AsyncDisposable {
  readonly #directory: string;
  readonly #fileMaxBytes: number;
  readonly #filesMax: number;
  readonly #anchor: AuditAnchor | undefined;
  readonly #buffer = new WriteBuffer();
  #file: AuditFile | undefined;
  /** the bytes of the file after its last seal */
  #unsealed: Uint8Array = NOTHING;
  /** the last seal */
  #head = CHAIN_BEGIN;
  /** the sequence number of the last line */
  #sequence = 0;
  /** what the next write must report about the log itself */
  #found: Found = {};
  #lines = new PendingLines();
  /** collects new lines while the previous batch is being written */
  #spare = new PendingLines();
  #chars = 0;
  /** dropped lines that were not reported yet */
  #dropped = 0;
  #droppedTotal = 0;
  #lastTime = '';
  #closed = false;
  readonly #closing = new AbortController();
  #flushing: Promise<void> | undefined;
  /** waiting for the next write */
  readonly #readers: (() => void)[] = [];
  #anchorTimer: NodeJS.Timeout | undefined;

  private constructor(directory: string, options: AuditLogOptions) {
    this.#directory = directory;
    this.#fileMaxBytes = options.fileMaxBytes ?? LIMITS.audit_file_max_bytes;
    this.#filesMax = options.filesMax ?? LIMITS.audit_files_max;
    this.#anchor = options.anchor;
  }

  /**
   * Opens or creates `audit.jsonl` in `directory` (0700).
   * @throws the file system's error
   */
  static async open(directory: string, options: AuditLogOptions = {}): Promise<AuditLog> {
    const log = new AuditLog(directory, options);
    await mkdir(directory, { recursive: true, mode: 0o700 });
    await chmod(directory, 0o700);
    await log.#openFile(await options.anchor?.read());
    return log;
  }

  /** the number of lines dropped since the log was opened */
  get droppedTotal(): number {
    return this.#droppedTotal;
  }

  /** whether a recorded seal is missing from the files and this has not been logged yet */
  get isBroken(): boolean {
    return this.#found.lost !== undefined;
  }

  /** the last written seal */
  get head(): ChainHead {
    return this.#head;
  }

  write(record: AuditRecord): void {
    this.writeLine(toLine(record), record.time);
  }

  /**
   * A faster `write` for hot paths.
   * @param line a non-empty JSON object without its closing brace; it must not contain newlines or
   * exceed the maximum length
   */
  writeLine(line: string, time: string): void {
    this.#lastTime = time;
    if (this.#closed || this.#chars + line.length > LIMITS.audit_buffer_max_chars) {
      this.#drop(1);
      return;
    }
    this.#lines.push(line);
    this.#chars += line.length + 1;
    this.#flushing ??= this.#flush();
  }

  /** Resolves when all lines so far have been written, or dropped. */
  async flushed(): Promise<void> {
    if (this.#flushing) await new Promise<void>((resolve) => this.#readers.push(resolve));
  }

  /** Writes pending lines and closes the file. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#closed = true;
    this.#closing.abort();
    await this.#flushing;
    await this.#recordHead();
    await this.#closeFile();
  }

  async #flush(): Promise<void> {
    while (this.#lines.count > 0 || this.#readers.length > 0) {
      // batch the lines: writes go through the thread pool, which is too expensive to do for each
      // line
      await pause(LIMITS.audit_flush_ms, this.#closing.signal);
      const readers = this.#readers.splice(0);
      if (this.#lines.count > 0) await this.#writeWaiting();
      for (const resolve of readers) resolve();
    }
    this.#flushing = undefined;
  }

  async #writeWaiting(): Promise<void> {
    const lines = this.#lines;
    const dropped = this.#dropped;
    this.#lines = this.#spare;
    this.#chars = 0;
    this.#dropped = 0;
    try {
      await this.#append(lines, dropped);
    } catch {
      // only the next successful write can report this
      this.#dropped += dropped;
      this.#drop(lines.count);
      await this.#closeFile();
    }
    lines.clear();
    this.#spare = lines;
  }

  #drop(lines: number): void {
    this.#dropped += lines;
    this.#droppedTotal += lines;
  }

  /** @param dropped the number of lines dropped before this batch */
  async #append(lines: PendingLines, dropped: number): Promise<void> {
    requireHomeInPlace();
    if ((await this.#file?.isInPlace()) === false) await this.#closeFile();
    let file = this.#file ?? (await this.#openFile());
    let sealed = await this.#seal(lines, dropped);
    const isFull = file.bytes > 0 && file.bytes + sealed.bytes.length > this.#fileMaxBytes;
    // unsealed lines must stay in the same file as the seal that will cover them
    const rotates = isFull && this.#unsealed.length === 0;
    if (rotates) {
      file = await this.#rotate();
      sealed = await this.#seal(lines, dropped);
    }
    await file.append(sealed.bytes);
    this.#head = sealed.head;
    this.#sequence = sealed.head.sequence;
    this.#found = {};
    this.#unsealed = NOTHING;
    if (rotates) await this.#recordHead();
    else
      this.#anchorTimer ??= setTimeout(
        () => void this.#recordHead(),
        LIMITS.audit_anchor_ms,
      ).unref();
  }

  /** Numbers the lines and adds a seal. */
  async #seal(lines: PendingLines, dropped: number): Promise<Sealed> {
    const buffer = this.#buffer;
    buffer.reset();
    const unsealed = this.#unsealed;
    if (unsealed.length > 0 && unsealed.at(-1) !== NEWLINE) buffer.push('\n');
    let sequence = this.#sequence;
    for (const line of this.#logEvents(dropped))
      buffer.push(`${line},"sequence":${(sequence += 1)}}\n`);
    sequence = lines.writeTo(buffer, sequence);
    const count = sequence - this.#sequence;
    sequence += 1;
    const { hash: previous } = this.#head;
    buffer.push(sealStart({ time: this.#lastTime, lines: count, previous, sequence }));
    const { bytes } = buffer;
    const hashed = unsealed.length === 0 ? bytes : Buffer.concat([unsealed, bytes]);
    const hash = await sha256(hashed);
    buffer.push(sealEnd(hash));
    return { bytes: buffer.bytes, head: { sequence, hash } };
  }

  /**
   * Opens the file and finds the end of the chain.
   * @param kept the anchor's newest seal; defaults to the last seal written
   */
  async #openFile(kept?: ChainHead): Promise<AuditFile> {
    const file = await AuditFile.open(this.#directory);
    const known = kept ?? this.#head;
    const { head, sequence, unsealed, unsealedLines: lines, isTorn } = file.tail;
    const isPresent = known.sequence === 0 || (await hasSeal(this.#directory, known));
    const lost = this.#found.lost ?? (isPresent ? undefined : known.sequence);
    const resumed = unsealed.length > 0 ? { unsealed: lines, torn: isTorn } : undefined;
    this.#found = { lost, resumed };
    this.#unsealed = unsealed;
    this.#head = head;
    this.#sequence = sequence;
    if (file.bytes === 0) this.#continue((await lastSealOfPreviousFile(this.#directory)) ?? known);
    this.#file = file;
    return file;
  }

  #continue(head: ChainHead): void {
    this.#head = head;
    this.#sequence = head.sequence;
    if (head.sequence > 0) this.#found = { ...this.#found, continued: head };
  }

  /** Also called after a failed write; the next write reopens the file. */
  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close();
  }

  async #rotate(): Promise<AuditFile> {
    const head = this.#head;
    await this.#closeFile();
    rotateFiles(listAuditPaths(this.#directory, this.#filesMax));
    this.#file = await AuditFile.open(this.#directory);
    this.#continue(head);
    return this.#file;
  }

  /**
   * Saves the newest seal in the anchor. A failure only postpones this, because the chain does not
   * depend on the anchor.
   */
  async #recordHead(): Promise<void> {
    clearTimeout(this.#anchorTimer);
    this.#anchorTimer = undefined;
    if (this.#head.sequence > 0) await this.#anchor?.keep(this.#head).catch(() => undefined);
  }

  /** Builds the lines that report events of the log itself. */
  #logEvents(dropped: number): string[] {
    const { continued, resumed, lost } = this.#found;
    const lines: string[] = [];
    if (continued) lines.push(this.#logEvent(CONTINUED_START, { previous: continued.hash }));
    if (resumed) lines.push(this.#logEvent(RESUMED_START, resumed));
    if (lost !== undefined) lines.push(this.#logEvent(BROKEN_START, { lost }));
    if (dropped > 0) lines.push(this.#logEvent(DROPPED_START, { lines: dropped }));
    return lines;
  }

  #logEvent(start: string, fields: object): string {
    const rest = JSON.stringify({ time: this.#lastTime, ...fields });
    return start + rest.slice(1, -1);
  }
}

/**
 * Hashes large inputs in the thread pool, because on many machines hashing is the slowest part of a
 * write.
 */
async function sha256(data: Uint8Array): Promise<string> {
  if (data.length < SYNC_HASH_MAX_BYTES) return createHash('sha256').update(data).digest('hex');
  const digest = await webcrypto.subtle.digest('SHA-256', data as Uint8Array<ArrayBuffer>);
  return Buffer.from(digest).toString('hex');
}

/** Formats a record. One that is too long is reduced to its time and event. */
function toLine(record: AuditRecord): string {
  const line = JSON.stringify(record);
  if (fitsLine(line)) return line.slice(0, -1);
  const { time, event } = record;
  const bytes = Buffer.byteLength(line);
  return JSON.stringify({ time, event, truncated: true, bytes }).slice(0, -1);
}

/**
 * Whether a line is within the maximum length. Most lines are short enough to skip counting their
 * bytes.
 */
export function fitsLine(line: string): boolean {
  const max = LIMITS.audit_line_max_bytes;
  return line.length * 3 <= max || Buffer.byteLength(line) <= max;
}
