import type { Call } from '../../core/call.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { HsmFields, HsmOperation, HsmResults } from '../../protocol/hsm/frames.js';
import type { KeyInfo } from '../../protocol/hsm/key-frames.js';
import { alignPages, inClientAnswer, takePage } from '../../protocol/hsm/paging.js';
import type { ServedState } from '../keys/cluster-state.js';
import type { ClusterSession } from '../sessions/cluster-session.js';
import { mergeKeys, toKeyView, type KeyView } from '../keys/key-views.js';
import type { KeysInFlight } from '../keys/keys-in-flight.js';
import type { Replicator } from '../keys/replicator.js';
import { mostDecisive } from '../sessions/failures.js';
import type { LeaderObjects } from './leader-objects.js';
import {
  planObject,
  planPair,
  type CreateFields,
  type ObjectIds,
  type ObjectPlan,
  type ObjectRequest,
  type UnnamedPair,
} from './object-plans.js';
import type { KeyChange } from './user-objects.js';

type Filter = HsmFields<'key-find'>['filter'];

/** A page of keys. */
export interface FoundKeys {
  readonly keys: readonly KeyView[];
  readonly total: number;
  readonly more: boolean;
}

/** Each HSM counts the same token keys, but only its own session keys. */
function countKeys(answers: readonly HsmResults['key-find'][]): number {
  const onToken = Math.max(...answers.map(({ total, sessionTotal = 0 }) => total - sessionTotal));
  return answers.reduce((count, { sessionTotal = 0 }) => count + sessionTotal, onToken);
}

interface KeyFinderOptions extends ServedState {
  /** absent on a follower, which leaves lists of keys to the leader */
  readonly inFlight?: KeysInFlight;
}

/** Finds and uses the keys of a cluster's HSM users, by reference. The HSMs check permissions. */
export class KeyFinder<O extends KeyFinderOptions = KeyFinderOptions> {
  protected readonly options: O;

  constructor(options: O) {
    this.options = options;
  }

  /** Finds keys that the user may see. */
  async find(
    session: ClusterSession,
    page: { readonly filter: Filter; readonly after?: string | undefined; readonly limit: number },
    call: Call,
  ): Promise<HsmResults['key-find']> {
    const [home, second] = session.sessionKeys.holders;
    if (!home || (!second && !this.options.missingCopies.missingKeys().has(home))) {
      return await session.run('key-find', { ...page, ...this.#skipped(), verbose: false }, call);
    }
    // the HSM with the first session keys lacks keys that the others have
    const { keys, total, more } = await this.compare(session, page);
    const brief = keys.map(({ id, described: { attributes, 'key-reference': reference } }) => ({
      id,
      reference,
      label: String(attributes['label']),
    }));
    return { keys: brief, total: Math.max(total, brief.length), more };
  }

  /** The HSMs get a new key before its commit, which may still fail. */
  #skipped(): Pick<HsmFields<'key-find'>, 'skip'> {
    const ids = this.options.inFlight?.uncommitted ?? [];
    return ids.length > 0 ? { skip: ids.slice(0, LIMITS.key_find_skipped_max) } : {};
  }

  /** Like `find`, but compares all HSMs and shows differences. */
  async compare(
    session: ClusterSession,
    page: { readonly filter: Filter; readonly after?: string | undefined; readonly limit: number },
  ): Promise<FoundKeys> {
    const read = (): Promise<readonly PromiseSettledResult<HsmResults['key-find']>[]> =>
      session.runOnEach('key-find', { ...page, ...this.#skipped(), verbose: true });
    const watched = await this.options.inFlight?.watch(read);
    const outcomes = watched?.result ?? (await read());
    const answers = outcomes.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
    if (answers.length === 0) throw mostDecisive(outcomes) ?? new KeyspanError('VaultUnavailable');
    const pages = answers.map(({ keys, more }) => ({ items: keys.filter(hasAllAttributes), more }));
    const lists = alignPages(pages, ({ object }) => object.reference);
    const merged = mergeKeys(lists, watched?.ids);
    const fitting = takePage(
      merged.map(({ described }) => described),
      page.limit,
      inClientAnswer(),
    );
    return {
      keys: merged.slice(0, fitting.items.length),
      total: Math.max(countKeys(answers), merged.length),
      more: fitting.more || answers.some(({ more }) => more),
    };
  }

  /**
   * Finds a key by reference, compared across all HSMs.
   * @throws KeyspanError HsmKeyNotFound
   */
  async describe(session: ClusterSession, reference: string): Promise<KeyView> {
    const filter = { reference, attributes: {} };
    const [key] = (await this.compare(session, { filter, limit: 1 })).keys;
    if (!key) throw new KeyspanError('HsmKeyNotFound');
    return key;
  }

  /**
   * Runs an operation with keys given by reference. If a cached id is stale, it is looked up again.
   */
  use<Op extends HsmOperation>(
    session: ClusterSession,
    operation: Op,
    names: readonly [string, string?],
    call: Call,
    fields: (ids: readonly [HsmKeyId, HsmKeyId | undefined]) => HsmFields<Op>,
  ): Promise<HsmResults[Op]> {
    const [first, second] = names;
    const id = session.cachedIds.get(first);
    const other = second === undefined ? undefined : session.cachedIds.get(second);
    const isKnown = id !== undefined && (second === undefined || other !== undefined);
    // not async, because extra promises are costly at thousands of calls per second
    if (!isKnown) return this.#useResolved(session, operation, names, call, fields);
    const work = session.run(operation, fields([id, other]), call, id, other);
    return work.catch((error: unknown) => {
      if (!isKeyspanError(error, 'HsmKeyNotFound')) throw error;
      for (const name of names) if (name !== undefined) session.cachedIds.delete(name);
      return this.#useResolved(session, operation, names, call, fields);
    });
  }

  async #useResolved<Op extends HsmOperation>(
    session: ClusterSession,
    operation: Op,
    [first, second]: readonly [string, string?],
    call: Call,
    fields: (ids: readonly [HsmKeyId, HsmKeyId | undefined]) => HsmFields<Op>,
  ): Promise<HsmResults[Op]> {
    const id = await this.resolve(session, first, call);
    const other = second === undefined ? undefined : await this.resolve(session, second, call);
    return await session.run(operation, fields([id, other]), call, id, other);
  }

  /**
   * Finds the id of a reference.
   * @throws KeyspanError HsmKeyNotFound
   */
  async resolve(session: ClusterSession, reference: string, call: Call): Promise<HsmKeyId> {
    const known = session.cachedIds.get(reference);
    if (known) return known;
    const filter = { reference, attributes: {} };
    const [key] = (await this.find(session, { filter, limit: 1 }, call)).keys;
    if (!key) throw new KeyspanError('HsmKeyNotFound');
    session.cachedIds.set(reference, key.id);
    return key.id;
  }
}

interface UserKeysOptions extends KeyFinderOptions {
  readonly replicator: Replicator;
  readonly objects: LeaderObjects;
}

/** Also creates, changes and deletes the keys, which only the leader may do. */
export class UserKeys extends KeyFinder<UserKeysOptions> {
  /**
   * By reference. A session key is kept by copying it, so a second copy, a change or a deletion
   * must wait until the reference leads to that copy.
   */
  readonly #turns = new KeyedQueue({
    waiting: LIMITS.keyed_queue_waiting_max,
    refusal: 'VaultBusy',
  });

  /**
   * @throws KeyspanError VaultNotDurable if fewer HSMs are active than the key-availability rule
   * requires
   */
  async requireAvailability(call: Call): Promise<void> {
    await this.options.replicator.waitForEnough(call);
  }

  async create<Op extends 'key-generate' | 'key-import' | 'key-unwrap'>(
    session: ClusterSession,
    operation: Op,
    what: ObjectRequest<Op>,
    call: Call,
  ): Promise<KeyView> {
    const [key] = await this.#createAll(session, planObject(session, operation, what), call);
    return key as KeyView;
  }

  async generatePair(
    session: ClusterSession,
    halves: UnnamedPair,
    fields: CreateFields<'key-pair-generate'>,
    call: Call,
  ): Promise<{ readonly publicKey: KeyView; readonly privateKey: KeyView }> {
    const [first, second] = await this.#createAll(session, planPair(session, halves, fields), call);
    return { publicKey: first as KeyView, privateKey: second as KeyView };
  }

  async #createAll(session: ClusterSession, plan: ObjectPlan, call: Call): Promise<KeyView[]> {
    const asCreated = new Map<HsmKeyId, KeyView>();
    const make: ObjectPlan['make'] = async (attempt, own) => {
      const keys = await plan.make(attempt, own);
      for (const { info } of keys) if (info) asCreated.set(info.id, toKeyView(info));
      return keys;
    };
    const made = await this.options.objects.createAll({ ...plan, make, hasQuotas: true }, call);
    const describe = ({ keyId, reference }: ObjectIds): Promise<KeyView> =>
      this.describeNew(session, reference, asCreated.get(keyId));
    return await Promise.all(made.map(describe));
  }

  /**
   * Describes a key that a request has just committed. That request has succeeded, even if its
   * login has ended or the key has been deleted since.
   * @param asCreated the answer in those cases; undefined if an earlier request created the key
   */
  async describeNew(
    session: ClusterSession,
    reference: string,
    asCreated: KeyView | undefined,
  ): Promise<KeyView> {
    try {
      return await this.describe(session, reference);
    } catch (error) {
      if (!asCreated || !isKeyspanError(error)) throw error;
      return asCreated;
    }
  }

  /** Turns a session key into a persistent key of the cluster. */
  async keepSessionKey(session: ClusterSession, reference: string, call: Call): Promise<void> {
    if (call.completion?.result) return;
    await this.#turns.run(reference, async () => {
      await this.options.objects.keep(session, await this.resolve(session, reference, call), call);
      session.cachedIds.delete(reference);
    });
  }

  /** Deletes a key on all HSMs. */
  async delete(session: ClusterSession, reference: string, call: Call): Promise<void> {
    if (call.completion?.result) return;
    await this.#takeTurn(session, reference, async () => {
      const id = await this.resolve(session, reference, call);
      session.cachedIds.delete(reference);
      await this.options.objects.delete(session, id, call);
    });
  }

  /** Changes a key's record. */
  async change(
    session: ClusterSession,
    reference: string,
    change: KeyChange,
    call: Call,
  ): Promise<void> {
    if (call.completion?.result) return;
    await this.#takeTurn(session, reference, async () => {
      const id = await this.resolve(session, reference, call);
      await this.options.objects.change(session, id, change, call);
    });
  }

  /** A login without session keys has none to keep, so its requests need not wait. */
  #takeTurn(session: ClusterSession, reference: string, work: () => Promise<void>): Promise<void> {
    return session.sessionKeys.holders.length > 0 ? this.#turns.run(reference, work) : work();
  }
}

/** Whether the HSM returned all attributes. Admins get only references and labels. */
const hasAllAttributes = (key: object): key is KeyInfo => 'object' in key;
