import type { HsmKeyId } from '../../core/ids.js';

/**
 * The keys that the leader is creating, changing or deleting. The HSMs do that work at different
 * moments, so they may disagree about such a key although nothing is wrong.
 */
export class KeysInFlight {
  readonly #work = new Map<HsmKeyId, Set<Promise<unknown>>>();
  readonly #uncommitted = new Set<HsmKeyId>();
  readonly #watches = new Set<Set<HsmKeyId>>();

  /** new keys that may be on some HSMs, but are not committed yet or are being abandoned */
  get uncommitted(): HsmKeyId[] {
    return [...this.#uncommitted];
  }

  /** Counts a key as in flight until `work` has succeeded or failed. */
  track(id: HsmKeyId, work: Promise<unknown>): void {
    const all = this.#work.get(id) ?? new Set();
    this.#work.set(id, all);
    const end = (): void => {
      all.delete(ended);
      if (all.size > 0) return;
      this.#work.delete(id);
      this.#uncommitted.delete(id);
    };
    const ended: Promise<void> = work.then(end, end);
    all.add(ended);
    for (const watch of this.#watches) watch.add(id);
  }

  /** @param ended settles when the key is committed or abandoned */
  trackCreate(id: HsmKeyId, ended: Promise<void>): void {
    this.#uncommitted.add(id);
    this.track(id, ended);
  }

  markCommitted(id: HsmKeyId): void {
    this.#uncommitted.delete(id);
  }

  /** Waits until a key is no longer in flight. The tracked work has its own deadlines. */
  async settled(id: HsmKeyId): Promise<void> {
    for (let all = this.#work.get(id); all; all = this.#work.get(id)) await Promise.all(all);
  }

  /** Runs `read`, and also returns the keys that were in flight at any time while it ran. */
  async watch<T>(read: () => Promise<T>): Promise<{ result: T; ids: ReadonlySet<HsmKeyId> }> {
    const ids = new Set(this.#work.keys());
    this.#watches.add(ids);
    try {
      return { result: await read(), ids };
    } finally {
      this.#watches.delete(ids);
    }
  }
}
