/** A change that has not taken effect yet. */
interface Change<T> {
  /** the previous value, which stays in effect until `until`; undefined if there was none */
  readonly previous: T | undefined;
  /** monotonic milliseconds */
  readonly until: number;
}

/** The maximum number of pending changes per value. Beyond it, the oldest takes effect early. */
const PENDING_MAX = 64;

/** Simulates the eventual consistency of AWS: changes take effect after a delay. */
export class ConsistencyDelay<T> {
  readonly #delayMs: number;
  readonly #monotonic: () => number;
  readonly #current = new Map<string, T>();
  /** pending changes by path, with the most recently changed path last */
  readonly #changes = new Map<string, Change<T>[]>();

  constructor(options: { readonly delayMs: number; readonly monotonic: () => number }) {
    this.#delayMs = options.delayMs;
    this.#monotonic = options.monotonic;
  }

  /** Adds a value that takes effect immediately. */
  setInitial(path: string, value: T): void {
    this.#current.set(path, value);
  }

  /** Sets the value at `path`; undefined deletes it. */
  change(path: string, value: T | undefined): void {
    const now = this.#monotonic();
    this.#removeExpired(now);
    const pending = this.#changes.get(path)?.filter(({ until }) => until > now) ?? [];
    pending.push({ previous: this.#current.get(path), until: now + this.#delayMs });
    if (pending.length > PENDING_MAX) pending.shift();
    this.#changes.delete(path);
    this.#changes.set(path, pending);
    if (value === undefined) this.#current.delete(path);
    else this.#current.set(path, value);
  }

  /** Makes pending changes take effect now, by default all. */
  settle(paths: Iterable<string> = this.#changes.keys()): void {
    for (const path of paths) this.#changes.delete(path);
  }

  /** The latest value, in effect or not. */
  current(path: string): T | undefined {
    return this.#current.get(path);
  }

  /** Whether changes at `path` are pending. */
  isPending(path: string): boolean {
    const changes = this.#changes.get(path);
    return changes?.some(({ until }) => until > this.#monotonic()) ?? false;
  }

  /** The value that is in effect now. */
  inForce(path: string): T | undefined {
    const changes = this.#changes.get(path);
    if (!changes) return this.#current.get(path);
    const now = this.#monotonic();
    const pending = changes.find(({ until }) => until > now);
    return pending ? pending.previous : this.#current.get(path);
  }

  /** Removes changes that have taken effect. All have the same delay, so the oldest come first. */
  #removeExpired(now: number): void {
    for (const [path, changes] of this.#changes) {
      if (changes.some(({ until }) => until > now)) return;
      this.#changes.delete(path);
    }
  }
}
