import { ENDPOINTS_EVENT, type ClientEvent } from '../protocol/keyspan/client-frames.js';

export const TOPICS = ['hsm', 'cluster', ENDPOINTS_EVENT] as const;
export type Topic = (typeof TOPICS)[number];

export type Listener = (event: ClientEvent) => void;

/** Publishes the daemon's events to subscribed connections. */
export class Broadcast {
  readonly #listeners = new Map<Topic, Set<Listener>>();

  subscribe(topic: Topic, listener: Listener): void {
    const listeners = this.#listeners.get(topic) ?? new Set();
    listeners.add(listener);
    this.#listeners.set(topic, listeners);
  }

  unsubscribe(listener: Listener): void {
    for (const listeners of this.#listeners.values()) listeners.delete(listener);
  }

  publish(topic: Topic, data: Readonly<Record<string, unknown>>): void {
    for (const listener of this.#listeners.get(topic) ?? []) listener({ event: topic, data });
  }
}
