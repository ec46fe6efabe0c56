import { LIMITS } from '../../core/limits.js';
import type { P11CallName } from '../../protocol/p11/calls.js';
import type { P11Request } from '../../protocol/p11/codec.js';

/** A request of a known call, with the bytes that it was read from. */
export interface TokenCall extends P11Request {
  readonly call: P11CallName;
  readonly body: Uint8Array;
}

/** A call that is kept to be repeated on another HSM. */
export interface RecordedCall {
  readonly body: Buffer;
  /** the application's handles of its objects */
  readonly objects: readonly number[];
}

/** The bytes of recorded calls in all sessions of an application. */
export interface ReplayBudget {
  bytes: number;
}

/** Counted for each call, so that many short ones are bounded too. */
const CALL_OVERHEAD_BYTES = 128;

/** An application's session with a token. */
export class RelayedSession<Client = unknown> {
  readonly handle: number;
  /** as the application named it */
  readonly slot: number;
  readonly client: Client;
  /** the C_OpenSession that opens it again */
  readonly opening: RecordedCall;
  /** its handle in the present instance */
  native = 0;
  /** the last call that runs or waits */
  tail: Promise<void> | undefined;
  /** the results of the active search that were not fetched yet, the next one last */
  found: number[] | undefined;
  readonly #budget: ReplayBudget;
  /** undefined if the active operation has had too much input to be repeated */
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

  /** the calls that bring a new session to the state of the active operation */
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
    // they hold plaintext, and perhaps a PIN
    for (const { body } of this.operation) body.fill(0);
    this.#operation = [];
    this.#budget.bytes -= this.#bytes;
    this.#bytes = 0;
    this.found = undefined;
  }
}
