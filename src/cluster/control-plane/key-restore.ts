import type { Call } from '../../core/call.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import { wasNotStored } from '../../core/errors/retryable.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { inBatches } from '../../core/tasks/batch.js';
import { retry } from '../../core/tasks/retry.js';
import type { PreparedKey } from '../../core/vault.js';
import { requestFromAnyHsm } from '../records/member.js';
import type { RestoredKey } from '../keys/replicator.js';
import type { RunningCluster } from '../running-cluster.js';
import type { LedgerEntry } from '../keys/key-ledger.js';

type PresentKeys = ReadonlyMap<HsmKeyId, { readonly entry: LedgerEntry }>;

/** A key as it was when a snapshot or a backup was taken. */
export interface EarlierKey {
  readonly entry: LedgerEntry;
  /** undefined if no HSM had it */
  readonly masked: Uint8Array | undefined;
  /**
   * the newest revision that has this record; each restore of a changed record creates a new
   * revision
   */
  revision: number;
}

/** The HSM keys that were created or deleted since a snapshot. */
export interface KeyDifferences {
  /** new keys, to be destroyed */
  readonly added: readonly HsmKeyId[];
  /** deleted keys, to be restored */
  readonly deleted: readonly HsmKeyId[];
}

/** How many keys are restored at a time. Requests to the HSMs wait behind them. */
const CONCURRENCY = 8;
const RETRY_MS = 20;

/**
 * Processes several items concurrently. It waits for all running work to finish, even after an
 * error.
 * @throws the first error
 */
async function forEach<T>(items: readonly T[], work: (item: T) => Promise<void>): Promise<void> {
  const open = [...items];
  const worker = async (): Promise<void> => {
    for (let item = open.pop(); item !== undefined; item = open.pop()) await work(item);
  };
  const outcomes = await Promise.allSettled(Array.from({ length: CONCURRENCY }, worker));
  for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason;
}

/**
 * Restores the keys of one cluster to a snapshot or a backup. A deleted key is first copied to the
 * HSMs; the caller then commits `part` together with the records that refer to the key. Keys that
 * are still uncommitted on disposal are abandoned.
 */
export class KeyRestore implements Disposable {
  readonly #cluster: RunningCluster;
  readonly #saved: ReadonlyMap<HsmKeyId, EarlierKey>;
  readonly #prepared = new Map<HsmKeyId, { key: PreparedKey; revision: number }>();

  constructor(cluster: RunningCluster, saved: ReadonlyMap<HsmKeyId, EarlierKey>) {
    this.#cluster = cluster;
    this.#saved = saved;
  }

  differences(present: PresentKeys): KeyDifferences {
    const { clusterKey } = this.#cluster.record;
    return {
      added: [...present.keys()].filter((id) => !this.#saved.has(id) && id !== clusterKey),
      deleted: [...this.#saved].flatMap(([id, { masked }]) =>
        masked && !present.has(id) ? [id] : [],
      ),
    };
  }

  /**
   * Copies deleted keys to the HSMs.
   * @throws KeyspanError VaultNotDurable, VaultUnavailable
   */
  async prepare(ids: readonly HsmKeyId[]): Promise<void> {
    const open = ids.filter((id) => !this.#prepared.has(id));
    for (const batch of inBatches(open, CONCURRENCY)) await this.#restoreBatch(batch);
  }

  /** Copies one batch of keys, retrying if HSMs are lost in the meantime. */
  async #restoreBatch(ids: readonly HsmKeyId[]): Promise<void> {
    const { replicator, ledger } = this.#cluster;
    const deadline = deadlineIn(2 * LIMITS.request_timeout_ms);
    const restore = async (): Promise<void> => {
      const call: Call = { requestId: 'restore', deadline };
      const returning = await Promise.all(ids.map((id) => this.#prepareKey(id)));
      const { keys } = await replicator.restoreKeys(returning, call);
      for (const [at, key] of keys.entries()) {
        const revision = returning[at]?.entry.revision ?? 1;
        this.#prepared.set(key.id, { key, revision });
      }
    };
    const beforeRetry = (): Promise<unknown> => pause(RETRY_MS).then(() => ledger.refresh());
    await retry(restore, { when: wasNotStored, deadline, beforeRetry });
  }

  /**
   * Prepares a deleted key with its record from the snapshot. An offline HSM may still have a copy
   * with a later record, in which case the key is restored under an even higher revision.
   */
  async #prepareKey(id: HsmKeyId): Promise<RestoredKey> {
    const { members, ledger, watermarkAt } = this.#cluster;
    const { entry, masked } = this.#saved.get(id) as EarlierKey;
    const { proof } = entry;
    if (!masked || !proof) throw new KeyspanError('VaultKeyMissing');
    const last = ledger.get(id)?.revision ?? entry.revision;
    if (last <= entry.revision) return { id, masked, entry: { ...entry, proof } };
    const revision = last + 1;
    const fields = { masked, revision, stamp: watermarkAt(ledger.revision + 1) };
    const renewed = await requestFromAnyHsm(members, 'key-renew', fields);
    const { digest, masked: record } = renewed.record;
    const reachable = members.filter(({ isReachable }) => isReachable);
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    // failures are ignored: such an HSM later rejects the key and is then repaired
    await Promise.allSettled(
      reachable.map((member) => member.ask('discard', { keyId: id }, deadline)),
    );
    const returned = { ...entry, proof, revision, record: { digest, masked: record } };
    return { id, masked: renewed.masked, entry: returned };
  }

  /**
   * The part of a commit that destroys a new key or makes a prepared one live.
   * @throws VaultKeyMissing if the key is already gone
   */
  part(id: HsmKeyId): CommitPart {
    return this.#prepared.get(id)?.key.part ?? this.#cluster.ledger.tombstone(id);
  }

  /** Called after the commit of `part`. */
  committed(id: HsmKeyId): void {
    const prepared = this.#prepared.get(id);
    const saved = this.#saved.get(id);
    if (!prepared || !saved) return;
    prepared.key.committed();
    saved.revision = prepared.revision;
    this.#prepared.delete(id);
  }

  /** Reverts the changed records of keys that were never deleted. */
  async revertRecords(present: PresentKeys): Promise<void> {
    const changed = [...this.#saved].flatMap(([id, saved]) => {
      const now = present.get(id);
      const { masked } = saved;
      return now && masked && now.entry.revision !== saved.revision ? [{ id, saved, masked }] : [];
    });
    await forEach(changed, async ({ id, saved, masked }) => {
      const deadline = deadlineIn(LIMITS.request_timeout_ms);
      const call: Call = { requestId: 'restore', deadline };
      try {
        saved.revision = await this.#cluster.records.revertRecord(id, masked, call);
      } catch (error) {
        // a request deleted the key in the meantime
        if (!isKeyspanError(error, 'VaultKeyMissing')) throw error;
      }
    });
  }

  [Symbol.dispose](): void {
    for (const { key } of this.#prepared.values()) key.abandon();
    this.#prepared.clear();
  }
}
