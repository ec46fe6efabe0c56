import { equalConstantTime } from '../../core/bytes.js';
import type { Call } from '../../core/call.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn, hasPassed, pause, within, type Deadline } from '../../core/deadline.js';
import { KeyspanError, isKeyspanError } from '../../core/errors.js';
import type { UnavailableCause } from '../../core/errors/detail.js';
import { classifyFailure, unavailableError } from '../../core/errors/unavailable.js';
import { newHsmKeyId, type HsmId, type HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import type { PreparedKey } from '../../core/vault.js';
import { channelLost } from '../supervision/channel.js';
import type { HsmResults } from '../../protocol/hsm/frames.js';
import type { ClusterState } from './cluster-state.js';
import type { Intent, LedgerEntry } from './key-ledger.js';
import { countCopies, type Member } from '../records/member.js';

/** A newly generated key in masked form. */
type MaskedKey = HsmResults['generate'];

/** Generates a key with this id on an HSM. */
export type Generate = (id: HsmKeyId) => Promise<MaskedKey>;

/** Generates keys with these ids. */
export type GenerateAll = (ids: readonly HsmKeyId[]) => Promise<readonly MaskedKey[]>;

/** The keys to create. */
export interface CreateRequest {
  readonly purpose: string;
  readonly count: number;
  /** whether the caller accepts that losing one HSM may lose the key */
  readonly oneCopyIsEnough?: boolean;
}

/** A deleted key that is being restored from a snapshot. */
export interface RestoredKey {
  readonly id: HsmKeyId;
  readonly masked: Uint8Array;
  /** the key's ledger entry from when it was live */
  readonly entry: LedgerEntry & { readonly proof: Uint8Array };
}

/** Keys that are created together, such as a key pair. */
export interface PreparedKeys {
  readonly keys: readonly PreparedKey[];
  /** settles once all reachable HSMs have responded */
  readonly settled: Promise<unknown>;
}

interface Attempt extends Pick<CreateRequest, 'purpose'> {
  readonly wanted: WantedCopies;
  /** the ledger entries of deleted keys that are being restored */
  readonly returning?: ReadonlyMap<HsmKeyId, LedgerEntry> | undefined;
}

/**
 * The result of copying a key to one HSM. `lost` means that the connection failed before a response
 * arrived.
 */
type CopyOutcome = 'held' | 'lost' | 'refused';

/**
 * How many HSMs must have a key before it is acknowledged. `rule`: as many as the key-availability
 * rule requires. `one`: a single HSM. `present`: like `rule`, but capped at the number of HSMs
 * available.
 */
type WantedCopies = 'rule' | 'one' | 'present';

/** A key whose creation has been neither committed nor abandoned yet. */
interface PendingCreate {
  readonly id: HsmKeyId;
  readonly wanted: WantedCopies;
  /** the revision of the key's record */
  readonly revision: number;
  readonly targets: ReadonlySet<HsmId>;
  /** the result of the copy to each HSM */
  readonly copies: Promise<CopyOutcome>[];
  /** the errors of the HSMs that have refused their copies */
  readonly refusals: unknown[];
  /** settles when the key is committed or abandoned */
  readonly ended: Promise<void>;
  end(): void;
}

/**
 * Creates keys on all HSMs. One HSM generates and masks the key while the intent is written to the
 * store. Then all HSMs unwrap it concurrently. The key is acknowledged once two HSMs have proved
 * their copies.
 */
export class Replicator {
  readonly #options: ClusterState;
  readonly #pending = new Map<HsmKeyId, PendingCreate>();
  readonly #queue = new TaskQueue({
    concurrent: LIMITS.replicate_concurrent_max,
    waiting: LIMITS.create_concurrent_max,
    refusal: 'VaultBusy',
  });

  constructor(options: ClusterState) {
    this.#options = options;
  }

  /** the number of running and waiting creates */
  get depth(): number {
    return this.#queue.depth;
  }

  /** Whether copies of a new key are still on their way. */
  get isBusy(): boolean {
    return this.#pending.size > 0;
  }

  /** Waits for all pending creates. */
  async settled(deadline: Deadline): Promise<void> {
    const all = [...this.#pending.values()].map(({ ended }) => ended);
    await within(Promise.all(all), deadline, 'creates in flight');
  }

  /** Waits for pending creates that started before this HSM was reachable. */
  async settledFor(member: HsmId, deadline: Deadline): Promise<void> {
    const others = [...this.#pending.values()].filter(({ targets }) => !targets.has(member));
    await within(Promise.all(others.map(({ ended }) => ended)), deadline, 'creates in flight');
  }

  /**
   * Creates a key. If an HSM is lost in the process, it tries once more with a new id, because the
   * remaining HSMs may be enough.
   * @throws VaultNotDurable if too few HSMs have the key; any error from `generate`
   */
  async create(purpose: string, generate: Generate, call: Call): Promise<PreparedKey> {
    const all: GenerateAll = async ([id]) => [await generate(id as HsmKeyId)];
    const { keys } = await this.createAll({ purpose, count: 1 }, all, call);
    return keys[0] as PreparedKey;
  }

  /** Like `create`, for several keys that become live together. */
  createAll(what: CreateRequest, generate: GenerateAll, call: Call): Promise<PreparedKeys> {
    const { purpose, count, oneCopyIsEnough } = what;
    const wanted = oneCopyIsEnough ? 'one' : 'rule';
    const attempt = (): Promise<PreparedKeys> =>
      this.#attempt(
        { purpose, wanted },
        Array.from({ length: count }, newHsmKeyId),
        generate,
        call,
      );
    return this.#admit(async () => {
      await this.waitForEnough(call, wanted);
      try {
        return await attempt();
      } catch (error) {
        if (!isHsmLost(error) || hasPassed(call.deadline)) throw error;
        this.#options.log.warn({ err: error, requestId: call.requestId }, 'a create is retried');
      }
      await this.waitForEnough(call, wanted);
      return await attempt();
    });
  }

  /** Copies a key from a cluster in the same family to all HSMs, keeping its id. */
  importKey(id: HsmKeyId, made: MaskedKey, purpose: string, call: Call): Promise<PreparedKeys> {
    return this.#admit(async () => {
      await this.waitForEnough(call);
      const what = { purpose, wanted: 'rule' } as const;
      return await this.#attempt(what, [id], () => Promise.resolve([made]), call);
    });
  }

  /** Keeps a create inside the write gate until its caller has committed or abandoned the keys. */
  async #admit(prepare: () => Promise<PreparedKeys>): Promise<PreparedKeys> {
    const leave = this.#options.gate.enter();
    try {
      const prepared = await this.#queue.run(prepare);
      const ends = prepared.keys.flatMap(({ id }) => this.#pending.get(id)?.ended ?? []);
      void Promise.all(ends).then(leave);
      return prepared;
    } catch (error) {
      leave();
      throw error;
    }
  }

  /** Restores deleted keys to all HSMs, keeping their ids. HSMs that are offline get them later. */
  restoreKeys(keys: readonly RestoredKey[], call: Call): Promise<PreparedKeys> {
    const returning = new Map(keys.map((key) => [key.id, key.entry]));
    const made = keys.map(({ masked, entry: { proof } }) => ({ masked, proof }));
    return this.#queue.run(async () => {
      await this.waitForEnough(call, 'present');
      const what = { purpose: '', wanted: 'present', returning } as const;
      return await this.#attempt(what, [...returning.keys()], () => Promise.resolve(made), call);
    });
  }

  /**
   * Waits briefly until enough HSMs are active, for example after one was killed. It also waits for
   * the end of a removal, after which either the HSM counts again or fewer copies may be needed.
   * @throws VaultNotDurable, VaultUnavailable
   */
  async waitForEnough(call: Call, wanted: WantedCopies = 'rule'): Promise<void> {
    let until = deadlineIn(LIMITS.create_wait_ms);
    for (;;) {
      const active = this.#countActive();
      const needed = this.#needed(wanted);
      if (active >= needed) return;
      if (this.#isHeldByRemoval(wanted)) until = deadlineIn(LIMITS.create_wait_ms);
      else if (this.#countExpected() < needed) throw this.#tooFew(active, needed);
      if (hasPassed(Math.min(until, call.deadline))) throw this.#tooFew(active, needed);
      await pause(20);
    }
  }

  /**
   * Whether too few HSMs count while one is leaving. The last HSM is an exception, because its
   * removal waits for the creates inside the write gate.
   */
  #isHeldByRemoval(wanted: WantedCopies): boolean {
    if (!this.#options.members().some(({ isLeaving }) => isLeaving)) return false;
    return this.#countExpected() > 0 && this.#countActive() < this.#needed(wanted);
  }

  #countActive(): number {
    return this.#count(this.#staying().filter(({ channel }) => channel));
  }

  #countExpected(): number {
    return this.#count(this.#staying().filter(({ supervisor }) => supervisor.isExpected));
  }

  /** How many HSMs must have a new key. */
  #needed(wanted: WantedCopies): number {
    if (wanted === 'one') return 1;
    const needed = this.#options.needed();
    if (wanted === 'rule') return needed;
    const present = this.#staying().filter(({ supervisor }) => supervisor.isExpected).length;
    return Math.max(1, Math.min(needed, present));
  }

  async #attempt(
    { purpose, wanted, returning }: Attempt,
    ids: readonly HsmKeyId[],
    generate: GenerateAll,
    call: Call,
  ): Promise<PreparedKeys> {
    const { epoch, ledger, members } = this.#options;
    const counted = members();
    const making = generate(ids);
    // prevents an unhandled rejection while the intents are written
    making.catch(() => undefined);
    const intents = await this.#writeIntents(ids, (id) => {
      const entry = returning?.get(id);
      if (!entry) return ledger.createIntent(id, { epoch: epoch(), purpose });
      return ledger.createRestoreIntent(id, { epoch: epoch(), purpose: entry.purpose });
    });
    try {
      // a removal that has begun in the meantime does not wait for this create
      if (counted.some(({ isLeaving }) => isLeaving)) await this.waitForEnough(call, wanted);
      while (this.#isHeldByRemoval(wanted)) await this.waitForEnough(call, wanted);
    } catch (error) {
      await Promise.all(ids.map((id) => ledger.abandon(id)));
      throw error;
    }
    const getRevision = (id: HsmKeyId): number => returning?.get(id)?.revision ?? 1;
    const creates = ids.map((id) => this.#begin(id, getRevision(id), wanted));
    try {
      await this.#options.step?.('create.intended');
      const made = await making;
      await this.#options.step?.('create.made');
      const spread = creates.map((create, at) =>
        this.#distribute(create, made[at] as MaskedKey, call),
      );
      await Promise.all(spread);
      await this.#options.step?.('create.spread');
      const keys = creates.map((create, at) => {
        const intent = intents[at] as Intent;
        const entry = returning?.get(create.id);
        const part = entry
          ? ledger.liveAgain(intent, entry)
          : ledger.live(intent, (made[at] as MaskedKey).proof);
        return this.#prepared(create, part);
      });
      return { keys, settled: Promise.allSettled(creates.flatMap(({ copies }) => copies)) };
    } catch (error) {
      for (const create of creates) this.#abandon(create);
      throw error;
    }
  }

  /** Writes all intents, or none. */
  async #writeIntents(
    ids: readonly HsmKeyId[],
    intend: (id: HsmKeyId) => Promise<Intent>,
  ): Promise<Intent[]> {
    const { ledger } = this.#options;
    const outcomes = await Promise.allSettled(ids.map(intend));
    const failure = outcomes.find((outcome) => outcome.status === 'rejected');
    if (!failure) return outcomes.map((outcome) => (outcome as { value: Intent }).value);
    const written = ids.filter((_, at) => outcomes[at]?.status === 'fulfilled');
    await Promise.all(written.map((id) => ledger.abandon(id)));
    throw failure.reason;
  }

  #staying(): Member[] {
    return this.#options.members().filter((member) => !member.isLeaving);
  }

  #count(holders: readonly Member[]): number {
    return countCopies(holders, this.#options.members());
  }

  #tooFew(count: number, needed: number, cause?: unknown): KeyspanError {
    const isSpread = new Set(this.#staying().map(({ supervisor }) => supervisor.machine)).size > 1;
    const where = isSpread ? 'machines' : 'HSMs';
    const message = `the key must be on ${needed} ${where}, but only ${count} are active`;
    const code = count === 0 ? 'VaultUnavailable' : 'VaultNotDurable';
    return new KeyspanError(code, message, { cause });
  }

  #begin(id: HsmKeyId, revision: number, wanted: WantedCopies): PendingCreate {
    const reachable = this.#staying().filter((member) => member.isReachable);
    let end = (): void => undefined;
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const targets = new Set(reachable.map((member) => member.id));
    const leaving = this.#options.members().filter((member) => member.isLeaving);
    const create: PendingCreate = {
      id,
      revision,
      wanted,
      targets,
      copies: [],
      refusals: [],
      ended,
      end,
    };
    this.#pending.set(id, create);
    this.#options.inFlight.trackCreate(id, ended);
    this.#options.missingCopies.beginCreate(id, [...reachable, ...leaving]);
    return create;
  }

  /**
   * Sends the key to all reachable HSMs and returns once enough active ones have proved their
   * copies.
   */
  async #distribute(create: PendingCreate, made: MaskedKey, call: Call): Promise<void> {
    const targets = this.#options.members().filter((member) => create.targets.has(member.id));
    const holding: Member[] = [];
    const lost: Member[] = [];
    let open = targets.length;
    await new Promise<void>((resolve, reject) => {
      const settle = (member: Member, copy: CopyOutcome): void => {
        open -= 1;
        if (copy === 'held') holding.push(member);
        if (copy === 'lost') lost.push(member);
        const needed = this.#needed(create.wanted);
        if (this.#count(holding) >= needed) resolve();
        else if (open > 0) return;
        else {
          const cause = this.#count([...holding, ...lost]) < needed ? undefined : channelLost();
          const why = holding.length === 0 ? this.#findWhyNoCopy(create) : undefined;
          reject(
            why ? unavailableError(why, cause) : this.#tooFew(this.#count(holding), needed, cause),
          );
        }
      };
      for (const member of targets) {
        const copy = this.#insert(create, member, made, call);
        create.copies.push(copy);
        this.#options.inFlight.track(create.id, copy);
        copy
          .then((how) => settle(member, how === 'held' && !member.channel ? 'lost' : how))
          .catch(() => settle(member, 'refused'));
      }
      if (targets.length === 0) reject(this.#tooFew(0, this.#needed(create.wanted)));
    });
  }

  /** @returns undefined if no HSM holds a copy because none is active any more */
  #findWhyNoCopy({ refusals }: PendingCreate): UnavailableCause | undefined {
    if (refusals.length > 0) return classifyFailure(refusals[0]);
    return this.#staying().some(({ channel }) => channel) ? 'connection-lost' : undefined;
  }

  async #insert(
    create: PendingCreate,
    member: Member,
    made: MaskedKey,
    { deadline, requestId }: Call,
  ): Promise<CopyOutcome> {
    try {
      const answer = await member.ask('insert', { masked: made.masked }, deadline, requestId);
      const isRight = answer.revision === create.revision;
      if (!isRight || !equalConstantTime(answer.proof, made.proof)) {
        throw new KeyspanError('HsmKeyUnproven');
      }
      if (!this.#hasChanged(create))
        this.#options.missingCopies.markPresent(member.id, [create.id]);
      return 'held';
    } catch (error) {
      this.#options.log.warn({ err: error, hsm: member.id, key: create.id }, 'a copy failed');
      // a dead HSM catches up when it restarts; a running one must be repaired
      if (isKeyspanError(error, 'KeyspanConnection')) return 'lost';
      create.refusals.push(error);
      void create.ended.then(() => this.#options.repair(member, 'a copy failed'));
      return 'refused';
    }
  }

  /** Whether the key's record has changed already, so that a late copy has an old one. */
  #hasChanged({ id, revision }: PendingCreate): boolean {
    if (this.#pending.has(id)) return false;
    return (this.#options.ledger.get(id)?.revision ?? revision) > revision;
  }

  #prepared(create: PendingCreate, part: CommitPart): PreparedKey {
    return {
      id: create.id,
      part,
      committed: () => this.#end(create, 'committed'),
      abandon: () => this.#abandon(create),
    };
  }

  #end(create: PendingCreate, outcome: 'committed' | 'abandoned'): void {
    this.#options.missingCopies.endCreate(create.id, outcome);
    if (outcome === 'committed') this.#options.inFlight.markCommitted(create.id);
    this.#pending.delete(create.id);
    create.end();
  }

  #abandon(create: PendingCreate): void {
    this.#end(create, 'abandoned');
    const discarded = this.#options.discarder.abandon(create.id, create.copies);
    this.#options.inFlight.track(create.id, discarded);
    discarded.catch((error: unknown) => {
      this.#options.log.warn({ err: error, key: create.id }, 'a key could not be abandoned');
    });
  }
}

/** Whether a create failed only because HSMs were lost. */
const isHsmLost = (error: unknown): boolean =>
  isKeyspanError(error, 'KeyspanConnection') ||
  (isKeyspanError(error) && isKeyspanError(error.cause, 'KeyspanConnection'));
