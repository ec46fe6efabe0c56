import { newCall, type Call } from '../../core/call.js';
import { completionPart } from '../../core/completion.js';
import { hasPassed, within } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { HsmFields, HsmResults } from '../../protocol/hsm/frames.js';
import type { AuthenticatedRecord } from '../../protocol/hsm/replication-frames.js';
import type { RecordChange } from '../../protocol/hsm/key-frames.js';
import { retryOnConflict } from '../../store/change.js';
import type { ClusterState } from '../keys/cluster-state.js';
import type { LiveEntry } from '../keys/key-ledger.js';
import { requestFromAnyHsm, countCopies, type Member } from '../records/member.js';
import { sendRecord } from './record-repair.js';
import type { Replicator } from '../keys/replicator.js';
import type { KeyCopier } from './key-copier.js';
import type { Approval } from '../../protocol/hsm/user-schemas.js';

export interface RecordChangesOptions extends ClusterState {
  readonly replicator: Replicator;
  readonly copier: KeyCopier;
  /** called after each change by this daemon, even one that failed. It must not throw */
  readonly settled: (id: HsmKeyId) => void;
}

type Op = 'record-prepare';
/** As much of a user's session as a change needs. */
interface PreparingSession {
  run(operation: Op, fields: HsmFields<Op>, call: Call, key: HsmKeyId): Promise<HsmResults[Op]>;
}

/**
 * Changes the records of keys: shares, labels and attributes. One HSM approves the change and
 * authenticates the new record. One commit then stores it in the ledger, provided that the entry
 * has not changed, and every HSM applies it. Once it is committed, losing an HSM cannot undo the
 * change.
 */
export class RecordChanges {
  readonly #options: RecordChangesOptions;
  /** serializes this daemon's changes to each key */
  readonly #turns = new KeyedQueue<HsmKeyId>({
    waiting: LIMITS.create_concurrent_max,
    refusal: 'VaultBusy',
  });
  /** the keys whose new records are being committed or sent to the HSMs */
  readonly #spreading = new Set<HsmKeyId>();

  constructor(options: RecordChangesOptions) {
    this.#options = options;
  }

  /** Whether this daemon is changing the key, and so will update the HSMs itself. */
  isChanging(id: HsmKeyId): boolean {
    return this.#turns.has(id);
  }

  /** The keys whose newest record may be in the ledger, but on no HSM yet. */
  listSpreading(): HsmKeyId[] {
    return [...this.#spreading];
  }

  /**
   * Changes a record and returns once enough active HSMs have applied it. The other HSMs are not
   * used for this key until they have it.
   * @param session the caller's session, usually the owner's
   * @param approval the quorum approval, if the key requires one
   * @throws an HSM's refusal; VaultKeyMissing; VaultNotDurable, in which case the change may still
   * be committed; StoreConflict after too many concurrent changes; KeyspanRefused while the store
   * is an old copy; VaultTimeout
   */
  async change(
    session: PreparingSession,
    id: HsmKeyId,
    change: RecordChange,
    call: Call,
    approval?: Approval,
  ): Promise<void> {
    const decide = (): Promise<void> => this.#decide(session, id, { change, approval }, call);
    await this.inTurn(id, () => decide().finally(() => this.#spreading.delete(id)));
  }

  /**
   * Reverts a key's record to the one in an earlier masked copy, under a new revision.
   * @returns the new revision
   * @throws the same errors as `change`
   */
  async revertRecord(id: HsmKeyId, masked: Uint8Array, call: Call): Promise<number> {
    const { ledger, age } = this.#options;
    let revision = 0;
    const revert = async (): Promise<void> => {
      const from = await ledger.liveEntry(id);
      revision = from.entry.revision + 1;
      const fields = { masked, revision, stamp: age.watermarkAt(ledger.revision + 1) };
      const { record } = await requestFromAnyHsm(this.#options.members(), 'key-renew', fields);
      await this.#impose(from, record, call);
    };
    await this.inTurn(id, () => retryOnConflict(revert));
    return revision;
  }

  /**
   * Drops a key's share for a user who does not exist. A key that is not live is left alone.
   * @param judges HSMs that lack the user, and have missed no change to it
   * @throws the same errors as `change`
   */
  async dropShare(id: HsmKeyId, username: string, judges: readonly Member[]): Promise<void> {
    const { ledger, members, age } = this.#options;
    const extract = () => requestFromAnyHsm(members(), 'record-extract', { keyId: id });
    const drop = async (): Promise<void> => {
      if (!(await ledger.areLive([id]))) return;
      const from = await ledger.liveEntry(id);
      const { masked } = from.entry.record ?? (await extract());
      const revision = from.entry.revision + 1;
      await age.settled();
      age.requireCurrent();
      const fields = { masked, username, revision, stamp: age.watermarkAt(ledger.revision + 1) };
      const { record } = await requestFromAnyHsm(judges, 'record-unshare', fields);
      if (record) await this.#impose(from, record, newCall());
    };
    await this.inTurn(id, () => retryOnConflict(drop));
  }

  /** Commits a record that no user has asked for, however few HSMs are in service. */
  async #impose(from: LiveEntry, record: AuthenticatedRecord, call: Call): Promise<void> {
    const isCommitted = await this.#options.ledger.updateRecord(from, record);
    if (!isCommitted) throw new KeyspanError('StoreConflict');
    await this.#distribute(from.id, record, call).catch((error: unknown) => {
      // offline HSMs get the record when they come back
      if (!isKeyspanError(error, 'VaultNotDurable')) throw error;
    });
  }

  /** Runs other work on a key, such as its deletion, between the changes of its record. */
  async inTurn(id: HsmKeyId, work: () => Promise<void>): Promise<void> {
    try {
      await this.#turns.run(id, work);
    } finally {
      this.#options.settled(id);
    }
  }

  /**
   * Has an HSM approve the change and commits it. Retries after a concurrent change, or if the HSM
   * had an old record.
   */
  async #decide(
    session: PreparingSession,
    id: HsmKeyId,
    request: { readonly change: RecordChange; readonly approval: Approval | undefined },
    call: Call,
  ): Promise<void> {
    const { ledger, replicator, members, age, keyUsers, step } = this.#options;
    const sharedWith = (request.change.share ?? []).map((name) => name.toLowerCase());
    await age.settled();
    await retryOnConflict(async () => {
      if (hasPassed(call.deadline)) throw new KeyspanError('VaultTimeout');
      age.requireCurrent();
      await replicator.waitForEnough(call);
      const counted = members();
      const from = await ledger.liveEntry(id);
      // the commit will have a higher revision than the current one
      const fields = { keyId: id, ...request, stamp: age.watermarkAt(ledger.revision + 1) };
      using claim = keyUsers.claim(call.deadline);
      await claim.declare({ sharedWith });
      const prepared = await session.run('record-prepare', fields, call, id);
      const commit = (): Promise<boolean> => {
        this.#spreading.add(id);
        return ledger.updateRecord(from, prepared, completionPart(call));
      };
      await step?.('change.prepared');
      if (prepared.revision !== from.entry.revision + 1) {
        await this.#reconcile(call.servedBy);
      } else if (await claim.commit(commit)) {
        await step?.('change.committed');
        await this.#distribute(id, prepared, call).catch(async (error: unknown) => {
          if (!counted.some(({ isLeaving }) => isLeaving)) throw error;
          // an HSM has left in the meantime, so fewer copies are needed or another one replaces it
          await replicator.waitForEnough(call).catch(() => Promise.reject(error));
          await this.#distribute(id, prepared, call);
        });
        await step?.('change.spread');
        return;
      }
      throw new KeyspanError('StoreConflict');
    });
  }

  /** Repairs an HSM whose record differs from the ledger's. */
  async #reconcile(id: HsmId | undefined): Promise<void> {
    const { members, copier } = this.#options;
    const member = members().find((one) => one.id === id);
    if (member?.isReachable) await copier.catchUp(member);
  }

  async #distribute(id: HsmKeyId, record: AuthenticatedRecord, call: Call): Promise<void> {
    const { ledger, members, missingCopies, needed, inFlight } = this.#options;
    const having = new Set<HsmId>();
    const countActive = (): number =>
      countCopies(
        members().filter((one) => one.channel && having.has(one.id)),
        members(),
      );
    const targets = members().filter((member) => member.isReachable);
    let enough = (): void => undefined;
    const reached = new Promise<void>((resolve) => {
      enough = resolve;
    });
    const all = targets.map(async (member) => {
      if (!(await this.#send(member, id, record, call))) return;
      having.add(member.id);
      if (countActive() >= needed()) enough();
    });
    inFlight.track(id, Promise.all(all));
    const settled = Promise.race([reached, Promise.all(all)]);
    await within(settled, call.deadline, 'a record change').catch(() => undefined);
    // a restore has deleted the key since the commit, so no HSM needs the record
    if (ledger.get(id)?.state !== 'live') return;
    // mark them before responding, so that no HSM uses the old record
    const behind = members().filter((member) => !having.has(member.id) && isServing(member));
    for (const member of behind) missingCopies.markMissing(member.id, [id]);
    const active = countActive();
    if (active >= needed()) return;
    const count = `${active} of ${needed()}`;
    const message = `the change is committed, but only ${count} HSMs have it so far`;
    throw new KeyspanError('VaultNotDurable', message);
  }

  async #send(
    member: Member,
    id: HsmKeyId,
    record: AuthenticatedRecord,
    call: Call,
  ): Promise<boolean> {
    const { ledger, missingCopies, repair, log } = this.#options;
    try {
      await sendRecord(member, id, ledger, call.requestId);
      if (ledger.get(id)?.revision === record.revision) missingCopies.markPresent(member.id, [id]);
      return true;
    } catch (error) {
      log.warn({ err: error, hsm: member.id, key: id }, 'an HSM did not apply a changed record');
      // a dead HSM catches up when it restarts; a running one must be repaired
      if (!isKeyspanError(error, 'KeyspanConnection')) repair(member, 'it has an old record');
      return false;
    }
  }
}

/** Whether the HSM is using keys or soon will be, and so must not have an old record. */
const isServing = (member: Member): boolean => member.isReachable || member.channel !== undefined;
