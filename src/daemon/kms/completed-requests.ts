import { createHash } from 'node:crypto';
import { equalConstantTime } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import type { Compare } from '../../core/commit.js';
import type { Completion, CompletionResult, RequestIdentity } from '../../core/completion.js';
import { KeyspanError } from '../../core/errors.js';
import { recoverFrom } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import {
  bytes,
  SchemaError,
  int,
  mapOf,
  object,
  oneOf,
  type Infer,
} from '../../protocol/schema.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { WatchCache } from '../../store/watch-cache.js';
import type { Entry, Store } from '../../store/store.js';
import { decodeValue, encodeValue } from '../../store/value.js';

const VERSION = 1;
const DIGEST_BYTES = 16;

const keptValue = (value: unknown): string | number => {
  if (typeof value === 'string' || typeof value === 'number') return value;
  throw new SchemaError('must be a string or a number');
};
const schema = object({
  v: oneOf(VERSION),
  /**
   * a digest of the request and its token, so that the request cannot be guessed without the token
   */
  request: bytes({ min: DIGEST_BYTES, max: DIGEST_BYTES }),
  /** real time in seconds since 1970 */
  at: int({ min: 0 }),
  kept: mapOf(keptValue),
});
type CompletedRequest = Infer<typeof schema>;

const computeDigest = (...parts: readonly string[]): Buffer =>
  createHash('sha256').update(JSON.stringify(parts)).digest().subarray(0, DIGEST_BYTES);

export interface CompletionsOptions {
  readonly store: Store;
  readonly clock: Pick<Clock, 'real'>;
  readonly log: Logger;
}

/**
 * The stored records of completed requests, with the same lifetime and maximum count as the
 * in-memory ones. Expired records are deleted periodically, in separate commits.
 */
export class Completions implements AsyncDisposable {
  readonly #options: CompletionsOptions;
  readonly #records: WatchCache<CompletedRequest>;
  /** the revision of each record, oldest first */
  readonly #written: Map<string, number>;
  readonly #timer: NodeJS.Timeout;
  #sweeping: Promise<void> | undefined;
  #isClosed = false;

  private constructor(
    options: CompletionsOptions,
    records: WatchCache<CompletedRequest>,
    written: Map<string, number>,
  ) {
    this.#options = options;
    this.#records = records;
    this.#written = written;
    this.#timer = setInterval(() => void this.sweep(), LIMITS.idempotency_sweep_ms).unref();
  }

  /** @throws StoreClosed, StoreFailed */
  static async open(options: CompletionsOptions): Promise<Completions> {
    const found = new Map<string, number>();
    let note = (entry: Entry): void => add(found, entry);
    let removeDeleted: (paths: readonly string[]) => void = () => undefined;
    const decode = ({ value }: Entry): CompletedRequest => decodeValue(value, schema);
    const records = await WatchCache.open(options.store, KEYSPACE.completions, decode, {
      onEntry: (entry) => note(entry),
      onChange: (paths) => removeDeleted(paths),
    });
    const written = new Map([...found].sort(([, a], [, b]) => a - b));
    const completions = new Completions(options, records, written);
    note = (entry) => completions.#note(entry);
    removeDeleted = (paths) => completions.#removeDeleted(paths);
    return completions;
  }

  /**
   * Looks up a request and returns its Completion, which supplies the part to add to its commit.
   */
  of({ principal, token, request }: RequestIdentity): Completion {
    const path = KEYSPACE.completion(computeDigest(principal, token).toString('base64url'));
    const digest = computeDigest(token, request);
    const find = (): CompletedRequest | undefined => this.#find(path);
    const part = (kept: CompletionResult): ReturnType<Completion['part']> => {
      if (find()) throw new KeyspanError('VaultBusy', 'the request has just been completed');
      const at = Math.floor(this.#options.clock.real() / 1_000);
      const value = encodeValue(VERSION, { request: digest, at, kept });
      const modRevision = this.#records.get(path)?.modRevision ?? null;
      return {
        compares: [{ key: path, modRevision }],
        writes: [{ op: 'put', key: path, value }],
      };
    };
    return {
      get result() {
        const done = find();
        if (!done || equalConstantTime(done.request, digest)) return done?.kept;
        throw new KeyspanError('ValidationException', 'the token was used with another request');
      },
      part,
    };
  }

  /** Deletes expired records, unless a sweep is in progress. */
  sweep(): Promise<void> {
    this.#sweeping ??= this.#sweepAll()
      .catch((error: unknown) => {
        if (!this.#isClosed)
          this.#options.log.warn({ err: error }, 'could not delete old completions');
      })
      .finally(() => {
        this.#sweeping = undefined;
      });
    return this.#sweeping;
  }

  #find(path: string): CompletedRequest | undefined {
    const done = this.#records.get(path)?.value;
    return done && !this.#isExpired(done) ? done : undefined;
  }

  /**
   * Records far in the future also count as expired, which happens if the machine's clock is set
   * back.
   */
  #isExpired({ at }: CompletedRequest): boolean {
    return Math.abs(this.#options.clock.real() - at * 1_000) >= LIMITS.idempotency_ttl_ms;
  }

  #note(entry: Entry): void {
    add(this.#written, entry);
    const { idempotency_entries_max: max, store_commit_writes_max: more } = LIMITS;
    if (this.#written.size > max + more) void this.sweep();
  }

  #removeDeleted(keys: readonly string[]): void {
    for (const key of keys) if (!this.#exists(key)) this.#written.delete(key);
  }

  /** Whether a record exists; true if it is unreadable. */
  #exists(path: string): boolean {
    return recoverFrom('StoreCorrupt', () => this.#records.get(path) !== undefined, true);
  }

  /** Whether a record is valid; false if it is unreadable. */
  #isValid(path: string): boolean {
    return recoverFrom('StoreCorrupt', () => this.#find(path) !== undefined, false);
  }

  async #sweepAll(): Promise<void> {
    while (!this.#isClosed) {
      const expired = this.#oldestExpired();
      if (expired.length === 0) return;
      const revision = await this.#options.store.commit({
        // the compares protect records whose token was reused in the meantime
        compares: expired,
        writes: expired.map(({ key }) => ({ op: 'delete', key })),
      });
      await this.#records.waitFor(revision);
    }
  }

  #oldestExpired(): Compare[] {
    const expired: Compare[] = [];
    const surplus = this.#written.size - LIMITS.idempotency_entries_max;
    for (const [key, modRevision] of this.#written) {
      if (expired.length === LIMITS.store_commit_writes_max) break;
      if (expired.length >= surplus && this.#isValid(key)) break;
      expired.push({ key, modRevision });
    }
    return expired;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#timer);
    await this.#sweeping;
    await this.#records[Symbol.asyncDispose]();
  }
}

/** Records a change; an unchanged record keeps its position. */
function add(written: Map<string, number>, { key, modRevision }: Entry): void {
  if (written.get(key) === modRevision) return;
  written.delete(key);
  written.set(key, modRevision);
}
