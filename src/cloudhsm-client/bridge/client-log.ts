import { closeSync, constants, openSync, writeSync } from 'node:fs';
import { printable } from '../../core/text/printable-text.js';
import { note } from '../../terminal/output.js';
import { LOG_LEVELS, type LogConfig } from '../config-file.js';

type Level = (typeof LOG_LEVELS)[number];

const DAY_MS = 24 * 60 * 60 * 1000;
/** How much of an ISO 8601 time each rotation puts into the file's name. */
const SUFFIX_CHARS = { never: 0, weekly: 10, daily: 10, hourly: 13 } as const;
/** All users can write to the folder, so a link in it must not be followed. */
const APPEND = constants.O_WRONLY | constants.O_APPEND | constants.O_CREAT | constants.O_NOFOLLOW;

/**
 * The log of a component, as its `logging` section asks. Errors and warnings also go to standard
 * error, because an application that loads the library reports only a return value.
 */
export class ClientLog {
  readonly #name: string;
  readonly #config: LogConfig;

  constructor(name: string, config: LogConfig = {}) {
    this.#name = name;
    this.#config = config;
  }

  /** Whether standard error takes the place of a log file. */
  get usesTerminal(): boolean {
    return this.#config.log_type === 'term';
  }

  write(level: Level, message: string): void {
    const { log_type: type = 'file', log_level: threshold = 'info', log_file: file } = this.#config;
    if (LOG_LEVELS.indexOf(level) > LOG_LEVELS.indexOf(threshold)) return;
    const time = new Date();
    const source = `[${process.pid}] [${this.#name}]`;
    const label = level.toUpperCase().padEnd(5);
    const line = `${time.toISOString()} ${label} ${source} ${printable(message)}`;
    if (type === 'term' || level === 'error' || level === 'warn') note(line);
    if (type === 'file' && file) this.#append(file, time, line);
  }

  #append(file: string, time: Date, line: string): void {
    const { log_interval: interval = 'daily' } = this.#config;
    // a week's file is named after its Sunday
    const start = new Date(
      time.getTime() - (interval === 'weekly' ? time.getUTCDay() * DAY_MS : 0),
    );
    const suffix = start.toISOString().slice(0, SUFFIX_CHARS[interval]).replace('T', '-');
    try {
      const descriptor = openSync(
        suffix === '' ? file : `${file}.${suffix}`,
        APPEND | constants.O_NONBLOCK,
      );
      try {
        writeSync(descriptor, `${line}\n`);
      } finally {
        closeSync(descriptor);
      }
    } catch {
      // another user may own today's file, and that must not stop the application
    }
  }
}
