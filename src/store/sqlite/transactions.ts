// Runs the store's requests, and gets over errors of the disk (src/store/DESIGN.md, "Disk errors").
import { assert } from '../../core/assert.js';
import { isKeyspanError } from '../../core/errors.js';
import type { UnavailableCause } from '../../core/errors/detail.js';
import { toUnavailableDetail } from '../../core/errors/unavailable.js';
import type { WatchBatch } from '../store.js';
import type { SqliteDatabase } from './sqlite-database.js';
import { getResultCode } from './sqlite-driver.js';
import {
  isWrite,
  type Outcome,
  type WorkerFailure,
  type WorkerOperation,
  type WorkerRequest,
  type WorkerResponse,
} from './worker-messages.js';

/** SQLite does not pass on the system's error, so a used-up quota looks like an I/O error. */
const DISK_ERRORS: Readonly<Record<string, UnavailableCause>> = {
  SQLITE_FULL: 'disk-full',
  SQLITE_IOERR: 'disk-error',
  SQLITE_CANTOPEN: 'store-failed',
};

const classifyDiskError = (error: unknown): UnavailableCause | undefined =>
  DISK_ERRORS[getResultCode(error) ?? ''];

export const describeError = (error: unknown): string =>
  error instanceof Error ? error.message : String(error);

export function toFailure(error: unknown): WorkerFailure {
  if (isKeyspanError(error)) return { code: error.code, message: error.message };
  const cause = classifyDiskError(error);
  const message = `The store could not use its files: ${describeError(error)}.`;
  return { code: 'StoreFailed', message, detail: cause && toUnavailableDetail(cause) };
}

function perform(db: SqliteDatabase, operation: WorkerOperation, batches: WatchBatch[]): unknown {
  const published = (batch: WatchBatch | undefined): number => {
    if (batch) batches.push(batch);
    return db.revision;
  };
  switch (operation.op) {
    case 'get':
      return db.get(operation.key);
    case 'range':
      return db.range(operation.prefix, operation.options);
    case 'commit':
      return published(db.commit(operation.part));
    case 'backlog':
      return db.backlog(operation.prefix, operation.afterRevision);
    case 'compact':
      return db.compact(operation.revision);
  }
}

function answer(db: SqliteDatabase, request: WorkerRequest, batches: WatchBatch[]): WorkerResponse {
  try {
    return { id: request.id, result: perform(db, request.operation, batches) };
  } catch (error) {
    // an expected error wrote nothing; any other fails the whole transaction
    if (!isKeyspanError(error)) throw error;
    return { id: request.id, failure: toFailure(error) };
  }
}

const refuse = (requests: readonly WorkerRequest[], error: unknown): WorkerResponse[] =>
  requests.map(({ id }) => ({ id, failure: toFailure(error) }));

function createDoubtError(cause: unknown): Error {
  const problem = 'the disk has failed to flush a change, which may or may not be stored';
  return new Error(`${problem} (${describeError(cause)})`, { cause });
}

export class Transactions {
  readonly #db: SqliteDatabase;
  /** of the last commit that was acknowledged */
  #revision: number;
  #isRollbackDue = false;

  constructor(db: SqliteDatabase) {
    this.#db = db;
    this.#revision = db.revision;
  }

  /**
   * Runs many requests in one transaction, so that they share its flushes.
   * @throws if the store cannot go on, because the file is damaged or a commit is in doubt
   */
  run(requests: readonly WorkerRequest[]): Outcome {
    const batches: WatchBatch[] = [];
    let answers: WorkerResponse[] = [];
    try {
      if (this.#isRollbackDue) this.#finishRollback();
      this.#db.begin();
      answers = requests.map((request) => answer(this.#db, request, batches));
      this.#db.end();
    } catch (error) {
      if (!classifyDiskError(error)) throw error;
      if (this.#isRollbackDue || this.#recover() === 'undone') return this.#fail(requests, error);
    }
    this.#revision = this.#db.revision;
    return { batches, answers, isRollbackDue: false };
  }

  #finishRollback(): void {
    this.#db.rollback();
    assert(this.#db.revision === this.#revision, 'the journal undoes the failed transaction');
    this.#isRollbackDue = false;
  }

  /** Decides a transaction that an error of the disk has interrupted. */
  #recover(): 'undone' | 'committed' {
    const { hasJournal } = this.#db;
    try {
      this.#db.rollback();
    } catch (error) {
      if (!classifyDiskError(error) || !hasJournal) throw error;
      this.#isRollbackDue = true;
      return 'undone';
    }
    if (this.#db.revision === this.#revision) return 'undone';
    // only the flush of the emptied journal has failed, so a power failure could still undo it
    try {
      this.#db.flush();
    } catch (error) {
      throw createDoubtError(error);
    }
    return 'committed';
  }

  /** Refuses the writes of an undone transaction, and repeats its reads without them. */
  #fail(requests: readonly WorkerRequest[], error: unknown): Outcome {
    const writes = requests.filter(({ operation }) => isWrite(operation));
    const reads = requests.filter(({ operation }) => !isWrite(operation));
    if (writes.length === 0 || reads.length === 0) {
      return { batches: [], answers: refuse(requests, error), isRollbackDue: this.#isRollbackDue };
    }
    const outcome = this.run(reads);
    return { ...outcome, answers: [...refuse(writes, error), ...outcome.answers] };
  }
}
