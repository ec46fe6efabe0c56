import { isDeepStrictEqual } from 'node:util';
import { reportUncaught } from './calls/call-errors.js';

type Data = Readonly<Record<string, unknown>>;

/** Receives an event; `data` depends on the event. */
export type EventListener = (event: string, data: Data) => void;

/** For each kind of event, the data that describes each HSM or cluster now. */
export type PresentState = Readonly<Record<string, readonly Data[]>>;

/** One listener, and the state that it knows. */
export class Subscriber {
  readonly events: readonly string[];
  #listener: EventListener | undefined;
  /** by event, and then by the id of an HSM or a cluster */
  readonly #known: ReadonlyMap<string, Map<unknown, Data>>;
  /** the events whose first state is only noted */
  readonly #silent: Set<string>;

  constructor(events: readonly string[], listener: EventListener, wantsFirstState: boolean) {
    this.events = [...events];
    this.#listener = listener;
    this.#known = new Map(events.map((event) => [event, new Map()]));
    this.#silent = new Set(wantsFirstState ? [] : events);
  }

  close(): void {
    this.#listener = undefined;
  }

  hear(event: string, data: Data): void {
    const known = this.#known.get(event);
    if (!known) return;
    if (data['state'] === 'REMOVED') known.delete(data['id']);
    else known.set(data['id'], data);
    try {
      this.#listener?.(event, { ...data });
    } catch (error) {
      reportUncaught(error);
    }
  }

  catchUp(present: PresentState): void {
    for (const [event, known] of this.#known) {
      const all = present[event];
      if (!all) continue;
      if (this.#silent.delete(event)) for (const data of all) known.set(data['id'], data);
      const gone = [...known.keys()].filter((id) => !all.some((data) => data['id'] === id));
      const changed = all.filter((data) => !isDeepStrictEqual(known.get(data['id']), data));
      for (const id of gone) this.hear(event, { id, state: 'REMOVED' });
      for (const data of changed) this.hear(event, data);
    }
  }
}
