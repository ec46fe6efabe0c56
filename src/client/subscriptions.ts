import { pause } from '../core/deadline.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';
import { reportUncaught } from './calls/call-errors.js';
import { isTransient } from './retry.js';
import { ServiceError } from './service-error.js';

/** Receives an event; `data` depends on the event. */
export type EventListener = (event: string, data: Readonly<Record<string, unknown>>) => void;

/** The client that subscriptions use. */
interface Caller {
  call(action: string, params: object): Promise<unknown>;
  /** Sends a request before those that are queued. */
  callFirst(action: string, params: object, signal: AbortSignal): Promise<unknown>;
}

interface Subscription {
  readonly events: readonly string[];
  readonly listener: EventListener;
}

/** The active subscriptions. They are renewed on every new connection. */
export class Subscriptions {
  readonly #caller: Caller;
  readonly #all = new Set<Subscription>();
  #renewal: AbortController | undefined;
  /** whether the application knows that no events arrive */
  #hasWarned = false;

  constructor(caller: Caller) {
    this.#caller = caller;
  }

  /** @throws ServiceError when the service refuses, KeyspanError when there are too many */
  async add(events: readonly string[], listener: EventListener): Promise<AsyncDisposable> {
    if (this.#all.size >= LIMITS.subscriptions_max) {
      throw new KeyspanError('LimitExceededException', 'too many subscriptions');
    }
    const subscription = { events: [...events], listener };
    this.#all.add(subscription);
    try {
      await this.#caller.call('Subscribe', { Events: subscription.events });
    } catch (error) {
      this.#all.delete(subscription);
      throw error;
    }
    return {
      [Symbol.asyncDispose]: async () => {
        this.#all.delete(subscription);
        await Promise.resolve();
      },
    };
  }

  /** Renews all subscriptions on a new connection, and keeps trying until `stopRenewing`. */
  async renew(): Promise<void> {
    const { signal } = (this.#renewal = new AbortController());
    while (this.#all.size > 0 && !signal.aborted) {
      const events = new Set([...this.#all].flatMap((subscription) => subscription.events));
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

  /**
   * Delivers an event to the listeners that subscribed to it or to its family (`hsm` includes
   * `hsm.lost`).
   */
  notify(event: string, data: Readonly<Record<string, unknown>>): void {
    const family = event.split('.', 1)[0] ?? event;
    for (const { events, listener } of this.#all) {
      try {
        if (events.includes(event) || events.includes(family)) listener(event, { ...data });
      } catch (error) {
        reportUncaught(error);
      }
    }
  }
}
