import { KeyspanError } from '../core/errors.js';
import type { Watch, WatchBatch } from './store.js';
import { WatchHub } from './watch-hub.js';

/** The newest commits in memory, and the watches that follow them. */
export class History {
  readonly #hub = new WatchHub();
  readonly #max: number;
  /** all batches with events after #forgotten */
  #batches: WatchBatch[] = [];
  #revision: number;
  #forgotten: number;

  /** @param options.max the number of batches to keep */
  constructor(options: { readonly revision: number; readonly max: number }) {
    this.#revision = options.revision;
    this.#forgotten = options.revision;
    this.#max = options.max;
  }

  get revision(): number {
    return this.#revision;
  }

  record(batch: WatchBatch): void {
    this.#revision = batch.revision;
    if (batch.events.length > 0) this.#batches.push(batch);
    if (this.#batches.length > this.#max) this.forget(this.#batches[0]?.revision ?? 0);
    this.#hub.publish(batch);
  }

  /** @throws StoreCompacted */
  watch(prefix: string, afterRevision: number): Watch {
    if (afterRevision < this.#forgotten) throw new KeyspanError('StoreCompacted');
    const watch = this.#hub.open(prefix, afterRevision);
    const first = this.#batches.findLastIndex(({ revision }) => revision <= afterRevision) + 1;
    watch.begin(this.#batches.slice(first), this.#revision);
    return watch;
  }

  /** Deletes the batches up to `revision`. */
  forget(revision: number): void {
    this.#forgotten = Math.max(this.#forgotten, Math.min(revision, this.#revision));
    const kept = this.#batches.findIndex((batch) => batch.revision > this.#forgotten);
    this.#batches.splice(0, kept < 0 ? this.#batches.length : kept);
  }

  /** Continues at `revision` after batches were missed. `events` puts every entry. */
  skipTo({ revision, events }: WatchBatch): void {
    this.#batches = [];
    this.#revision = revision;
    this.#forgotten = revision;
    this.#hub.publish({ revision, events, isComplete: true });
  }

  close(error: KeyspanError): void {
    this.#hub.close(error);
  }
}
