import { pause } from '../deadline.js';
import { LogFiles, type LogPosition } from './log-files.js';

/** longer than the moment in which a rotation by copying has a file under none of its names */
const ROTATION_MS = 50;

/** Reads each line of a log once, across rotations. */
export class LogFollower {
  readonly #paths: readonly string[];
  #position: LogPosition | undefined;
  /** what followed the last complete line at the last read */
  unfinished = '';

  /**
   * @param paths newest first
   * @param from by default the start of the oldest file
   */
  constructor(paths: readonly string[], from?: LogPosition) {
    this.#paths = paths;
    this.#position = from;
  }

  /** The complete lines that were added since the last call. */
  async *read(): AsyncGenerator<string> {
    await using log = await this.#open();
    const from = this.#position === undefined ? 0 : log.toOffset(this.#position);
    for await (const { lines, next } of log.read(from, 'forward')) {
      const texts = lines.map(({ bytes }) => bytes.toString());
      if (await log.wasEmptied()) return yield* this.read();
      this.#position = log.toPosition(next);
      yield* texts;
    }
    this.unfinished = log.unfinished;
  }

  async #open(): Promise<LogFiles> {
    const log = await LogFiles.open(this.#paths);
    if (this.#position === undefined || log.has(this.#position)) return log;
    await log[Symbol.asyncDispose]();
    await pause(ROTATION_MS);
    return await LogFiles.open(this.#paths);
  }
}
