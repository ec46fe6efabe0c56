import type { Worker } from 'node:worker_threads';
import { monotonicOfProcess } from '../../core/clock.js';
import { HSM_THREAD_LIMITS } from '../../core/processes/node-flags.js';
import { startThread } from '../../core/processes/thread.js';
import { remainingMs, type Deadline } from '../../core/deadline.js';
import { KeyspanError, isErrorCode } from '../../core/errors.js';
import type { ErrorDetail } from '../../core/errors/detail.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Install, Installed, UnmaskedKey, WrappedRsa, GenerateRsa } from './hsm.js';
import type { MaskingContext } from './masking.js';
import { writeCopy } from './write-copy.js';

type Result = Installed | WrappedRsa;

interface Waiting {
  readonly resolve: (result: Result) => void;
  readonly reject: (error: Error) => void;
}

interface WorkerReply {
  readonly id: number;
  readonly result?: Result;
  readonly code?: string;
  readonly text?: string;
  readonly detail?: ErrorDetail;
}

export interface Settings {
  readonly directory: string;
  readonly cluster: ClusterId;
}

/**
 * The main thread's handle on an install worker. The worker starts with its first task, or earlier
 * if `start` is called.
 */
class TokenThread {
  readonly #settings: Settings;
  readonly #waiting = new Map<number, Waiting>();
  #worker: Worker | undefined;
  /** the worker's first message has the id 0 */
  #nextId = 1;
  /** whether the worker has started and can take tasks without delay */
  isReady = false;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  start(): Worker {
    this.#worker ??= this.#open();
    return this.#worker;
  }

  request(work: object, deadline: Deadline): Promise<Result> {
    if (this.#waiting.size >= LIMITS.channel_inflight_max) {
      return Promise.reject(new KeyspanError('HsmBusy'));
    }
    const id = this.#nextId;
    this.#nextId += 1;
    // the worker checks the deadline itself, so that tasks can be queued there
    const until = monotonicOfProcess() + remainingMs(deadline);
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
      this.start().postMessage({ id, ...work, until });
    });
  }

  #open(): Worker {
    const options = { workerData: this.#settings, resourceLimits: HSM_THREAD_LIMITS };
    const worker = startThread('dist/hsm/install-worker.cjs', options);
    worker.unref();
    worker.on('message', (reply: WorkerReply) => this.#settle(reply));
    // the PKCS #11 module may be in any state after the thread crashes, so let the process exit and
    // be restarted
    worker.on('error', (error) => {
      throw error;
    });
    return worker;
  }

  #settle(reply: WorkerReply): void {
    this.isReady = true;
    const waiting = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    if (!waiting) return;
    if (reply.result) return waiting.resolve(reply.result);
    const code = isErrorCode(reply.code) ? reply.code : 'HsmDeviceError';
    waiting.reject(new KeyspanError(code, reply.text, { detail: reply.detail }));
  }
}

/**
 * Starting and warming up a thread takes as long as writing hundreds of keys, which is more than
 * most test suites create. So the main thread writes keys until it has spent this long on them.
 */
const WRITING_BEFORE_THREAD_MS = 1_000;

/**
 * Runs slow work outside the main thread. Writing a key takes milliseconds and generating an RSA
 * key takes seconds, so each kind of work has its own thread.
 */
export class Installer {
  readonly #writing: TokenThread;
  readonly #generating: TokenThread;
  readonly #masking: () => MaskingContext;
  #writingMs = 0;

  constructor(settings: Settings, masking: () => MaskingContext) {
    this.#writing = new TokenThread(settings);
    this.#generating = new TokenThread(settings);
    this.#masking = masking;
  }

  readonly install: Install = async (key, deadline) => {
    if (!this.#writing.isReady) return this.#writeHere(key);
    return (await this.#writing.request({ key }, deadline)) as Installed;
  };

  readonly generateRsa: GenerateRsa = async (make, deadline) =>
    (await this.#generating.request({ make }, deadline)) as WrappedRsa;

  #writeHere(key: UnmaskedKey): Installed {
    const begin = monotonicOfProcess();
    const installed = writeCopy(this.#masking(), key);
    this.#writingMs += monotonicOfProcess() - begin;
    if (this.#writingMs > WRITING_BEFORE_THREAD_MS) this.#writing.start();
    return installed;
  }
}
