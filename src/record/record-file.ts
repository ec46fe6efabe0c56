// The file of `--reports` (docs/reference/formats.md). Lines are appended, so a new permission
// costs little.
import { createHash, randomUUID } from 'node:crypto';
import {
  appendFileSync,
  closeSync,
  fstatSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { readInputBytes } from '../core/text/input-file.js';
import { line } from '../core/text/printable-text.js';
import type { OwnRecord, RunRecord } from '../protocol/keyspan/record.js';

export const RECORD_SUFFIX = '.keyspan-record';
const VERSION = 1;
/** How much the file may grow, beyond doubling, before it is written anew. */
const GROWTH_BYTES = 1 << 20;

const checksum = (json: string): string =>
  createHash('sha256').update(json).digest('hex').slice(0, 16);

function formatLine(entry: Partial<OwnRecord>): string {
  const json = JSON.stringify({ version: VERSION, ...entry });
  return `${checksum(json)} ${json}\n`;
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
  #roomBytes = 0;
  #hasFailed = false;

  constructor(folder: string, source: RecordSource) {
    this.#folder = folder;
    this.#path = join(folder, `${randomUUID()}${RECORD_SUFFIX}`);
    this.#source = source;
  }

  /** @throws KeyspanError KeyspanConfig */
  begin(): void {
    try {
      this.#replace();
    } catch (cause) {
      throw new KeyspanError('KeyspanConfig', this.#explain(cause), { cause });
    }
  }

  update(record: RunRecord): void {
    const text = formatLine({ record });
    if (text !== this.#lastRecord || this.#hasFailed) this.#append(text);
    this.#lastRecord = text;
  }

  addPermissions(permissions: OwnRecord['permissions']): void {
    this.#append(formatLine({ permissions }));
  }

  #append(text: string): void {
    this.#roomBytes -= text.length;
    try {
      // someone may have emptied the folder, and the other lines would then be missing
      const isThere = fstatSync(this.#fd).nlink > 0;
      if (isThere && this.#roomBytes > 0 && !this.#hasFailed) appendFileSync(this.#fd, text);
      else this.#replace();
    } catch (cause) {
      if (!this.#hasFailed) this.#source.announce(`Warning: ${this.#explain(cause)}`);
      this.#hasFailed = true;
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
    const text = formatLine(this.#source.read());
    mkdirSync(this.#folder, { recursive: true });
    // its reader is often another user, outside the container
    writeFileSync(`${this.#path}.new`, text, { mode: 0o644 });
    renameSync(`${this.#path}.new`, this.#path);
    const fd = openSync(this.#path, 'a');
    if (this.#fd >= 0) closeSync(this.#fd);
    this.#fd = fd;
    this.#roomBytes = text.length + GROWTH_BYTES;
    this.#hasFailed = false;
  }

  #explain(cause: unknown): string {
    const { code = 'unknown' } = cause as NodeJS.ErrnoException;
    return line`The folder for reports, ${this.#folder}, cannot be written (${code}).`;
  }
}

/** @throws KeyspanError KeyspanFileFormat; FileError */
export function readRecordFile(path: string): OwnRecord {
  const refuse = (why: string): never => {
    throw new KeyspanError('KeyspanFileFormat', line`${path} ${why}.`);
  };
  const read = (): string => readInputBytes(path, LIMITS.record_file_max_bytes).toString();
  const first = read();
  // its daemon may be in the middle of a line
  const lines = (first.endsWith('\n') ? first : read()).split(/\r?\n/);
  if (lines.at(-1) !== '') refuse('is cut short');
  const entries = lines.slice(0, -1).map((text) => {
    const json = text.slice(text.indexOf(' ') + 1);
    if (text !== `${checksum(json)} ${json}`) refuse('is damaged');
    const entry = JSON.parse(json) as Partial<OwnRecord> & { readonly version: unknown };
    return entry.version === VERSION ? entry : refuse('was written by a newer version of Keyspan');
  });
  const record = entries.findLast((entry) => entry.record)?.record;
  if (!record || !entries[0]?.record || !entries[0].permissions)
    return refuse('is incomplete. Its disk may have been full');
  return { record, permissions: joinPermissions(entries.flatMap((one) => one.permissions ?? [])) };
}

export const joinPermissions = (
  all: readonly OwnRecord['permissions'][],
): OwnRecord['permissions'] => ({
  uses: all.flatMap(({ uses }) => uses),
  isTruncated: all.some(({ isTruncated }) => isTruncated),
  hasUploads: all.some(({ hasUploads }) => hasUploads),
});
