import { createHash } from 'node:crypto';
import { open, type FileHandle } from 'node:fs/promises';

/** A place between two lines, as `FILE.OFFSET`. It stays valid when the log rotates. */
export type LogPosition = string;
export const LOG_POSITION = /^[0-9a-f]{12}\.\d{1,12}$/;

export type Direction = 'forward' | 'backward';

/** A line without its newline. Offsets count from the start of the oldest file. */
export interface LogLine {
  /** valid until the next read */
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
}

interface LogFile {
  readonly handle: FileHandle;
  /** a digest of its first line; an inode would not do, because the next rotation reuses it */
  readonly id: string;
  readonly start: number;
  readonly end: number;
}

const NEWLINE = 0x0a;
/** longer than any line that Keyspan writes */
const CHUNK_BYTES = 128 << 10;
const PROBE_BYTES = 4 << 10;

/** The complete lines that a rotating log had when it was opened, as one sequence. */
export class LogFiles implements AsyncDisposable {
  /** by path, newest first */
  readonly #handles = new Map<string, FileHandle>();
  /** oldest first */
  readonly #files: LogFile[] = [];
  readonly #buffer = Buffer.allocUnsafeSlow(CHUNK_BYTES);
  /** what follows the last complete line */
  unfinished = '';

  /**
   * @param paths newest first, so that a concurrent rotation shows a file twice and hides none
   * @throws the file system's error, unless a file is merely missing
   */
  static async open(paths: readonly string[]): Promise<LogFiles> {
    const log = new LogFiles();
    try {
      for (const path of paths) await log.#open(path);
      for (const handle of [...log.#handles.values()].reverse()) await log.#add(handle);
      return log;
    } catch (error) {
      await log[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #open(path: string): Promise<void> {
    try {
      this.#handles.set(path, await open(path));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }

  async #add(handle: FileHandle): Promise<void> {
    const { size } = await handle.stat();
    const from = Math.max(0, size - CHUNK_BYTES);
    const tail = await this.#fill(handle, from, size - from);
    const bytes = from + tail.lastIndexOf(NEWLINE) + 1;
    this.unfinished = tail.toString('utf8', bytes - from);
    const id = await this.#identify(handle);
    if (bytes === 0 || this.#files.some((file) => file.id === id)) return;
    this.#files.push({ handle, id, start: this.size, end: this.size + bytes });
  }

  async #identify(handle: FileHandle): Promise<string> {
    const head = await this.#fill(handle, 0, PROBE_BYTES);
    const first = head.subarray(0, head.indexOf(NEWLINE) + 1 || PROBE_BYTES);
    return createHash('sha256').update(first).digest('hex').slice(0, 12);
  }

  async #fill(handle: FileHandle, position: number, length: number): Promise<Buffer> {
    const { bytesRead } = await handle.read(this.#buffer, 0, length, position);
    return this.#buffer.subarray(0, bytesRead);
  }

  get size(): number {
    return this.#files.at(-1)?.end ?? 0;
  }

  /** whether any of its files exists, even an empty one */
  get exists(): boolean {
    return this.#handles.size > 0;
  }

  /** Whether a rotation by copying has emptied the newest file, so that reads of it are wrong. */
  async wasEmptied(): Promise<boolean> {
    const newest = this.#files.at(-1);
    return newest !== undefined && newest.id !== (await this.#identify(newest.handle));
  }

  /** Every byte of each file, oldest first, for a check that must also see what is not a line. */
  async readWhole(): Promise<{ path: string; bytes: Buffer }[]> {
    const files = new Map<number, { path: string; bytes: Buffer }>();
    for (const [path, handle] of this.#handles) {
      const { ino } = await handle.stat();
      if (!files.has(ino)) files.set(ino, { path, bytes: await handle.readFile() });
    }
    return [...files.values()].reverse();
  }

  has(position: LogPosition): boolean {
    return this.#files.some(({ id }) => position.startsWith(id));
  }

  /** @returns undefined if the log is empty */
  toPosition(offset: number): LogPosition | undefined {
    const file = this.#files.findLast(({ start }) => start <= offset);
    return file && `${file.id}.${offset - file.start}`;
  }

  /** A position in a file that rotation has deleted lies before all that is left. */
  toOffset(position: LogPosition): number {
    const [id, offset] = position.split('.');
    const file = this.#files.find((one) => one.id === id);
    return file ? Math.min(file.start + Number(offset), file.end) : 0;
  }

  /** Yields the lines from an offset on, in batches of limited size. A batch may be empty. */
  async *read(
    from: number,
    direction: Direction,
  ): AsyncGenerator<{ readonly lines: LogLine[]; readonly next: number }> {
    const isForward = direction === 'forward';
    for (let at = from; isForward ? at < this.size : at > 0;) {
      const batch = await (isForward ? this.#readAfter(at, CHUNK_BYTES) : this.#readBefore(at));
      yield batch;
      at = batch.next;
    }
  }

  /** Yields the same lines as text. */
  async *readText(from: number, direction: Direction): AsyncGenerator<string> {
    for await (const { lines } of this.read(from, direction)) {
      yield* lines.map(({ bytes }) => bytes.toString());
    }
  }

  async #readAfter(at: number, bytes: number): Promise<{ lines: LogLine[]; next: number }> {
    const file = this.#files.find(({ end }) => at < end) as LogFile;
    const length = Math.min(bytes, file.end - at);
    const lines = splitLines(await this.#fill(file.handle, at - file.start, length), at);
    return { lines, next: lines.at(-1)?.end ?? at + length };
  }

  async #readBefore(at: number): Promise<{ lines: LogLine[]; next: number }> {
    const file = this.#files.findLast(({ start }) => start < at) as LogFile;
    const from = Math.max(file.start, at - CHUNK_BYTES);
    const all = splitLines(await this.#fill(file.handle, from - file.start, at - from), from);
    // the chunk may begin inside a line, which the next chunk then has in full
    const lines = from === file.start ? all : all.slice(1);
    const next = lines[0]?.start ?? from;
    return { lines: lines.reverse(), next };
  }

  /**
   * Finds by bisection where a log with short lines in the order of time reaches a time.
   * @param readTime returns undefined for a damaged line
   * @returns two offsets: all lines before `low` are earlier, and none from `high` on is
   */
  async narrow(
    time: number,
    readTime: (line: Buffer) => number | undefined,
  ): Promise<{ low: number; high: number }> {
    let [low, high] = [0, this.size];
    while (high - low > PROBE_BYTES) {
      const { lines } = await this.#readAfter(Math.floor((low + high) / 2), PROBE_BYTES);
      const line = lines.find(({ bytes, end }) => end <= high && readTime(bytes) !== undefined);
      if (!line) break;
      if ((readTime(line.bytes) as number) < time) low = line.end;
      else high = line.start;
    }
    return { low, high };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#handles.values()].map((handle) => handle.close()));
  }
}

function splitLines(chunk: Buffer, offset: number): LogLine[] {
  const lines: LogLine[] = [];
  for (let at = 0, end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, at)) {
    lines.push({ bytes: chunk.subarray(at, end), start: offset + at, end: offset + end + 1 });
    at = end + 1;
  }
  return lines;
}
