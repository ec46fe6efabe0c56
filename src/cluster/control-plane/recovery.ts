// Brings lost keys back from a cluster's own backups (src/cluster/DESIGN.md, "Recovery").
import { equalConstantTime } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import { withKind } from '../../core/errors/detail.js';
import type { BackupId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { inlineSh } from '../../core/text/shell-words.js';
import type { LostKey, Recovery as Outcome } from '../../protocol/keyspan/repair-actions.js';
import type { Store } from '../../store/store.js';
import { diagnoseMaterial } from '../keys/key-diagnosis.js';
import type { Member } from '../records/member.js';
import { describeLost } from '../repair/lost-keys.js';
import type { RunningCluster } from '../running-cluster.js';
import type { ServedCluster } from '../served-cluster.js';
import { RECOVERY_WITH_ETCD } from '../startup/readiness.js';
import type { BackupRecord } from '../backups/backup-record.js';
import type { BackupSearch, Question } from '../backups/backup-search.js';
import type { Backups } from '../backups/backups.js';
import type { OpenedBackup } from '../backups/restoring.js';
import { findEarlierVersions, restoreEarlierVersions } from './earlier-versions.js';

/** A related cluster's backup may have the same key with another owner, so it does not count. */
export const isBackupOf =
  ({ id }: ServedCluster) =>
  (backup: BackupRecord): boolean =>
    backup.cluster === id;

/** Asks the cluster's own backups for these keys, or else for earlier versions of them. */
export const askFor = (cluster: ServedCluster, wanted: readonly HsmKeyId[]): Question => ({
  wanted,
  isCandidate: isBackupOf(cluster),
  listEarlier: (backup) => findEarlierVersions(cluster.ledger, backup, wanted).keys(),
});

/** Asks for the live keys that no HSM in service has, as far as the repairs have found out. */
export function askForLost(cluster: ServedCluster): Question {
  const missing = new Set([...cluster.missingCopies.missingKeys().values()].flat());
  const wanted = [...missing].filter((key) => diagnoseMaterial(cluster, key) !== undefined);
  return askFor(cluster, wanted);
}

interface SavedKey {
  readonly backup: BackupId;
  readonly masked: Uint8Array;
}

interface RecoveryRequest {
  /** the backup to use; by default as many as are needed */
  readonly backup?: string | undefined;
  /** whether a token or an object may lose its latest changes, if no backup has those */
  readonly earlierVersions?: boolean | undefined;
}

interface RecoveryOptions {
  readonly backups: Backups;
  readonly search: BackupSearch;
  readonly store: Store;
}

export class Recovery {
  readonly #options: RecoveryOptions;

  constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  /**
   * Copies the live keys that no HSM in service has from backups to those HSMs.
   * @throws KeyspanError KeyspanRefused, KeyspanUsage; KeyspanBackupRefused if the given backup
   * is damaged
   */
  async recoverLost(cluster: RunningCluster, request: RecoveryRequest): Promise<Outcome> {
    const { backup: only, earlierVersions } = request;
    const candidates = this.#listCandidates(cluster, only);
    await cluster.requireCurrentStore();
    await this.#requireRecorded(cluster);
    await cluster.repair();
    const serving = requireServing(cluster, this.#options.store);
    const live = listLive(cluster);
    const examined = await Promise.all(serving.map((member) => cluster.copier.examine(member)));
    const lost = live.filter((key) => !examined.some(({ held }) => held.has(key)));

    const { saved, unreadable } = await this.#collect(cluster, lost, candidates);
    if (only !== undefined && unreadable.length > 0) throw new KeyspanError('KeyspanBackupRefused');
    const holdings =
      saved.size > 0
        ? await Promise.all(serving.map((member) => cluster.copier.recover(member, saved)))
        : [];

    const isBack = (key: HsmKeyId): boolean => holdings.some((held) => held.has(key));
    // a key may have been deleted in the meantime
    const wanted = lost.filter((key) => cluster.ledger.get(key)?.state === 'live');
    const describe = (keys: HsmKeyId[]) => describeLost(keys, cluster.ledger.all());
    const recovered = describe(wanted.filter(isBack)).map((entry) => {
      const id = saved.get(entry.key as HsmKeyId)?.backup;
      return { ...entry, ...(id && { backup: { id } }) };
    });
    const unasked = cluster.members.filter((member) => !serving.includes(member));
    const left = describe(wanted.filter((key) => !isBack(key)));
    // an HSM that is out of service may have the latest versions
    const mayRevert = earlierVersions && unasked.length === 0;
    const reverted = mayRevert
      ? await this.#revert(cluster, left, candidates)
      : new Map<string, LostKey>();
    return {
      cluster: cluster.id,
      recovered: [...recovered, ...reverted.values()],
      lost: left.filter(({ key }) => !reverted.has(key)),
      unreadable,
      unasked: unasked.map(({ id }) => id),
      damagedHsms: await listDamaged(serving),
    };
  }

  /**
   * Replaces all HSMs of a cluster with new ones, which join from its newest readable backup.
   * @throws KeyspanError KeyspanRefused
   */
  async replaceHsms(cluster: RunningCluster): Promise<BackupId> {
    await this.#requireRecorded(cluster);
    const candidates = this.#listCandidates(cluster);
    for (const { id } of candidates) {
      const opened = await this.#open(cluster, id);
      if (!(await opened?.canHandOver())) continue;
      await cluster.membership.restoreAll(id);
      return id;
    }
    const ids = candidates.map(({ id }) => id).join(', ');
    const why = candidates.length > 0 ? `its backups cannot be read: ${ids}` : 'it has no backup';
    const message = `${cluster.id} cannot be recovered: ${why}. Restore a copy of the home.`;
    throw new KeyspanError('KeyspanRefused', message);
  }

  /** Adopts an old copy of the store, and gives it the backups that were taken since. */
  async adoptStore(cluster: RunningCluster): Promise<void> {
    const { backups, store } = this.#options;
    await backups.adoptUnrecorded(cluster.record);
    let newestStamp = 0;
    for (const { id } of this.#listCandidates(cluster)) {
      const head = (await backups.read(id).catch(() => undefined))?.head;
      if (head?.store === store.id) newestStamp = Math.max(newestStamp, head.stamp);
    }
    await cluster.adoptStore(newestStamp);
  }

  #listCandidates(cluster: RunningCluster, only?: string): BackupRecord[] {
    const own = this.#options.search.list(isBackupOf(cluster));
    if (only === undefined) return own;
    const named = own.filter(({ id }) => id === only);
    if (named.length > 0) return named;
    const message = `${cluster.id} has no backup ${only}. \`keyspan backup list\` shows them.`;
    throw new KeyspanError('KeyspanUsage', message);
  }

  /** Reads one backup after another, until every key has been found. */
  async #collect(
    cluster: RunningCluster,
    lost: readonly HsmKeyId[],
    candidates: readonly BackupRecord[],
  ): Promise<{ saved: Map<HsmKeyId, SavedKey>; unreadable: BackupId[] }> {
    const saved = new Map<HsmKeyId, SavedKey>();
    const unreadable: BackupId[] = [];
    for (const { id: backup } of candidates) {
      if (saved.size === lost.length) break;
      const opened = await this.#open(cluster, backup);
      if (!opened) unreadable.push(backup);
      for (const key of lost) {
        const masked = opened && !saved.has(key) && findGenuine(cluster, opened, key);
        if (masked) saved.set(key, { backup, masked });
      }
    }
    return { saved, unreadable };
  }

  /** Puts back the newest saved version of each file that no backup has as it was last. */
  async #revert(
    cluster: RunningCluster,
    lost: readonly LostKey[],
    candidates: readonly BackupRecord[],
  ): Promise<Map<string, LostKey>> {
    const entries = new Map(lost.map((entry) => [entry.key as HsmKeyId, entry]));
    const { search, store } = this.#options;
    const { holders } = await search.search(askFor(cluster, [...entries.keys()]));
    const reverted = new Map<string, LostKey>();
    const isOpen = (key: HsmKeyId): boolean =>
      !reverted.has(key) && !holders.some(({ keys }) => keys.has(key));
    for (const { id, earlier } of search.sortByAge(holders)) {
      if (!candidates.some((candidate) => candidate.id === id)) continue;
      const keys = [...earlier].filter(isOpen);
      const opened = keys.length > 0 && (await this.#open(cluster, id));
      if (!opened) continue;
      for (const key of await restoreEarlierVersions({ cluster, store }, opened, keys)) {
        reverted.set(key, { ...(entries.get(key) as LostKey), earlierIn: { id } });
      }
    }
    return reverted;
  }

  /** @returns undefined if the backup is damaged */
  async #open(cluster: RunningCluster, id: BackupId): Promise<OpenedBackup | undefined> {
    const { backups, store } = this.#options;
    const opened = await backups.read(id).catch(() => undefined);
    const isAhead = opened?.head.store === store.id && opened.head.stamp > (await cluster.stamp());
    if (isAhead) throw mayBeOldStore(cluster, `${id} is newer than it`);
    return opened;
  }

  async #requireRecorded(cluster: RunningCluster): Promise<void> {
    const [first] = await this.#options.backups.listUnrecorded();
    if (first) throw mayBeOldStore(cluster, `it has no record of ${first.id}`);
  }
}

const listLive = ({ ledger }: RunningCluster): HsmKeyId[] =>
  [...ledger.all()].flatMap(([id, { state }]) => (state === 'live' ? id : []));

/** A repair does not restart the last HSM in service, whose memory may have what its files lack. */
async function listDamaged(members: readonly Member[]): Promise<string[]> {
  const check = async (member: Member): Promise<string[]> => {
    const { damage } = await member.ask('token-check', {}, deadlineIn(LIMITS.request_timeout_ms));
    return damage.length > 0 ? [member.id] : [];
  };
  return (await Promise.all(members.map(check))).flat();
}

function findGenuine(
  { ledger }: RunningCluster,
  backup: OpenedBackup,
  key: HsmKeyId,
): Uint8Array | undefined {
  const committed = ledger.get(key)?.proof;
  const { entry, masked } = backup.keys.get(key) ?? {};
  return committed && entry?.proof && equalConstantTime(committed, entry.proof)
    ? masked
    : undefined;
}

function requireServing({ id, members }: RunningCluster, { isShared }: Store): Member[] {
  const serving = members.filter(({ channel }) => channel);
  if (serving.length > 0) return serving;
  const list = inlineSh`keyspan hsm list --cluster ${id}`;
  const ifAllGone = isShared
    ? `If every token is gone, run \`keyspan down\`. ${RECOVERY_WITH_ETCD}`
    : 'If every token is gone, run `keyspan down`, and then `keyspan up --recover`.';
  const message = `${id} has no HSM in service. Start or add one; ${list} shows them. ${ifAllGone}`;
  throw new KeyspanError('KeyspanRefused', message);
}

/** An old store lists keys as live that were deleted since, and those must not return. */
function mayBeOldStore({ id }: RunningCluster, evidence: string): KeyspanError {
  const adopt = inlineSh`keyspan store adopt --cluster ${id}`;
  const message =
    `The store may be an old copy, because ${evidence}. Nothing was changed. ` +
    `Put the current store back, or else accept this one with ${adopt}. ` +
    'Keys that are newer than it then stay only in the backups, and those deleted since return.';
  return new KeyspanError('KeyspanRefused', message, withKind('old-store'));
}
