import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { pause } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Home } from '../../core/home-paths.js';
import { findHome } from '../../home/find-home.js';
import { LogFollower } from '../../core/logs/log-follower.js';
import { archivePaths } from '../../core/logs/log-paths.js';
import { printable } from '../../core/text/printable-text.js';
import { matchHsm } from '../../installation/cluster-selection.js';
import { findAnyStatus } from '../../installation/operator-client.js';
import type { Command } from '../command.js';
import type { SharedOptions } from '../../terminal/global-options.js';
import { integer } from '../../terminal/option-values.js';
import { EXIT, note, print } from '../../terminal/output.js';

const POLL_MS = 200;
const ONE_MACHINE =
  "These are the logs of this machine's daemon and HSMs. Changes are logged on the leader.";

export interface LogsOptions extends SharedOptions {
  readonly follow?: boolean;
  readonly lines?: number;
  readonly hsm?: string;
  readonly request?: string;
}

export function define(program: Command): void {
  program
    .add('logs', 'print the logs of the daemon and all HSMs, merged by time')
    .option('-f, --follow', 'wait for new lines')
    .option(
      '-n, --lines <n>',
      'print only the last n lines of the logs so far',
      integer(0, LIMITS.logs_tail_max_lines),
    )
    .option('--hsm <hsm>', 'print only the lines about the HSM with this id or in this zone')
    .option('--request <id>', 'only lines about this request, from all processes')
    .handle(logs);
}

/** Prints the logs of the daemon and all HSMs, merged by time. */
async function logs(options: LogsOptions): Promise<number> {
  const home = findHome(options.home);
  if (existsSync(home.machine)) note(ONE_MACHINE);
  const filter = { ...options, ...(await findHsm(options)) };
  const files = new HomeLogs(home);
  const readNew = async function* (): AsyncGenerator<string> {
    files.open();
    for await (const line of merge(files.read(options.follow ?? false))) {
      if (isWanted(line, filter)) yield line.text;
    }
  };
  let lines = options.lines === undefined ? readNew() : keepLast(readNew(), options.lines);
  for (; ; lines = readNew()) {
    for await (const text of lines) print(options.json ? text : formatLine(text));
    if (!options.follow) return EXIT.ok;
    await pause(POLL_MS);
  }
}

async function* keepLast(lines: AsyncIterable<string>, count: number): AsyncGenerator<string> {
  const last: string[] = [];
  const trim = (): unknown => last.splice(0, last.length - count);
  for await (const line of lines) if (last.push(line) > 2 * count) trim();
  trim();
  yield* last;
}

/** An id needs no daemon, and may be that of a deleted HSM. */
async function findHsm(options: LogsOptions): Promise<{ hsm: string } | undefined> {
  const { hsm: zone } = options;
  if (zone === undefined || !/^(?:[a-z-]+-\d)?[a-z]$/.test(zone)) return undefined;
  const status = await findAnyStatus(findHome(options.home));
  const hsm = status ? matchHsm(status, zone) : zone;
  if (hsm !== zone) return { hsm };
  throw new KeyspanError('KeyspanUsage', `No HSM is running in zone ${zone}. Give an HSM's id.`);
}

interface Line {
  readonly text: string;
  /** ISO 8601; a line without a timestamp inherits the previous line's */
  readonly time: string;
  /** the name of the log file */
  readonly file: string;
}

function isWanted({ text, file }: Line, { hsm, request }: LogsOptions): boolean {
  if (request !== undefined && !text.includes(request)) return false;
  return hsm === undefined || file === `${hsm}.log` || text.includes(hsm);
}

/** Reads the log files of a home incrementally. */
class HomeLogs {
  readonly #home: Home;
  readonly #open = new Map<string, LogFile>();

  constructor(home: Home) {
    this.#home = home;
  }

  /**
   * Opens new log files.
   * @throws KeyspanError KeyspanNotRunning when there are no logs
   */
  open(): void {
    const { logs: folder } = this.#home;
    try {
      for (const name of readdirSync(folder).filter((one) => one.endsWith('.log'))) {
        if (this.#open.has(name)) continue;
        this.#open.set(name, new LogFile(folder, name));
      }
    } catch (cause) {
      throw new KeyspanError('KeyspanNotRunning', `there are no logs in ${folder}`, { cause });
    }
    if (this.#open.size > 0) return;
    throw new KeyspanError('KeyspanNotRunning', `there are no logs in ${folder}`);
  }

  /** The new lines of each file. */
  read(more: boolean): AsyncGenerator<Line>[] {
    return [...this.#open.values()].map((file) => file.lines({ more }));
  }
}

class LogFile {
  readonly #follower: LogFollower;
  readonly #name: string;
  #time = '';

  constructor(folder: string, name: string) {
    const path = join(folder, name);
    this.#follower = new LogFollower([path, ...archivePaths(path)]);
    this.#name = name;
  }

  /** @param options.more whether an incomplete last line may still be completed */
  async *lines(options: { more: boolean }): AsyncGenerator<Line> {
    for await (const text of this.#follower.read()) yield this.#line(text);
    const { unfinished } = this.#follower;
    if (unfinished !== '' && !options.more) yield this.#line(unfinished);
  }

  #line(text: string): Line {
    this.#time = /"time":"([^"]+)"/.exec(text)?.[1] ?? this.#time;
    return { text, time: this.#time, file: this.#name };
  }
}

/** Merges sorted sources by time. */
async function* merge(sources: readonly AsyncGenerator<Line>[]): AsyncGenerator<Line> {
  const heads: { line: Line; source: AsyncGenerator<Line> }[] = [];
  for (const source of sources) {
    const first = await source.next();
    if (!first.done) heads.push({ line: first.value, source });
  }
  for (;;) {
    // for equal times, the first source wins
    const head = heads.reduce<(typeof heads)[0] | undefined>(
      (least, one) => (least && least.line.time <= one.line.time ? least : one),
      undefined,
    );
    if (!head) return;
    yield head.line;
    const next = await head.source.next();
    if (next.done) heads.splice(heads.indexOf(head), 1);
    else head.line = next.value;
  }
}

const LEVELS: Readonly<Record<number, string>> = {
  10: 'trace',
  20: 'debug',
  30: 'info',
  40: 'warn',
  50: 'error',
  60: 'fatal',
};

/** Formats a line of the structured log; other lines are unchanged. */
export function formatLine(line: string): string {
  let record: unknown;
  try {
    record = JSON.parse(line);
  } catch {
    return line;
  }
  if (typeof record !== 'object' || record === null) return line;
  const { time, level, msg, name, pid: _, ...rest } = record as Record<string, unknown>;
  const details = Object.entries(rest).map(([key, value]) => `${key}=${JSON.stringify(value)}`);
  const word = LEVELS[Number(level)] ?? '';
  const parts = [time, word.padEnd(5), name, msg].map((part) =>
    typeof part === 'string' ? part : '',
  );
  return [...parts, ...details]
    .filter((part) => part !== '')
    .map(printable)
    .join(' ');
}
