import { deadlineIn, within } from '../../core/deadline.js';
import { isErrorCode, isKeyspanError, KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import type { Launch } from '../../protocol/hsm-launch.js';
import { Channel } from '../supervision/channel.js';
import { HsmProcess } from '../supervision/process.js';

const ignore = (): void => undefined;

/** An HSM's process that belongs to no cluster, and is never restarted. */
export class TrialHsm implements AsyncDisposable {
  readonly #listening: Promise<void>;
  #process: HsmProcess | undefined;
  #channel: Channel | undefined;

  constructor(launch: Launch) {
    this.#listening = new Promise((resolve, reject) => {
      this.#process = new HsmProcess({
        launch,
        hasOther: () => false,
        events: {
          launched: (line) => {
            if ('listening' in line) return resolve();
            const code = isErrorCode(line.failed) ? line.failed : 'InternalFailure';
            reject(new KeyspanError(code, line.message));
          },
          exited: (how) => reject(new KeyspanError('KeyspanConnection', how)),
          silent: ignore,
          lost: ignore,
          heard: ignore,
        },
      });
    });
  }

  /** @throws KeyspanError the HSM's own error; KeyspanConnection; KeyspanDeadlineExceeded */
  async connect(): Promise<Channel> {
    await this.#waitForStart();
    const { hsm, cluster, socket: path } = (this.#process as HsmProcess).launch;
    const deadline = deadlineIn(LIMITS.frame_hello_timeout_ms);
    const mayOverrun = (): boolean => this.#process?.isWorking === true;
    this.#channel = await Channel.connect({ path, hsm, cluster, deadline, mayOverrun });
    return this.#channel;
  }

  async #waitForStart(): Promise<void> {
    try {
      await within(this.#listening, deadlineIn(LIMITS.hsm_step_timeout_ms), 'the start of an HSM');
    } catch (error) {
      if (!isKeyspanError(error, 'KeyspanDeadlineExceeded') || !this.#process?.isWorking)
        throw error;
      await this.#waitForStart();
    }
  }

  /** Whether the process has ended by itself. Dispose it first, so that its exit is known. */
  get hasCrashed(): boolean {
    return this.#process?.hasCrashed === true;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#channel?.close();
    this.#process?.signal('SIGKILL');
    await this.#process?.stop(deadlineIn(LIMITS.hsm_stop_timeout_ms));
  }
}
