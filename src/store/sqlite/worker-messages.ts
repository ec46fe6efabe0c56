import type { CommitPart } from '../../core/commit.js';
import type { ErrorCode } from '../../core/errors.js';
import type { ErrorDetail } from '../../core/errors/detail.js';
import type { RangeOptions, WatchBatch } from '../store.js';
import type { AppliedLogs } from './found-logs.js';

/** A request to the worker thread. */
export type WorkerOperation =
  | { readonly op: 'get'; readonly key: string }
  | { readonly op: 'range'; readonly prefix: string; readonly options: RangeOptions }
  | { readonly op: 'commit'; readonly part: CommitPart }
  | { readonly op: 'backlog'; readonly prefix: string; readonly afterRevision: number }
  | { readonly op: 'compact'; readonly revision: number };

export interface WorkerRequest {
  readonly id: number;
  readonly operation: WorkerOperation;
}

export interface WorkerFailure {
  readonly code: ErrorCode;
  readonly message: string;
  readonly detail?: ErrorDetail | undefined;
}

export type WorkerResponse =
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly failure: WorkerFailure };

/** A transaction that has ended: its durable commits in order, and the responses. */
export interface Outcome {
  readonly batches: readonly WatchBatch[];
  readonly answers: readonly WorkerResponse[];
  /** whether a failed transaction is still in the file, so that even a read may change the file */
  readonly isRollbackDue: boolean;
}

/** A message from the worker thread. */
export type WorkerMessage =
  | {
      readonly type: 'opened';
      readonly storeId: string;
      readonly openedAt: number;
      readonly mark: string;
      readonly applied: AppliedLogs | undefined;
    }
  | { readonly type: 'refused'; readonly failure: WorkerFailure }
  | ({ readonly type: 'done' } & Outcome)
  /** the thread answers no more requests, but keeps the file's lock until it is closed */
  | { readonly type: 'stopped'; readonly reason: string }
  | { readonly type: 'closed' };

export const isWrite = (operation: WorkerOperation): boolean =>
  operation.op === 'compact' || (operation.op === 'commit' && operation.part.writes.length > 0);
