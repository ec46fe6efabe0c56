import type { Call } from '../../core/call.js';
import { joinParts, type CommitPart } from '../../core/commit.js';
import { completionPart, type CompletionResult } from '../../core/completion.js';
import { deadlineIn, within } from '../../core/deadline.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { hasCode } from '../../core/errors/retryable.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { CreatedKey } from '../../protocol/hsm/key-frames.js';
import { retryOnConflict } from '../../store/change.js';
import type { ClusterState } from '../keys/cluster-state.js';
import type { GenerateAll, PreparedKeys, Replicator } from '../keys/replicator.js';
import type { RecordChanges } from '../repair/record-changes.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import type { Recipients, UserClaim } from '../keys/key-users.js';
import type { ObjectIds, ObjectPlan } from './object-plans.js';
import { UserObjects, type MayDestroy, type ObjectChange, type Prepare } from './user-objects.js';
import { USER_PURPOSE } from '../keys/key-ledger.js';
import { Capacity } from './capacity.js';
import { deletedInDestination } from './lost-key-transfer.js';

interface LeaderObjectsOptions extends ClusterState {
  readonly replicator: Replicator;
  readonly records: RecordChanges;
  /** throws in limited-write mode */
  readonly requireWritable: () => void;
}

interface CommitOptions extends Pick<ObjectPlan, 'sources'> {
  /** further parts of the commit */
  readonly done?: () => CommitPart[];
}

/** Replicates and commits the changes to HSM users' token objects. */
export class LeaderObjects extends UserObjects<LeaderObjectsOptions> {
  /** created on first use, because it reads the whole ledger */
  #capacity: Capacity | undefined;

  protected override isSettled(id: HsmKeyId): boolean {
    const { ledger, records } = this.options;
    return ledger.get(id)?.state === 'live' ? !records.isChanging(id) : super.isSettled(id);
  }

  /** Each attempt uses new ids. */
  async createOnTokens({ make, ...plan }: ObjectPlan, call: Call): Promise<ObjectIds[]> {
    // a retried request whose first response was lost: return the existing objects
    if (call.completion?.result) return fromCompletionResult(call.completion.result);
    const name = await this.allocateNames(plan.count);
    const ids = await this.#create(
      plan,
      (ids) => make({ names: name(ids), stamp: this.nextWatermark() }, call),
      call,
      (ids) => toCompletionResult(name(ids)),
    );
    return name(ids);
  }

  /** Turns a session key into a token object. */
  async keep(session: ClusterSession, fromId: HsmKeyId, call: Call): Promise<void> {
    const make = async ([keyId]: readonly HsmKeyId[]): Promise<CreatedKey[]> => {
      const fields = { fromId, keyId: keyId as HsmKeyId, stamp: this.nextWatermark() };
      return [await session.run('key-keep', fields, call, fromId)];
    };
    await this.#create({ count: 1, hasQuotas: true }, make, call);
    await session.run('key-drop', { keyId: fromId }, call, fromId).catch((error: unknown) => {
      if (!isSessionKeyGone(error)) throw error;
    });
    session.sessionKeys.delete(fromId);
  }

  /** @param toResult what a retried request is told */
  async #create(
    plan: Omit<ObjectPlan, 'make'>,
    make: (ids: readonly HsmKeyId[]) => Promise<CreatedKey[]>,
    call: Call,
    toResult?: (ids: readonly HsmKeyId[]) => CompletionResult,
  ): Promise<readonly HsmKeyId[]> {
    const { count, hasQuotas, sources, oneCopyIsEnough = false, purpose = USER_PURPOSE } = plan;
    this.options.requireWritable();
    using claim = this.options.keyUsers.claim(call.deadline);
    const generate: GenerateAll = async (ids) => {
      const keys = await make(ids);
      await claim.declare(findRecipients(keys), ids);
      return keys.map(asMasked);
    };
    const prepared = await this.options.replicator.createAll(
      { purpose, count, oneCopyIsEnough },
      generate,
      call,
    );
    const ids = prepared.keys.map(({ id }) => id);
    if (hasQuotas) await this.#admit(prepared, purpose);
    const done = (): CommitPart[] => [completionPart(call, toResult?.(ids))];
    await this.#commit(prepared, claim, { sources, done });
    return ids;
  }

  /** @throws KeyspanError HsmFull, after abandoning the keys */
  async #admit({ keys }: PreparedKeys, purpose: string): Promise<void> {
    const ids = keys.map(({ id }) => id);
    try {
      await (this.#capacity ??= new Capacity(this.options)).admit(ids, purpose);
    } catch (error) {
      for (const key of keys) key.abandon();
      throw error;
    }
  }

  /** Commits the keys and waits briefly for slower HSMs to get them too. */
  async #commit(
    { keys, settled }: PreparedKeys,
    claim: UserClaim,
    { sources = [], done = () => [] }: CommitOptions = {},
  ): Promise<void> {
    const { store, ledger } = this.options;
    let revision = 0;
    try {
      const parts = keys.map(({ part }) => part);
      revision = await claim.commit(async () => {
        if (!(await ledger.areLive(sources))) throw new KeyspanError('HsmKeyNotFound');
        return await store.commit(joinParts(...parts, ...done()));
      });
    } catch (error) {
      for (const key of keys) key.abandon();
      throw error;
    }
    for (const key of keys) key.committed();
    const shown = Promise.all([settled, ledger.reached(revision)]);
    await within(shown, deadlineIn(LIMITS.key_settle_ms), 'copies').catch(() => undefined);
  }

  /**
   * Imports a key from a cluster of the same family.
   * @param claim has the key's users
   * @throws KeyspanError KeyspanRefused for a key that was deleted here
   */
  async importKey(
    { id, purpose }: { readonly id: HsmKeyId; readonly purpose: string },
    made: HsmResults['generate'],
    claim: UserClaim,
    call: Call,
  ): Promise<void> {
    const { ledger, replicator } = this.options;
    await ledger.refresh();
    const state = ledger.get(id)?.state;
    // another request has just copied it
    if (state === 'live') return;
    if (state !== undefined) throw deletedInDestination();
    this.options.requireWritable();
    const prepared = await replicator.importKey(id, made, purpose, call);
    await this.#admit(prepared, purpose);
    await this.#commit(prepared, claim);
  }

  async changeOnTokens(request: ObjectChange, run: Prepare, call: Call): Promise<void> {
    this.options.requireWritable();
    const { gate, records } = this.options;
    const { keyId, change, approval } = request;
    const session = { run: (_: unknown, fields: Parameters<Prepare>[0]) => run(fields, call) };
    await gate
      .pass(() => records.change(session, keyId, change, call, approval))
      .catch(asKeyNotFound);
  }

  async deleteOnTokens(id: HsmKeyId, run: MayDestroy, call: Call): Promise<void> {
    this.options.requireWritable();
    const { ledger, records, discarder, store, gate } = this.options;
    let revision = 0;
    const commit = async (): Promise<void> => {
      await run({ keyId: id }, call);
      await ledger.refresh();
      revision = await store.commit(joinParts(ledger.tombstone(id), completionPart(call)));
    };
    // the commit conflicts if a restore has changed the key's entry
    await gate.pass(() => records.inTurn(id, () => retryOnConflict(commit))).catch(asKeyNotFound);
    const discarded = ledger.reached(revision).then(() => discarder.discard(id));
    await within(discarded, call.deadline, 'the deletion of copies').catch(() => undefined);
  }
}

/** A session key goes with its login and its HSM, and another request may delete it. */
const isSessionKeyGone = hasCode(
  'HsmKeyNotFound',
  'HsmNotLoggedIn',
  'KeyspanConnection',
  'VaultKeyMissing',
);

/** Reports a key that another request has just deleted as if it had never existed. */
function asKeyNotFound(error: unknown): never {
  if (!isKeyspanError(error, 'VaultKeyMissing')) throw error;
  throw new KeyspanError('HsmKeyNotFound', undefined, { cause: error });
}

/** Converts the identifiers of new objects to the result that is stored for retried requests. */
const toCompletionResult = (names: readonly ObjectIds[]): CompletionResult =>
  Object.fromEntries(names.map(({ keyId, reference }) => [reference, keyId]));
const fromCompletionResult = (kept: CompletionResult): ObjectIds[] =>
  Object.entries(kept).map(([reference, keyId]) => ({ reference, keyId: keyId as HsmKeyId }));

/** Keys that are created together have the same owner. */
function findRecipients(keys: readonly CreatedKey[]): Recipients {
  const infos = keys.flatMap(({ info }) => info ?? []);
  return { owner: infos[0]?.owner, sharedWith: infos.flatMap(({ sharedWith }) => sharedWith) };
}

function asMasked({ masked, proof }: CreatedKey): HsmResults['generate'] {
  if (!masked) throw new KeyspanError('HsmProtocol');
  return { masked, proof };
}
