import { remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { FileChanges } from '../../protocol/hsm/partition-frames.js';
import type { WorkingDirectory } from '../token/instances/working-directory.js';
import type { OpenLibrary } from './library-pool.js';

/** Unlike `process.exit`, this does not wait for a thread that is inside SoftHSM2. */
const killProcess = (): void => void process.kill(process.pid, 'SIGKILL');

let generations = 0;
process.on('exit', () => {
  if (generations > 0) killProcess();
});

/** so that the daemon's deadline has certainly passed, and it does not repeat the call elsewhere */
const KILL_DELAY_MS = 100;

/** What an instance needs from the mount of a partition, which tracks the changes to its files. */
export interface TrackedFiles {
  readonly directory: WorkingDirectory;
  revokeFile(file: string): void;
  noteTokenChange(): FileChanges;
}

/** The files on which instances run, which only one thread may use at a time. */
export abstract class InstanceMount {
  /** the appliance user's session; the mount is closed when that session ends */
  readonly owner: number;
  /** a call that runs in another thread */
  #running: Promise<unknown> | undefined;

  constructor(owner: number) {
    this.owner = owner;
  }

  /**
   * Whether another thread may be writing the files. File locks give no protection between the
   * threads of one process.
   */
  get isBusy(): boolean {
    return this.#running !== undefined;
  }

  /** @throws KeyspanError HsmBusy */
  requireIdle(): void {
    if (this.isBusy) throw new KeyspanError('HsmBusy', 'the token is generating a key');
  }

  /**
   * Waits for a call in another thread. Neither SoftHSM2 nor Node can interrupt it, so at the
   * deadline the process ends, and the daemon restarts the HSM.
   */
  whileBusy<T>(work: Promise<T>, deadline: Deadline): Promise<T> {
    const limit = setTimeout(killProcess, remainingMs(deadline) + KILL_DELAY_MS);
    generations += 1;
    const running = work.finally(() => {
      clearTimeout(limit);
      generations -= 1;
      this.#running = undefined;
    });
    this.#running = running.catch(() => undefined);
    return running;
  }

  /** Releases what an instance holds. */
  abstract detach(instance: OpenLibrary): void;

  /** Call this after all instances have been detached. */
  abstract close(): void;

  protected whenIdle(work: () => void): void {
    if (this.#running) void this.#running.then(work).catch(() => undefined);
    else work();
  }
}
