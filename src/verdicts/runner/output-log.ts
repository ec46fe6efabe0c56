import { stripVTControlCharacters } from 'node:util';
import { LIMITS } from '../../core/limits.js';

/** A stack trace of Java or Node.js with more than three frames. The group has the first two. */
const LONG_TRACE = /^((?:[\t ]+at .*\r?\n){2})(?:[\t ]+at .*\r?\n){2,}/gm;
const MOMENT = '--- the failure was injected here ---';
const GAP = '…';
/** how many lines are shown before the failure, and of the end */
const CONTEXT_LINES = 3;
const LINE_MAX_CHARS = 300;

function splitLines(output: string): string[] {
  const plain = stripVTControlCharacters(output);
  const shortened = `${plain}\n`.replace(LONG_TRACE, '$1\t...\n').replaceAll('\t', '  ').trimEnd();
  return shortened === '' ? [] : shortened.split(/\r?\n/);
}

export const listLastLines = (output: string): string[] =>
  splitLines(output).slice(-LIMITS.drill_shown_lines);

/** The newest output of a command, with the time at which each part arrived. */
export class OutputLog {
  readonly #parts: { readonly atMs: number; readonly bytes: Buffer }[] = [];
  #size = 0;

  add(bytes: Buffer, atMs = Date.now()): void {
    this.#parts.push({ atMs, bytes });
    this.#size += bytes.length;
    if (this.#size <= 2 * LIMITS.drill_log_max_bytes) return;
    // in one step, because removing the first of many parts is slow
    const kept = this.#parts.findIndex(
      (part) => (this.#size -= part.bytes.length) <= LIMITS.drill_log_max_bytes,
    );
    this.#parts.splice(0, kept + 1);
  }

  get whole(): Buffer {
    return Buffer.concat(this.#parts.map(({ bytes }) => bytes));
  }

  get end(): string {
    return this.whole.subarray(-LIMITS.drill_output_max_bytes).toString();
  }

  /**
   * Selects the lines around a moment, and the last ones.
   * @param error the name of the error, whose first mention is preferred to the lines before it
   * @returns also whether they are the whole output
   */
  select(atMs: number, error: string | undefined): { excerpt: string; isWhole: boolean } {
    const [earlier = [], later = []] = [true, false].map((isEarlier) => {
      const parts = this.#parts.filter((part) => part.atMs < atMs === isEarlier);
      return splitLines(Buffer.concat(parts.map(({ bytes }) => bytes)).toString());
    });
    const shown = LIMITS.drill_shown_lines;
    // a program that buffers its output prints even the earlier lines late
    const mention = error === undefined ? -1 : later.findIndex((line) => line.includes(error));
    const from = mention < shown ? 0 : mention - CONTEXT_LINES;
    const rest = later.slice(from + shown);
    const keepEnd = (lines: string[]): string[] =>
      lines.length > CONTEXT_LINES ? [GAP, ...lines.slice(-CONTEXT_LINES)] : lines;
    const lines = [
      ...keepEnd(earlier),
      MOMENT,
      ...(from > 0 ? [GAP] : []),
      ...later.slice(from, from + shown),
      ...keepEnd(rest),
    ].map((line) => (line.length > LINE_MAX_CHARS ? line.slice(0, LINE_MAX_CHARS) + GAP : line));
    const isWhole = !lines.some((line) => line.endsWith(GAP) || line === '  ...');
    return { excerpt: lines.join('\n'), isWhole };
  }
}
