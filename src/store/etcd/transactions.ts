import { deadlineIn, type Deadline } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { Connection, Send } from './connection.js';
import { TransientFailure } from './failures.js';
import type { Transaction } from './layout.js';
import type { Marker, Markers } from './markers.js';
import type { Comparison, TxnRequest, TxnResponse } from './protocol.js';

export interface Outcome {
  readonly result: 'applied' | 'conflict' | 'fenced';
  readonly revision: number;
}

/** A commit leaves its marker empty; this value says that it was cancelled instead. */
const CANCELLED = Buffer.from('cancelled');

const isUnused = ({ key, version }: Marker): Comparison => ({ key, target: 'VERSION', version });

function toRequest({ compares, writes, fence }: Transaction, marker?: Marker): TxnRequest {
  return {
    compare: [...compares, ...(fence ? [fence] : []), ...(marker ? [isUnused(marker)] : [])],
    success: marker ? [...writes, { put: { key: marker.key, lease: marker.lease } }] : [],
    failure: [marker, fence].flatMap((one) => (one ? { range: { key: one.key } } : [])),
  };
}

function toOutcome({ fence }: Transaction, response: TxnResponse): Outcome {
  const revision = Number(response.header.revision);
  if (response.succeeded) return { result: 'applied', revision };
  const found = Number(response.responses.at(-1)?.range?.kvs[0]?.modRevision ?? 0);
  return { result: fence && fence.modRevision !== found ? 'fenced' : 'conflict', revision };
}

/** Applies each transaction at most once, and finds out whether it did when an answer is lost. */
export class Transactions {
  readonly #connection: Connection;
  readonly #markers: Markers;

  constructor(connection: Connection, markers: Markers) {
    this.#connection = connection;
    this.#markers = markers;
  }

  /** @throws StoreOutcomeUnknown; after any other error nothing was applied */
  async run(transaction: Transaction, deadline: Deadline): Promise<Outcome> {
    if (transaction.writes.length === 0) {
      const response = await this.#connection.call('Txn', toRequest(transaction), deadline);
      return toOutcome(transaction, response);
    }
    const attempt = (send: Send): Promise<Outcome> => this.#attempt(send, transaction, deadline);
    try {
      return await this.#connection.persist(attempt, deadline);
    } catch (error) {
      if (!isKeyspanError(error, 'StoreSessionLost')) throw error;
      // etcd does not say which lease is missing; this attempt has a new one for its marker
      return await this.#connection.persist(attempt, deadline);
    }
  }

  async #attempt(send: Send, transaction: Transaction, deadline: Deadline): Promise<Outcome> {
    const marker = await this.#markers.take(deadline);
    try {
      const response = await send('Txn', toRequest(transaction, marker));
      // a marker that was deleted with its lease is no conflict
      const [found] = response.responses[0]?.range?.kvs ?? [];
      if (!response.succeeded && Number(found?.version ?? 0) !== marker.version) {
        throw new KeyspanError('StoreSessionLost');
      }
      this.#markers.release(marker, { isWritten: response.succeeded });
      return toOutcome(transaction, response);
    } catch (error) {
      const revision = await this.#settle(marker, error, deadline);
      if (revision === undefined) throw error;
      return { result: 'applied', revision };
    }
  }

  /** @returns the revision of a transaction that was applied although it failed with `error` */
  async #settle(marker: Marker, error: unknown, deadline: Deadline): Promise<number | undefined> {
    if (isKeyspanError(error, 'StoreSessionLost')) this.#markers.discard(marker);
    const isLost = error instanceof TransientFailure && error.mayHaveApplied;
    // etcd applies the transaction that exceeds its quota, and then answers that it is full
    if (!isLost && !isKeyspanError(error, 'StoreFull')) {
      this.#markers.release(marker, { isWritten: false });
      return undefined;
    }
    // a process that was suspended beyond the deadline still gets time to ask
    const last = Math.max(deadline, deadlineIn(this.#connection.timeoutMs / 4));
    try {
      if (isLost) await this.#cancel(marker, last);
      return await this.#readResult(marker, { mustBeUsed: isLost }, last);
    } catch (cause) {
      throw new KeyspanError('StoreOutcomeUnknown', undefined, { cause });
    }
  }

  /** Uses up the marker, so that a transaction that is still under way can no longer succeed. */
  async #cancel(marker: Marker, deadline: Deadline): Promise<void> {
    const success = [{ put: { key: marker.key, value: CANCELLED, lease: marker.lease } }];
    await this.#connection.call('Txn', { compare: [isUnused(marker)], success }, deadline);
  }

  async #readResult(
    marker: Marker,
    { mustBeUsed }: { readonly mustBeUsed: boolean },
    deadline: Deadline,
  ): Promise<number | undefined> {
    const [found] = (await this.#connection.call('Range', { key: marker.key }, deadline)).kvs;
    const isWritten = found !== undefined && Number(found.version) > marker.version;
    if (mustBeUsed && !isWritten) throw new Error("the commit's marker has expired");
    this.#markers.release(marker, { isWritten });
    return isWritten && found.value.length === 0 ? Number(found.modRevision) : undefined;
  }
}
