import { equalConstantTime } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import type { HsmId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { ClusterState } from '../keys/cluster-state.js';
import { hideCopies } from '../keys/copy-discarder.js';
import type { Member } from '../records/member.js';
import { compare, type Differences } from './reconcile.js';
import { sendRecord, adoptNewerRecord } from './record-repair.js';
import type { Replicator } from '../keys/replicator.js';
import { CleanComparisons, type Comparison } from './clean-comparisons.js';
import { readInventory, type InventoryOptions } from './inventory.js';
import type { JoiningOptions } from './joining.js';

const STEP_MS = LIMITS.hsm_step_timeout_ms;
/** for an HSM that is out of service. Any other gets one at a time, since copies delay requests. */
const CONCURRENT_COPIES = 8;

/** The result of a repair, as counts of keys. */
export interface Repair {
  /** keys copied to the HSM */
  readonly copied: number;
  /** keys whose record was updated, on the HSM or in the ledger */
  readonly updated: number;
  /** copies discarded because their key was deleted or abandoned */
  readonly discarded: number;
  /** copies kept although they are not in the ledger */
  readonly unknown: number;
  /** copies left unused because their proof or record differs from the ledger's */
  readonly conflicting: number;
}

export interface KeyCopierOptions extends ClusterState, Pick<JoiningOptions, 'backup'> {
  readonly replicator: Replicator;
  /** called after a repair, and when unexpected copies are found */
  readonly repaired: (hsm: HsmId, repair: Repair) => void;
}

interface Source {
  readonly from: string;
  readonly give: () => Promise<Uint8Array>;
}

/** Masked keys from backups and old tokens. */
type SavedKeys = ReadonlyMap<HsmKeyId, { readonly from: string; readonly masked: Uint8Array }>;

/** Copies keys to an HSM that lacks them, whether it is new, restarted or damaged. */
export class KeyCopier {
  readonly #options: KeyCopierOptions;
  /** repairs of one HSM must not run concurrently */
  readonly #turns = new KeyedQueue<Member>({ waiting: 64, refusal: 'HsmBusy' });
  readonly #comparisons: CleanComparisons;

  constructor(options: KeyCopierOptions) {
    this.#options = options;
    this.#comparisons = new CleanComparisons(options.ledger);
  }

  /**
   * Copies missing keys and records to an HSM, and discards its copies of deleted keys. A reachable
   * HSM receives all new keys, so once the earlier creates have finished, a single comparison finds
   * everything that is missing.
   * @param options `recorded`: trust the recorded proofs after a clean stop. Each copy is still
   * proved before its first use, and all are proved in the next round of repairs
   */
  catchUp(
    member: Member,
    options: InventoryOptions = { recorded: false },
  ): Promise<ReadonlySet<HsmKeyId>> {
    return this.#turns.run(member, () => this.#bringUpToDate(member, options));
  }

  /** Like `catchUp`, with these keys as a further source. */
  recover(member: Member, saved: SavedKeys): Promise<ReadonlySet<HsmKeyId>> {
    return this.#turns.run(member, () => this.#bringUpToDate(member, { recorded: false }, saved));
  }

  async #bringUpToDate(
    member: Member,
    options: InventoryOptions,
    saved?: SavedKeys,
  ): Promise<ReadonlySet<HsmKeyId>> {
    const { replicator, missingCopies, age, ledger } = this.#options;
    await replicator.settledFor(member.id, deadlineIn(2 * STEP_MS));
    const lacked = missingCopies.keysMissingOn(member.id);
    const revisions = new Map(lacked.map((id) => [id, ledger.get(id)?.revision]));
    const { held, differences } = options.recorded
      ? await this.examine(member, options)
      : await this.#comparisons.reuseOr(member, () => this.examine(member));
    const { missing, damaged, superseded, ahead, discard } = differences;
    const work = [missing, damaged, superseded, ahead, discard];
    if (work.some((ids) => ids.length > 0)) await age.settled();
    this.#reportUnexpected(member, differences);
    const wanted = [...missing, ...damaged];
    const unexpected = [...differences.conflicting, ...differences.unknown];
    // do not repair HSMs from an old copy of the store
    const failed = age.isBehind
      ? [...wanted, ...superseded]
      : await this.#repair(member, differences, saved);
    // if a key's record changed in the meantime, that change updates the HSM
    const isSettled = (id: HsmKeyId): boolean => ledger.get(id)?.revision === revisions.get(id);
    missingCopies.markPresent(member.id, lacked.filter(isSettled));
    missingCopies.markMissing(member.id, [...failed, ...unexpected]);
    for (const id of wanted) held.add(id);
    for (const id of failed) held.delete(id);
    return held;
  }

  /** @returns the keys that the HSM still lacks, or has with an old record */
  async #repair(member: Member, differences: Differences, saved?: SavedKeys): Promise<HsmKeyId[]> {
    const { missing, damaged, superseded, ahead, discard } = differences;
    const { ledger, discarder } = this.#options;
    // a key may have been restored from a snapshot
    const deleted = discard.filter((id) => !ledger.isWanted(id));
    await hideCopies(member, deleted);
    discarder.enqueue(deleted);
    await this.#options.step?.('catch-up.examined');
    const replaced = new Set(damaged);
    const copy = async (id: HsmKeyId): Promise<boolean> => {
      const sources = await this.#listSources(member, id, saved);
      const there = await this.#copy(member, id, sources, replaced.has(id));
      member.copied += 1;
      return there;
    };
    const concurrency = member.channel ? 1 : CONCURRENT_COPIES;
    const failed = await filterFailed([...missing, ...damaged], concurrency, copy);
    const behind = await filterFailed(superseded, concurrency, (id) => this.#update(member, id));
    for (const id of ahead) await this.#adoptNewer(member, id);
    this.#count(member, differences, { copies: failed.length, records: behind.length });
    await this.#options.step?.('catch-up.copied');
    return [...failed, ...behind];
  }

  async #update(member: Member, id: HsmKeyId): Promise<boolean> {
    const { ledger, log } = this.#options;
    try {
      await sendRecord(member, id, ledger);
      return true;
    } catch (error) {
      if (!member.isReachable) throw error;
      log.warn({ err: error, key: id, hsm: member.id }, 'a record could not be updated');
      return ledger.get(id)?.state !== 'live';
    }
  }

  /**
   * Commits a newer record found on this HSM. The other HSMs are not used for the key until they
   * have that record.
   */
  async #adoptNewer(member: Member, id: HsmKeyId): Promise<void> {
    const { ledger, missingCopies, members, log } = this.#options;
    try {
      if (!(await adoptNewerRecord(member, id, ledger))) return;
      log.warn({ hsm: member.id, key: id }, 'a record that the store had lost was committed again');
      for (const other of members())
        if (other !== member) missingCopies.markMissing(other.id, [id]);
    } catch (error) {
      if (!member.isReachable) throw error;
      log.warn({ err: error, key: id, hsm: member.id }, 'a newer record could not be committed');
    }
  }

  /** Compares an HSM with the ledger without changing anything. */
  async examine(
    member: Member,
    options: InventoryOptions = { recorded: false },
  ): Promise<Comparison> {
    const { ledger } = this.#options;
    const inventory = await readInventory(member, options);
    // refresh after reading the inventory, because each ledger entry is written before the key's
    // first copy
    await ledger.refresh();
    const differences = compare(ledger.all(), inventory);
    const held = new Set(inventory.map(({ id }) => id));
    const { discard, unknown, conflicting, damaged } = differences;
    for (const id of [...discard, ...unknown, ...conflicting, ...damaged]) held.delete(id);
    return { held, differences };
  }

  #count(
    { id }: Member,
    differences: Differences,
    failed: { copies: number; records: number },
  ): void {
    const { missing, damaged, superseded, ahead, discard, unknown, conflicting } = differences;
    if (Object.values(differences).every((ids) => ids.length === 0)) return;
    this.#options.repaired(id, {
      copied: missing.length + damaged.length - failed.copies,
      updated: superseded.length + ahead.length - failed.records,
      discarded: discard.length,
      unknown: unknown.length,
      conflicting: conflicting.length,
    });
  }

  #reportUnexpected(member: Member, { unknown, conflicting, damaged }: Differences): void {
    const { log } = this.#options;
    if (damaged.length > 0) {
      log.warn({ hsm: member.id, keys: damaged }, 'copies that fail their proof will be replaced');
    }
    if (unknown.length > 0) {
      log.warn({ hsm: member.id, keys: unknown }, 'unknown copies are kept');
    }
    if (conflicting.length > 0) {
      log.error(
        { hsm: member.id, keys: conflicting },
        'copies with a different proof or record are not used',
      );
    }
  }

  /**
   * @param replace whether the HSM has a copy that failed its proof, which is destroyed once a good
   * copy is available
   */
  async #copy(
    member: Member,
    id: HsmKeyId,
    sources: readonly Source[],
    replace: boolean,
  ): Promise<boolean> {
    const { log } = this.#options;
    for (const { from, give } of sources) {
      try {
        const masked = await give();
        if (replace) await member.ask('discard', { keyId: id }, deadlineIn(STEP_MS));
        const copy = await member.ask('insert', { masked }, deadlineIn(STEP_MS));
        if (this.#isCorrect(id, copy.proof)) return await this.#isNewest(member, id, copy.revision);
        // the key was destroyed meanwhile, or the copy is wrong
        await member.ask('discard', { keyId: id }, deadlineIn(STEP_MS));
      } catch (error) {
        if (!member.isReachable) throw error;
        log.debug({ err: error, key: id, from, to: member.id }, 'a key was not copied');
      }
    }
    return this.#options.ledger.get(id)?.state !== 'live';
  }

  /** Lists the possible sources of a copy: the other HSMs and, during a restore, the backup. */
  async #listSources(
    member: Member,
    keyId: HsmKeyId,
    saved: SavedKeys | undefined,
  ): Promise<Source[]> {
    const found = saved?.get(keyId);
    if (found) return [{ from: found.from, give: async () => found.masked }];
    const { members, record, backup } = this.#options;
    const others = members().filter((other) => other !== member && other.isReachable);
    const sources = others.map((other) => ({
      from: other.id as string,
      give: async () => (await other.ask('extract', { keyId }, deadlineIn(STEP_MS))).masked,
    }));
    const { restoreFrom } = record();
    if (restoreFrom === null) return sources;
    const masked = (await backup())?.masked(keyId);
    return masked ? [...sources, { from: restoreFrom, give: async () => masked }] : sources;
  }

  /**
   * Makes sure that a new copy has the latest record, because its source may have had an old one.
   */
  async #isNewest(member: Member, id: HsmKeyId, revision: number): Promise<boolean> {
    const committed = this.#options.ledger.get(id)?.revision ?? revision;
    return revision >= committed || (await this.#update(member, id));
  }

  #isCorrect(id: HsmKeyId, proof: Uint8Array): boolean {
    const entry = this.#options.ledger.get(id);
    return entry?.state === 'live' && entry.proof !== null && equalConstantTime(entry.proof, proof);
  }
}

/**
 * Runs `work` for each id, several concurrently.
 * @returns the ids for which it returned false
 */
async function filterFailed(
  ids: readonly HsmKeyId[],
  concurrency: number,
  work: (id: HsmKeyId) => Promise<boolean>,
): Promise<HsmKeyId[]> {
  const failed: HsmKeyId[] = [];
  const open = [...ids];
  const worker = async (): Promise<void> => {
    for (let id = open.pop(); id !== undefined; id = open.pop()) {
      if (!(await work(id))) failed.push(id);
    }
  };
  await Promise.all(Array.from({ length: concurrency }, worker));
  return failed;
}
