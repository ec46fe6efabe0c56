// The file of `--reports` (docs/reference/formats.md). Lines are appended, so a new permission
// costs little.
import { createHash, randomUUID } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  closeSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { tryOr } from '../../core/fallback.js';
import { replaceAtomically } from '../../core/files/atomic-file.js';
import { LIMITS } from '../../core/limits.js';
import { readInputFile } from '../../core/text/input-file.js';
import { line } from '../../core/text/printable-text.js';
import type { OwnRecord, RunRecord } from '../../protocol/keyspan/record.js';

export const RECORD_SUFFIX = '.keyspan-record';
const VERSION = 1;
/** How much the file may grow, beyond doubling, before it is written again. */
const GROWTH_BYTES = 1 << 20;

const checksum = (json: string): string =>
  createHash('sha256').update(json).digest('hex').slice(0, 16);

/** In real time. The files of 0.15.0 and earlier have no times, and get 0 for both. */
interface RecordTimes {
  readonly beganAtMs: number;
  /** when `record` last changed */
  readonly changedAtMs: number;
}

export type SavedRecord = OwnRecord & RecordTimes;

function formatLine(entry: Partial<SavedRecord>): string {
  const json = JSON.stringify({ version: VERSION, ...entry });
  return `${checksum(json)} ${json}\n`;
}

/**
 * The reader is often another user, outside the container, so the umask must not apply. Some
 * mounted folders have no modes.
 */
const shareWithEveryone = (path: string, mode: number): void =>
  tryOr(() => chmodSync(path, mode), undefined);

function createReadableFolder(folder: string): void {
  const first = mkdirSync(folder, { recursive: true });
  if (first === undefined) return;
  for (let at = folder; at.length >= first.length; at = dirname(at)) shareWithEveryone(at, 0o755);
}

interface RecordSource {
  readonly read: () => OwnRecord;
  readonly announce: (text: string) => void;
  /** stops the daemon */
  readonly stop: (reason: KeyspanError) => void;
}

export class RecordFile {
  readonly #folder: string;
  readonly #path: string;
  readonly #source: RecordSource;
  /** stays open, so that a change of the file's permissions does not matter */
  #fd = -1;
  #lastRecord = '';
  #beganAtMs = 0;
  #changedAtMs = 0;
  #roomBytes = 0;
  /** set while the file is empty after an error */
  #retryAt: Deadline | undefined;

  constructor(folder: string, source: RecordSource) {
    this.#folder = folder;
    this.#path = join(folder, `${randomUUID()}${RECORD_SUFFIX}`);
    this.#source = source;
  }

  /** @throws KeyspanError KeyspanConfig */
  begin(): void {
    this.#beganAtMs = Date.now();
    try {
      this.#replace();
    } catch (cause) {
      throw new KeyspanError('KeyspanConfig', this.#explain(cause), { cause });
    }
  }

  update(record: RunRecord): void {
    const isChanged = this.#noteChange(record);
    if (isChanged || this.#retryAt !== undefined)
      this.#append(formatLine({ record, changedAtMs: this.#changedAtMs }));
  }

  /** The last update, which does not wait for the time to try again. */
  finish(record: RunRecord): void {
    if (this.#retryAt !== undefined) this.#retryAt = deadlineIn(0);
    this.update(record);
  }

  addPermissions(permissions: OwnRecord['permissions']): void {
    this.#append(formatLine({ permissions }));
  }

  /** @returns whether the record differs from the last one */
  #noteChange(record: RunRecord): boolean {
    const json = JSON.stringify(record);
    if (json === this.#lastRecord) return false;
    this.#lastRecord = json;
    this.#changedAtMs = Date.now();
    return true;
  }

  #append(text: string): void {
    const retryAt = this.#retryAt;
    // writing the whole record for each request would slow every one of them
    if (retryAt !== undefined && !hasPassed(retryAt)) return;
    this.#roomBytes -= Buffer.byteLength(text);
    try {
      // someone may have emptied the folder, and the other lines would then be missing
      const isThere = fstatSync(this.#fd).nlink > 0;
      if (isThere && this.#roomBytes > 0 && retryAt === undefined) appendFileSync(this.#fd, text);
      else this.#replace();
    } catch (cause) {
      if (retryAt === undefined) this.#source.announce(`Warning: ${this.#explain(cause)}`);
      // the first retry has the room that the emptied file has freed
      this.#retryAt = deadlineIn(retryAt === undefined ? 0 : LIMITS.record_retry_ms);
      this.#invalidate(cause);
    }
  }

  /** An outdated record might pass, whereas an empty file is an error. */
  #invalidate(cause: unknown): void {
    try {
      ftruncateSync(this.#fd);
    } catch {
      this.#source.stop(new KeyspanError('KeyspanConfig', this.#explain(cause)));
    }
  }

  #replace(): void {
    const content = this.#source.read();
    this.#noteChange(content.record);
    const times = { beganAtMs: this.#beganAtMs, changedAtMs: this.#changedAtMs };
    const text = formatLine({ ...content, ...times });
    createReadableFolder(this.#folder);
    replaceAtomically(this.#path, text, { mode: 0o644, ignoresUmask: true });
    const fd = openSync(this.#path, 'a');
    if (this.#fd >= 0) closeSync(this.#fd);
    this.#fd = fd;
    this.#roomBytes = Buffer.byteLength(text) + GROWTH_BYTES;
    this.#retryAt = undefined;
  }

  #explain(cause: unknown): string {
    const { code = 'unknown' } = cause as NodeJS.ErrnoException;
    return line`The folder for reports, ${this.#folder}, cannot be written (${code}).`;
  }
}

/** @throws KeyspanError KeyspanFileFormat; FileError */
export function readRecordFile(path: string): SavedRecord {
  const refuse = (why: string): never => {
    throw new KeyspanError('KeyspanFileFormat', line`${path} ${why}.`);
  };
  const read = (): string => readInputFile(path, LIMITS.record_file_max_bytes, String);
  const first = read();
  // its daemon may be in the middle of a line
  const lines = (first.endsWith('\n') ? first : read()).split(/\r?\n/);
  if (lines.at(-1) !== '') refuse('is cut short');
  const entries = lines.slice(0, -1).map((text) => {
    const json = text.slice(text.indexOf(' ') + 1);
    if (text !== `${checksum(json)} ${json}`) refuse('is damaged');
    const entry = JSON.parse(json) as Partial<SavedRecord> & { readonly version: unknown };
    return entry.version === VERSION ? entry : refuse('was written by a newer version of Keyspan');
  });
  const { record, changedAtMs = 0 } = entries.findLast((entry) => entry.record) ?? {};
  if (!record || !entries[0]?.record || !entries[0].permissions)
    return refuse('is incomplete. Its disk may have been full');
  const permissions = joinPermissions(entries.flatMap((one) => one.permissions ?? []));
  // a kind that only the files of 0.16 and earlier have
  const gaps = record.gaps.filter(({ kind }) => (kind as string) !== 'early-fields');
  const { beganAtMs = 0 } = entries[0];
  return { record: { ...record, gaps }, permissions, beganAtMs, changedAtMs };
}

export const joinPermissions = (
  all: readonly OwnRecord['permissions'][],
): OwnRecord['permissions'] => ({
  uses: all.flatMap(({ uses }) => uses),
  isTruncated: all.some(({ isTruncated }) => isTruncated),
  hasUploads: all.some(({ hasUploads }) => hasUploads),
});
