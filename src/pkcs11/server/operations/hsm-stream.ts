import type { OperationRunner } from '../../../cluster/sessions/public-session.js';
import type { Call } from '../../../core/call.js';
import { deadlineIn } from '../../../core/deadline.js';
import { KeyspanError } from '../../../core/errors.js';
import { isStreamLost } from '../../../core/errors/retryable.js';
import type { BootId, HsmId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { retry } from '../../../core/tasks/retry.js';
import type { HsmFields, HsmResults } from '../../../protocol/hsm/frames.js';
import { fail } from '../failure.js';
import type { TokenView } from '../token-view.js';

/** Limits the total bytes of input that the operations of one connection may buffer. */
export class InputBudget {
  #used = 0;

  /** @throws P11Failure DEVICE_MEMORY */
  take(bytes: number): void {
    if (this.#used + bytes > LIMITS.p11_connection_input_max_bytes)
      throw fail('DEVICE_MEMORY', "the application's unfinished operations hold too much input");
    this.#used += bytes;
  }

  give(bytes: number): void {
    this.#used -= bytes;
  }
}

type Open = HsmFields<'stream-open'>;

/** A stream on an HSM. Its number means something only to that process and that login. */
interface OpenedStream {
  readonly runner: OperationRunner;
  readonly hsm: HsmId;
  readonly boot: BootId | undefined;
  readonly stream: number;
}

/**
 * A multi-part digest, MAC or EdDSA signature. Input that fits in one frame, as EdDSA's must, is
 * buffered and sent as a single operation.
 * Longer input is streamed to one HSM and also retained here, so that the operation can
 * be restarted on another HSM. Once the input exceeds the replay limit, the operation can no longer
 * fail over.
 */
export class HsmStream {
  readonly #view: TokenView;
  readonly #open: Open;
  readonly #budget: InputBudget;
  /** all input so far, up to the replay limit */
  #kept: Uint8Array[] = [];
  #keptBytes = 0;
  #isKept = true;
  /** input that has not been sent to the HSM yet */
  #unsent: Uint8Array[] = [];
  #unsentBytes = 0;
  #at: OpenedStream | undefined;

  constructor(view: TokenView, open: Open, budget: InputBudget) {
    this.#view = view;
    this.#open = open;
    this.#budget = budget;
  }

  /** Returns the whole input, provided that none of it has been sent to an HSM. */
  whole(): Uint8Array | undefined {
    return this.#at ? undefined : Buffer.concat(this.#kept);
  }

  /** @param data the stream takes ownership of it */
  async push(data: Uint8Array, call: Call): Promise<void> {
    if (data.length === 0) return;
    this.#keep(data);
    this.#unsent.push(data);
    this.#unsentBytes += data.length;
    if (this.#unsentBytes > LIMITS.p11_chunk_max_bytes)
      await this.#withFailover(() => this.#send(call), call);
  }

  /** Finishes an operation whose input was sent to an HSM. */
  async finish(call: Call, signature?: Uint8Array): Promise<HsmResults['stream-final']> {
    const result = await this.#withFailover(async () => {
      await this.#send(call);
      const { runner, hsm, stream } = this.#requireStream();
      const fields = { stream, ...(signature && { signature }) };
      return await runner.runOn(hsm, 'stream-final', fields, call);
    }, call);
    this.#at = undefined;
    this.close();
    return result;
  }

  close(): void {
    const at = this.#at;
    this.#at = undefined;
    this.#forget();
    this.#unsent = [];
    this.#unsentBytes = 0;
    if (!at || this.#findBoot(at.hsm) !== at.boot) return;
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    const call: Call = { requestId: 'stream-close', deadline };
    at.runner.runOn(at.hsm, 'stream-close', { stream: at.stream }, call).catch(() => undefined);
  }

  #keep(data: Uint8Array): void {
    if (!this.#isKept) return;
    if (this.#keptBytes + data.length > LIMITS.p11_replay_max_bytes) {
      this.#isKept = false;
      this.#forget();
      return;
    }
    this.#budget.take(data.length);
    this.#kept.push(data);
    this.#keptBytes += data.length;
  }

  #forget(): void {
    this.#budget.give(this.#keptBytes);
    this.#kept = [];
    this.#keptBytes = 0;
  }

  /** Sends the unsent input. */
  async #send(call: Call): Promise<void> {
    if (!this.#at) await this.#begin(call);
    const chunks = this.#unsent;
    this.#unsent = [];
    this.#unsentBytes = 0;
    for (const data of inChunks(chunks)) {
      const { runner, hsm, stream } = this.#requireStream();
      await runner.runOn(hsm, 'stream-update', { stream, data }, call);
    }
  }

  async #begin(call: Call): Promise<void> {
    const { keyId } = this.#open;
    const { runner } = this.#view;
    const { stream } = await runner.run('stream-open', this.#open, call, keyId);
    const hsm = call.servedBy;
    if (hsm === undefined) throw fail('DEVICE_ERROR', 'no HSM took the operation');
    this.#at = { runner, hsm, boot: this.#findBoot(hsm), stream };
  }

  /**
   * @throws KeyspanError VaultKeyMissing if the HSM has restarted, and so may have given the
   * stream's number to another operation
   */
  #requireStream(): OpenedStream {
    const at = this.#at as OpenedStream;
    if (this.#findBoot(at.hsm) === at.boot) return at;
    throw new KeyspanError('VaultKeyMissing', `${at.hsm} no longer has the operation`);
  }

  #findBoot(hsm: HsmId): BootId | undefined {
    return this.#view.cluster.members.find(({ id }) => id === hsm)?.boot;
  }

  async #withFailover<T>(work: () => Promise<T>, call: Call): Promise<T> {
    try {
      return await retry(work, {
        when: (error) => this.#isKept && isStreamLost(error),
        attempts: LIMITS.attempts_max,
        deadline: call.deadline,
        beforeRetry: () => {
          this.#at = undefined;
          this.#unsent = [...this.#kept];
          this.#unsentBytes = this.#keptBytes;
        },
      });
    } catch (error) {
      if (!isStreamLost(error)) throw error;
      const reason = 'the HSM was lost, and the operation could not be repeated on another';
      throw fail('DEVICE_REMOVED', reason);
    }
  }
}

/** Regroups data into frame-sized chunks, joining small pieces and splitting large ones. */
export function* inChunks(pieces: readonly Uint8Array[]): Generator<Uint8Array> {
  const max = LIMITS.p11_chunk_max_bytes;
  let waiting: Uint8Array[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    for (let at = 0; at < piece.length; at += max) {
      const part = piece.subarray(at, at + max);
      if (bytes + part.length > max) {
        yield Buffer.concat(waiting);
        waiting = [];
        bytes = 0;
      }
      waiting.push(part);
      bytes += part.length;
    }
  }
  if (bytes > 0) yield Buffer.concat(waiting);
}
