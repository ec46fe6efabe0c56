import { ENDPOINTS_EVENT, type ClientEvent } from '../protocol/keyspan/client-frames.js';

export const TOPICS = ['hsm', 'cluster', ENDPOINTS_EVENT] as const;
export type Topic = (typeof TOPICS)[number];

export type Listener = (event: ClientEvent) => void;

type Data = Readonly<Record<string, unknown>>;

/** For each topic that has a state, the data of the events that would describe it now. */
export type PresentState = Partial<Record<Topic, readonly Data[]>>;

/** Publishes the daemon's events to subscribed connections. */
export class Broadcast {
  readonly #listeners = new Map<Topic, Set<Listener>>();
  readonly describe: () => PresentState;

  constructor(describe: () => PresentState = () => ({})) {
    this.describe = describe;
  }

  subscribe(topic: Topic, listener: Listener): void {
    const listeners = this.#listeners.get(topic) ?? new Set();
    listeners.add(listener);
    this.#listeners.set(topic, listeners);
  }

  unsubscribe(listener: Listener): void {
    for (const listeners of this.#listeners.values()) listeners.delete(listener);
  }

  publish(topic: Topic, data: Data): void {
    for (const listener of this.#listeners.get(topic) ?? []) listener({ event: topic, data });
  }
}
