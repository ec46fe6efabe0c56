import { pause } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { requireKnownOptions, usageError } from './calls/arguments.js';
import { isTransient } from './retry.js';
import { ServiceError } from './service-error.js';
import { Subscriber, type EventListener, type PresentState } from './subscriber.js';

export type { EventListener };

/** The options of `subscribe`. */
export interface SubscribeOptions {
  /** if `true`, the listener gets the present state of each HSM or cluster as its first events */
  readonly current?: boolean;
}

/** The result of `subscribe`. Disposing of it closes it. */
export interface Subscription extends AsyncDisposable {
  /** Ends the subscription. The listener gets no further event. */
  close(): void;
}

/** The client that subscriptions use. */
interface Caller {
  call(action: string, params: object): Promise<unknown>;
  /** Sends a request before those that are queued. */
  callFirst(action: string, params: object, signal: AbortSignal): Promise<unknown>;
}

/** The active subscriptions. They are renewed on every new connection. */
export class Subscriptions {
  readonly #caller: Caller;
  readonly #all = new Set<Subscriber>();
  #renewal: AbortController | undefined;
  /** whether the application knows that no events arrive */
  #hasWarned = false;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** @throws ServiceError when the service refuses, KeyspanError when there are too many */
  async add(
    events: readonly string[],
    listener: EventListener,
    options: SubscribeOptions,
  ): Promise<Subscription> {
    if (!Array.isArray(events) || typeof listener !== 'function')
      throw usageError(
        "subscribe takes a list and a listener, as in subscribe(['hsm'], listener).",
      );
    const { current } = requireKnownOptions('subscribe', options, ['current']);
    if (this.#all.size >= LIMITS.subscriptions_max) {
      throw new KeyspanError('LimitExceededException', 'too many subscriptions');
    }
    const subscriber = new Subscriber(events, listener, current === true);
    const close = (): void => {
      this.#all.delete(subscriber);
      subscriber.close();
    };
    this.#all.add(subscriber);
    try {
      await this.#caller.call('Subscribe', { Events: subscriber.events });
    } catch (error) {
      close();
      throw error;
    }
    return { close, [Symbol.asyncDispose]: () => Promise.resolve(close()) };
  }

  /** Renews all subscriptions on a new connection, and keeps trying until `stopRenewing`. */
  async renew(): Promise<void> {
    const { signal } = (this.#renewal = new AbortController());
    while (this.#all.size > 0 && !signal.aborted) {
      const events = new Set([...this.#all].flatMap((subscriber) => subscriber.events));
      try {
        await this.#caller.callFirst('Subscribe', { Events: [...events] }, signal);
        this.#hasWarned = false;
        return;
      } catch (error) {
        const isFinal = error instanceof ServiceError && !isTransient(error.code);
        if (isFinal) return this.warnAboutRefusal(error);
        await pause(LIMITS.client_backoff_max_ms, signal);
      }
    }
  }

  /** Call this when the connection is gone. */
  stopRenewing(): void {
    this.#renewal?.abort();
  }

  close(): void {
    this.stopRenewing();
    this.#all.clear();
  }

  /** A subscriber has no call that could fail, and an `error` event would end most programs. */
  warnAboutRefusal(reason: unknown): void {
    if (this.#all.size === 0 || this.#hasWarned) return;
    this.#hasWarned = true;
    const why = reason instanceof ServiceError ? `${reason.code}: ${reason.message}` : reason;
    process.emitWarning(
      `This client's subscriptions get no events for as long as it is refused. ${String(why)}`,
      { code: 'KeyspanSubscriptionRefused' },
    );
  }

  notify(event: string, data: Readonly<Record<string, unknown>>): void {
    for (const subscriber of this.#all) subscriber.hear(event, data);
  }

  /** Tells the listeners what has changed while they could not hear it. */
  catchUp(present: PresentState): void {
    for (const subscriber of this.#all) subscriber.catchUp(present);
  }
}
