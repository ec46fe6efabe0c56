import { deadlineIn, hasPassed } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import type { Home } from '../core/home-paths.js';
import { LIMITS } from '../core/limits.js';
import { line } from '../core/text/printable-text.js';
import type { Waiting, Warned } from '../protocol/keyspan/test-actions.js';
import { warnOnce } from '../terminal/warn-once.js';
import { pauseInRealTime, readRealTime } from './real-time.js';
import { endOrphan } from './undo-steps.js';

const POLL_MS = 20;
/** A shorter wait that is over explains no failure. */
const NOTABLE_MS = 200;
const SEPARATE = 'With --separate, each process gets an installation of its own.';

/** How a test runner takes part in a wait. */
export interface Waiter {
  /** aborted when it is gone */
  readonly gone?: AbortSignal;
  /** takes the warnings that would otherwise be printed at once */
  readonly warn?: (warning: string) => void;
  /** tells the runner's users how to avoid the wait */
  readonly wayOut?: string;
  /** gets a description of the wait for as long as it lasts, and may throw to end it */
  readonly onWait?: (description: string) => void;
}

/** One wait for the tests of other workers. It cleans up after those that have died. */
export class Turn {
  readonly #home: Home;
  readonly #waiter: Waiter;
  /** how long it has waited for each test, in milliseconds */
  readonly #waits = new Map<string, number>();
  #isWaiting = false;

  constructor(home: Home, waiter: Waiter) {
    this.#home = home;
    this.#waiter = waiter;
  }

  /** Asks the daemon again and again, until no test is in the way. */
  async await<T extends object>(ask: () => Promise<(T | Waiting) & Warned>): Promise<T> {
    const { gone, warn = warnOnce, wayOut = SEPARATE, onWait } = this.#waiter;
    const deadline = deadlineIn(LIMITS.work_timeout_ms);
    for (;;) {
      const began = Date.parse(readRealTime());
      const answer = await ask();
      for (const warning of answer.warnings ?? []) warn(warning);
      this.#isWaiting = 'waitsFor' in answer;
      if (!('waitsFor' in answer)) return answer;
      const { waitsFor, orphans = [] } = answer;
      const before = this.#waits.get(waitsFor) ?? 0;
      this.#waits.set(waitsFor, before);
      // nobody else will end these, so this comes before anything that may throw
      for (const orphan of orphans) {
        for (const warning of await endOrphan(this.#home, orphan)) warn(warning);
      }
      if (orphans.length === 0 && (hasPassed(deadline) || gone?.aborted)) {
        const problem = line`Gave up waiting for ${waitsFor}, a test of another process, to end.`;
        throw new KeyspanError('KeyspanDeadlineExceeded', `${problem} ${wayOut}`);
      }
      onWait?.(this.describe() ?? '');
      await pauseInRealTime(POLL_MS);
      this.#waits.set(waitsFor, before + Date.parse(readRealTime()) - began);
    }
  }

  /** Names the test that took longest. A wait that is over may still have caused a time-out. */
  describe(): string | undefined {
    const waits = [...this.#waits].sort(([, a], [, b]) => b - a);
    const totalMs = waits.reduce((sum, [, ms]) => sum + ms, 0);
    const [longest] = waits[0] ?? [];
    if (longest === undefined || (!this.#isWaiting && totalMs < NOTABLE_MS)) return undefined;
    const awaited = waits.length > 1 ? `${longest} and other tests` : longest;
    return (
      line`It waited ${(totalMs / 1_000).toFixed(1)} s for ${awaited} to end, ` +
      `and that counts against its time-out. ${this.#waiter.wayOut ?? SEPARATE}`
    );
  }
}
