import { constants } from 'node:os';
import { note } from './output.js';

/** Until it is disposed, Ctrl-C prints what is left behind, and then ends the process. */
export function explainInterrupt(message: string): Disposable {
  const leave = (): void => {
    note(`\nInterrupted. ${message}`);
    process.kill(process.pid, 'SIGINT');
  };
  process.once('SIGINT', leave);
  return { [Symbol.dispose]: () => void process.off('SIGINT', leave) };
}

const FATAL_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/** Until it is disposed, a signal ends the process with `exit`, whose listeners then clean up. */
export function exitOnSignals(): Disposable {
  const leave = (signal: NodeJS.Signals): void => process.exit(128 + constants.signals[signal]);
  for (const signal of FATAL_SIGNALS) process.on(signal, leave);
  return {
    [Symbol.dispose]() {
      for (const signal of FATAL_SIGNALS) process.off(signal, leave);
    },
  };
}

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/**
 * Holds back SIGINT and SIGTERM so that a command can clean up, and ends the process with that
 * signal when it is disposed. A second signal ends the process at once.
 */
export class DeferredInterrupt implements Disposable {
  /** says what is left behind if a second signal cuts the cleanup short */
  leftover: string | undefined;
  #signal: NodeJS.Signals | undefined;

  constructor() {
    for (const signal of SIGNALS) process.on(signal, this.#receive);
  }

  get isPending(): boolean {
    return this.#signal !== undefined;
  }

  readonly #receive = (signal: NodeJS.Signals): void => {
    if (this.isPending) {
      if (this.leftover !== undefined) note(this.leftover);
      return this[Symbol.dispose]();
    }
    this.#signal = signal;
    note('\nInterrupted. Cleaning up; press Ctrl-C to stop at once.');
  };

  [Symbol.dispose](): void {
    for (const signal of SIGNALS) process.off(signal, this.#receive);
    if (this.#signal) process.kill(process.pid, this.#signal);
  }
}
