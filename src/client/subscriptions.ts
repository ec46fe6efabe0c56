import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';

/** Receives an event; `data` depends on the event. */
export type EventListener = (event: string, data: Readonly<Record<string, unknown>>) => void;

/** The client that subscriptions use. */
interface Caller {
  call(action: string, params: object): Promise<unknown>;
}

interface Subscription {
  readonly events: readonly string[];
  readonly listener: EventListener;
}

/** The active subscriptions. They are renewed on every new connection. */
export class Subscriptions {
  readonly #caller: Caller;
  readonly #all = new Set<Subscription>();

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

  /** Renews all subscriptions on a new connection. */
  renew(): void {
    const events = new Set([...this.#all].flatMap((subscription) => subscription.events));
    if (events.size === 0) return;
    // a failure means that no events arrive until the next connection
    this.#caller.call('Subscribe', { Events: [...events] }).catch(() => undefined);
  }

  /**
   * Delivers an event to the listeners that subscribed to it or to its family (`hsm` includes
   * `hsm.lost`).
   */
  notify(event: string, data: Readonly<Record<string, unknown>>): void {
    const family = event.split('.', 1)[0] ?? event;
    for (const { events, listener } of this.#all) {
      if (events.includes(event) || events.includes(family)) listener(event, data);
    }
  }
}
