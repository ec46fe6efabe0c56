import { LIMITS } from '../../core/limits.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';

/** A parsed request for a known function, together with its raw bytes. */
export interface TokenCall extends P11Request {
  readonly call: P11CallName;
  readonly body: Uint8Array;
  /** whether it starts an operation that an HSM received directly and never answered */
  readonly wasUnanswered?: boolean | undefined;
}

/** A call that is saved so that it can be replayed on another HSM. */
export interface RecordedCall {
  readonly body: Buffer;
  /** the application's handles for the objects that the call uses */
  readonly objects: readonly number[];
}

/** The total size of the recorded calls in all sessions of an application. */
export interface ReplayBudget {
  bytes: number;
}

/**
 * Added to the size of each recorded call, so that the byte limit also bounds the number of short
 * calls.
 */
const CALL_OVERHEAD_BYTES = 128;

/** An application's session with a token. */
export class RelayedSession<Client = unknown> {
  readonly handle: number;
  /** the slot id that the application used */
  readonly slot: number;
  readonly client: Client;
  /** the C_OpenSession call that reopens the session in a new instance */
  readonly opening: RecordedCall;
  /** the session's handle in the current SoftHSM2 instance */
  native = 0;
  /** the session's most recent call that is running or queued */
  tail: Promise<void> | undefined;
  /** the results of the active search that have not been fetched yet, in reverse order */
  found: number[] | 'failed' | undefined;
  /** the last Init with a key that succeeded, to explain a later step's refusal */
  lastInit: P11Request | undefined;
  readonly #budget: ReplayBudget;
  /** undefined if the active operation has received too much input to be replayed */
  #operation: RecordedCall[] | undefined = [];
  #bytes = 0;

  constructor(
    parts: Pick<RelayedSession<Client>, 'handle' | 'slot' | 'client' | 'opening'>,
    budget: ReplayBudget,
  ) {
    this.handle = parts.handle;
    this.slot = parts.slot;
    this.client = parts.client;
    this.opening = parts.opening;
    this.#budget = budget;
  }

  /** the calls to replay in a new session to restore the active operation */
  get operation(): readonly RecordedCall[] {
    return this.#operation ?? [];
  }

  record(body: Uint8Array, objects: readonly number[]): void {
    if (!this.#operation) return;
    const size = body.length + CALL_OVERHEAD_BYTES;
    const isTooMuch =
      this.#bytes + size > LIMITS.p11_replay_max_bytes ||
      this.#budget.bytes + size > LIMITS.p11_connection_input_max_bytes;
    if (isTooMuch) {
      this.endOperation();
      this.#operation = undefined;
      return;
    }
    this.#operation.push({ body: Buffer.from(body), objects });
    this.#bytes += size;
    this.#budget.bytes += size;
  }

  endOperation(): void {
    // the recorded calls contain plaintext, and possibly a PIN
    for (const { body } of this.operation) body.fill(0);
    this.#operation = [];
    this.#budget.bytes -= this.#bytes;
    this.#bytes = 0;
    this.found = undefined;
  }
}
