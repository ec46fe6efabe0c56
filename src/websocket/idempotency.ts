import { createHash } from 'node:crypto';
import type { Completion, RequestIdentity } from '../core/completion.js';
import { KeyspanError } from '../core/errors.js';
import { LIMITS } from '../core/limits.js';

interface Entry {
  readonly request: string;
  readonly answer: Promise<unknown>;
  readonly expiresMs: number;
}

/** Completed requests, kept in the store so that they survive a daemon restart. */
export interface CompletedRequests {
  of(request: RequestIdentity): Completion;
}

/**
 * Serializes what must match in a retried request.
 * @throws SerializationException for values that CBOR has and JSON lacks: cycles, huge integers
 */
export function serializeRequest(content: unknown): string {
  try {
    return JSON.stringify(sortFields(content));
  } catch (cause) {
    throw new KeyspanError('SerializationException', undefined, { cause });
  }
}

function sortFields(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortFields);
  if (typeof value !== 'object' || value === null) return value;
  if (value instanceof Uint8Array || value instanceof Date) return value;
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(fields.map(([name, field]) => [name, sortFields(field)]));
}

const hash = (text: string): string => createHash('sha256').update(text).digest('base64');

/**
 * Remembers the responses to mutating requests that have an idempotency token, for ten minutes. A
 * client that loses its connection before the response arrives retries the request, and the retry
 * must not create a second key. Store commits also record the request, in case the daemon restarts.
 */
export class Idempotency {
  readonly #now: () => number;
  readonly #completed: CompletedRequests | undefined;
  readonly #responses = new Map<string, Entry>();

  /** @param now monotonic milliseconds */
  constructor(now: () => number, completed?: CompletedRequests) {
    this.#now = now;
    this.#completed = completed;
  }

  /**
   * Runs `work` once per principal and token. A failed request is forgotten, because it changed
   * nothing and may be retried.
   * @throws KeyspanError ValidationException if the token was used with a different request
   */
  run<T>(
    key: RequestIdentity & {
      /** the HSM user's session; a result from one session is useless in another */
      readonly login?: string | undefined;
    },
    work: (completion: Completion | undefined, identity: RequestIdentity) => Promise<T>,
  ): Promise<T> {
    const { principal, token, login = '' } = key;
    const name = JSON.stringify([principal, login, token]);
    const request = hash(key.request);
    const known = this.#responses.get(name);
    if (known && known.expiresMs > this.#now()) {
      if (known.request === request) return known.answer as Promise<T>;
      throw new KeyspanError('ValidationException', 'the token was used with another request');
    }
    this.#evict();
    const identity = { principal, token, request };
    const answer = work(this.#completed?.of(identity), identity);
    const expiresMs = this.#now() + LIMITS.idempotency_ttl_ms;
    const remembered = { request, answer, expiresMs };
    this.#responses.set(name, remembered);
    answer.catch(() => {
      // a newer entry may have replaced it
      if (this.#responses.get(name) === remembered) this.#responses.delete(name);
    });
    return answer;
  }

  /** Removes the oldest entries. The map is ordered by expiry. */
  #evict(): void {
    const now = this.#now();
    for (const [name, { expiresMs }] of this.#responses) {
      const full = this.#responses.size >= LIMITS.idempotency_entries_max;
      if (!full && expiresMs > now) return;
      this.#responses.delete(name);
    }
  }
}
