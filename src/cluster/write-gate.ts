import { deadlineIn, within } from '../core/deadline.js';
import type { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { TaskQueue } from '../core/tasks/queue.js';

/**
 * Stops the changes to a cluster's keys and users, so that a backup has all that were acknowledged.
 * It is only in memory: a daemon that dies behind a closed gate has discarded nothing yet.
 */
export class WriteGate {
  readonly #writes = new Set<Promise<void>>();
  readonly #turns = new TaskQueue({
    concurrent: 1,
    waiting: LIMITS.changes_waiting_max,
    refusal: 'KeyspanRefused',
  });
  /** set while the gate is closed */
  #refusal: (() => KeyspanError) | undefined;

  get isClosed(): boolean {
    return this.#refusal !== undefined;
  }

  /** @throws KeyspanError the refusal that `whileClosed` was given */
  requireOpen(): void {
    if (this.#refusal) throw this.#refusal();
  }

  /**
   * Admits a write.
   * @returns a function to call once the write has been committed or has failed
   * @throws as `requireOpen`
   */
  enter(): () => void {
    this.requireOpen();
    let end = (): void => undefined;
    const write = new Promise<void>((resolve) => {
      end = resolve;
    });
    this.#writes.add(write);
    return () => {
      this.#writes.delete(write);
      end();
    };
  }

  /** @throws as `requireOpen` */
  async pass<T>(write: () => Promise<T>): Promise<T> {
    const leave = this.enter();
    try {
      return await write();
    } finally {
      leave();
    }
  }

  /**
   * Refuses new writes, waits for those that were admitted, and then prepares and commits a change.
   * A preparation that has come too late is never committed, because it may miss later writes.
   * @throws KeyspanError KeyspanRefused if a step does not end in time
   */
  whileClosed<T>(
    refusal: () => KeyspanError,
    { prepare, commit }: { prepare: () => Promise<T>; commit: (prepared: T) => Promise<unknown> },
  ): Promise<void> {
    const inTime = <R>(work: Promise<R>, what: string): Promise<R> =>
      within(work, deadlineIn(LIMITS.work_timeout_ms), what, 'KeyspanRefused');
    return this.#turns.run(async () => {
      this.#refusal = refusal;
      try {
        const deadline = deadlineIn(2 * LIMITS.request_timeout_ms);
        const what = 'waiting for changes to keys and users';
        await within(Promise.all(this.#writes), deadline, what, 'KeyspanRefused');
        const prepared = await inTime(prepare(), 'taking the backup');
        await inTime(commit(prepared), 'recording the change');
      } finally {
        this.#refusal = undefined;
      }
    });
  }
}
