import {
  closeSync,
  existsSync,
  fstatSync,
  ftruncateSync,
  openSync,
  readFileSync,
  readSync,
  writeSync,
} from 'node:fs';
import { LIMITS } from '../../core/limits.js';
import { auditFile, listHsmAuditPaths } from '../../core/logs/log-paths.js';
import { rotateFiles } from '../../core/logs/log-rotation.js';
import { requireHomeInPlace, requireHomeNotLost } from '../../core/files/home-guard.js';
import { HSM_AUDIT_VERSION, readAuditLine, type HsmAuditEntry } from '../../protocol/hsm/audit.js';
import type { HsmLog } from './deferred-log.js';

/** An entry without the fields that the log adds. */
export type AuditEvent = Omit<HsmAuditEntry, 'version' | 'usecs' | 'sequence' | 'reboot'>;

export interface HsmAuditLogOptions {
  readonly path: string;
  readonly log: HsmLog;
  /** milliseconds since 1970 */
  readonly now: () => number;
  readonly fileMaxBytes?: number;
  /** the number of files, including the current one */
  readonly filesMax?: number;
  readonly waitingMax?: number;
}

interface Waiting {
  readonly usecs: number;
  readonly event: AuditEvent;
}

type Counters = Pick<HsmAuditEntry, 'sequence' | 'reboot'>;

const NEWLINE = 0x0a;
/** enough for more than a hundred entries */
const TAIL_BYTES = 65_536;

/**
 * This HSM's audit log. An entry is in the file by the time `write` returns, before the command is
 * answered, so no entry is lost if the process is killed.
 *
 * Entries are numbered consecutively as they are written. An incomplete line, left by a killed
 * process or a full disk, is truncated, because its command was never answered. While writing
 * fails, commands continue and entries are queued. Entries beyond the queue limit are lost and
 * leave a matching gap in the numbering.
 */
export class HsmAuditLog {
  readonly #path: string;
  readonly #log: HsmLog;
  readonly #now: () => number;
  readonly #fileMaxBytes: number;
  readonly #filesMax: number;
  readonly #waitingMax: number;
  readonly #waiting: Waiting[] = [];
  /** the number of lost entries, which are all newer than the queued ones */
  #lost = 0;
  #failing = false;
  /** the end marker was written, so no entries may follow */
  #isEnded = false;
  #file: number | undefined;
  /** the size of the current file, without incomplete lines */
  #fileBytes = 0;
  /** the next entry's counters; undefined until the file is read */
  #next: Counters | undefined;

  constructor(options: HsmAuditLogOptions) {
    this.#path = options.path;
    this.#log = options.log;
    this.#now = options.now;
    this.#fileMaxBytes = options.fileMaxBytes ?? LIMITS.hsm_audit_file_max_bytes;
    this.#filesMax = options.filesMax ?? LIMITS.hsm_audit_files_max;
    this.#waitingMax = options.waitingMax ?? LIMITS.hsm_audit_waiting_max;
  }

  /** Never throws. If writing fails, the entries are queued and the failure is logged once. */
  write(events: readonly AuditEvent[]): void {
    const usecs = this.#now() * 1_000;
    for (const event of events) {
      if (this.#isEnded) return;
      this.#enqueue({ usecs, event });
      this.#isEnded = event.opcode === 'END_MARKER_OPCODE';
    }
  }

  /** Writes the waiting entries, if possible. */
  close(): void {
    this.#drain();
    this.#closeFile();
  }

  #enqueue(entry: Waiting): void {
    if (this.#waiting.length > 0) this.#drain();
    const kept = this.#waiting.length;
    // once an entry is lost, later ones cannot be queued, because the numbering must stay in order
    if (kept >= this.#waitingMax || (this.#lost > 0 && kept > 0)) {
      this.#lost += 1;
      return;
    }
    this.#waiting.push(entry);
    this.#drain();
  }

  #drain(): void {
    try {
      for (let first = this.#waiting[0]; first; first = this.#waiting[0]) {
        this.#append(first);
        this.#waiting.shift();
      }
    } catch (error) {
      this.#closeFile();
      if (!this.#failing) {
        this.#log.error({ err: error, path: this.#path }, 'audit entries cannot be written');
      }
      this.#failing = true;
      return;
    }
    if (this.#failing) this.#recovered();
  }

  #recovered(): void {
    const lost = this.#lost;
    this.#log.warn({ lost, path: this.#path }, 'audit entries can be written again');
    if (this.#next) this.#next = { ...this.#next, sequence: this.#next.sequence + lost };
    this.#lost = 0;
    this.#failing = false;
  }

  #append({ usecs, event }: Waiting): void {
    requireHomeNotLost();
    let file = this.#file ?? this.#open();
    const next = this.#next as Counters;
    const entry: HsmAuditEntry = { version: HSM_AUDIT_VERSION, usecs, ...next, ...event };
    const line = Buffer.from(`${JSON.stringify(entry)}\n`, 'utf8');
    if (this.#fileBytes > 0 && this.#fileBytes + line.length > this.#fileMaxBytes) {
      file = this.#rotate();
    }
    for (let at = 0; at < line.length;) {
      const written = writeSync(file, line, at);
      if (written === 0) throw new Error('nothing was written');
      at += written;
    }
    this.#fileBytes += line.length;
    this.#next = { ...next, sequence: next.sequence + 1 };
  }

  /** Opens the file, truncates an incomplete last line, and reads the counters. */
  #open(): number {
    requireHomeInPlace();
    const file = openSync(this.#path, 'a+', 0o600);
    this.#file = file;
    this.#fileBytes = endLastLine(file);
    this.#next ??= countersAfter(lastCounters(this.#path, file, this.#fileBytes));
    return file;
  }

  #closeFile(): void {
    const file = this.#file;
    this.#file = undefined;
    try {
      if (file !== undefined) closeSync(file);
    } catch {
      // the next write reports it
    }
  }

  /** Renames the files and overwrites the oldest. */
  #rotate(): number {
    requireHomeInPlace();
    this.#closeFile();
    rotateFiles(listHsmAuditPaths(this.#path, this.#filesMax));
    return this.#open();
  }
}

function readTail(file: number, size: number, bytes: number): Buffer {
  const tail = Buffer.alloc(Math.min(size, bytes));
  const read = readSync(file, tail, 0, tail.length, size - tail.length);
  return tail.subarray(0, read);
}

/**
 * Truncates an incomplete last line.
 * @returns the file's new size
 */
function endLastLine(file: number): number {
  const { size } = fstatSync(file);
  const tail = readTail(file, size, TAIL_BYTES);
  const kept = tail.lastIndexOf(NEWLINE) + 1;
  if (kept === tail.length) return size;
  // no entry is this long, so something else wrote this data; keep it
  if (kept === 0 && tail.length < size) return size + writeSync(file, '\n');
  ftruncateSync(file, size - tail.length + kept);
  return size - tail.length + kept;
}

/** The counters of the last entry, in this file or the previous one. */
function lastCounters(path: string, file: number, size: number): Counters | undefined {
  const found =
    lastIn(readTail(file, size, TAIL_BYTES)) ??
    (size > TAIL_BYTES ? lastIn(readTail(file, size, size)) : undefined);
  const before = auditFile(path, 1);
  if (found || !existsSync(before)) return found;
  return lastIn(readFileSync(before));
}

/** The counters of the first entry after a start. */
const countersAfter = (last: Counters | undefined): Counters =>
  last ? { sequence: last.sequence + 1, reboot: last.reboot + 1 } : { sequence: 0, reboot: 0 };

/**
 * Returns the counters of the last line. Damaged lines after the last readable one still advance
 * the sequence number.
 */
function lastIn(bytes: Buffer): Counters | undefined {
  const lines = bytes.toString('utf8').split('\n').slice(0, -1).reverse();
  for (const [damaged, line] of lines.entries()) {
    const entry = readAuditLine(line);
    if (entry) return { sequence: entry.sequence + damaged, reboot: entry.reboot };
  }
  return undefined;
}
