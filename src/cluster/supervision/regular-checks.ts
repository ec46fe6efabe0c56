// Checks the HSMs' processes ten times a second, but only while one of them may be in trouble. In
// between, the checks rest until a process is stopped, a heartbeat is overdue or a request waits.
import { LIMITS } from '../../core/limits.js';

export interface CheckedProcess {
  /** @returns whether the process is well, so that it needs no further checks */
  readonly check: () => boolean;
  readonly rest: () => void;
  /** called on all processes before the first check after a rest */
  readonly resume: () => void;
}

const OVERDUE_MS = LIMITS.heartbeat_slow_ms + LIMITS.heartbeat_interval_ms;

/** The regular checks of one process. They begin at once. */
export class RegularChecks {
  /** All checks share one timer, because each wake-up of the daemon costs 0.2 ms of CPU. */
  static #timer: NodeJS.Timeout | undefined;
  static readonly #all = new Set<RegularChecks>();
  readonly #process: CheckedProcess;
  readonly #overdue = setTimeout(() => this.#noteOverdue(), OVERDUE_MS).unref();
  #isOverdue = true;

  constructor(checked: CheckedProcess) {
    this.#process = checked;
    // the kernel sends this signal when a child is stopped, and not only when it exits
    if (RegularChecks.#all.size === 0) process.on('SIGCHLD', RegularChecks.resume);
    RegularChecks.#all.add(this);
    RegularChecks.resume();
  }

  /** Ends a rest. The checks then go on until all processes are well. */
  static readonly resume = (): void => {
    if (this.#timer || this.#all.size === 0) return;
    for (const checks of this.#all) checks.#process.resume();
    this.#timer = setInterval(() => this.#checkAll(), LIMITS.heartbeat_interval_ms);
  };

  static #checkAll(): void {
    const areWell = [...this.#all].map((checks) => checks.#process.check() && !checks.#isOverdue);
    if (areWell.includes(false)) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
    for (const checks of this.#all) checks.#process.rest();
  }

  /** Records that the process's event loop has run. */
  noteHeartbeat(): void {
    this.#isOverdue = false;
    this.#overdue.refresh();
  }

  #noteOverdue(): void {
    this.#isOverdue = true;
    RegularChecks.resume();
  }

  end(): void {
    clearTimeout(this.#overdue);
    RegularChecks.#all.delete(this);
    if (RegularChecks.#all.size > 0) return;
    process.off('SIGCHLD', RegularChecks.resume);
    clearInterval(RegularChecks.#timer);
    RegularChecks.#timer = undefined;
  }
}
