// Brings lost keys back from a cluster's own backups and old tokens.
import { equalConstantTime } from '../../core/bytes.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { BackupId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { planRecovery } from '../../core/recovery/recovery-rule.js';
import type { LostKey, Recovery as Outcome } from '../../protocol/keyspan/repair-actions.js';
import type { Store } from '../../store/store.js';
import type { BackupRecord } from '../backups/backup-record.js';
import type { BackupSearch } from '../backups/backup-search.js';
import type { OpenedBackup } from '../backups/restoring.js';
import { askFor } from '../control-plane/backup-questions.js';
import { restoreEarlierVersions } from '../control-plane/earlier-versions.js';
import { requestFromAnyHsm, type Member } from '../records/member.js';
import { describeLost, listUnavailable } from '../repair/lost-keys.js';
import type { RunningCluster } from '../running-cluster.js';
import { observeCluster } from './evidence.js';
import type { OldTokens } from './old-tokens.js';
import type { OwnBackups } from './own-backups.js';
import { refuseWithPlan } from './refusal.js';

interface SavedKey {
  /** the backup's id or the folder's path */
  readonly from: string;
  readonly source: Pick<LostKey, 'backup' | 'folder'>;
  readonly masked: Uint8Array;
}

interface RecoveryRequest {
  /** the backup to use; by default as many as are needed */
  readonly backup?: string | undefined;
  /** whether a token or an object may lose its latest changes, if no backup has those */
  readonly earlierVersions?: boolean | undefined;
}

interface RecoveryOptions {
  readonly ownBackups: OwnBackups;
  readonly oldTokens: OldTokens;
  readonly search: BackupSearch;
  readonly store: Store;
}

export class KeyRecovery {
  readonly #options: RecoveryOptions;

  constructor(options: RecoveryOptions) {
    this.#options = options;
  }

  /**
   * Copies the live keys that no HSM in service has from backups and old tokens to those HSMs.
   * @throws KeyspanError KeyspanRefused, KeyspanUsage; KeyspanBackupRefused if the given backup
   * is damaged
   */
  async recoverLost(cluster: RunningCluster, request: RecoveryRequest): Promise<Outcome> {
    const { backup: only, earlierVersions } = request;
    const candidates = this.#options.ownBackups.list(cluster, only);
    await this.#requireCurrentStore(cluster);
    await cluster.repair();
    const serving = requireServing(cluster);
    const lost = await listUnavailable(cluster);

    const { saved, unreadable } = await this.#collect(cluster, lost, candidates);
    if (only !== undefined && unreadable.length > 0) throw new KeyspanError('KeyspanBackupRefused');
    if (only === undefined) await this.#addFromOldTokens(cluster, lost, saved);
    const holdings =
      saved.size > 0
        ? await Promise.all(serving.map((member) => cluster.copier.recover(member, saved)))
        : [];

    const isBack = (key: HsmKeyId): boolean => holdings.some((held) => held.has(key));
    // a key may have been deleted in the meantime
    const wanted = lost.filter((key) => cluster.ledger.get(key)?.state === 'live');
    const describe = (keys: HsmKeyId[]) => describeLost(keys, cluster.ledger.all());
    const recovered: LostKey[] = [];
    for (const entry of describe(wanted.filter(isBack))) {
      const source = saved.get(entry.key as HsmKeyId)?.source;
      recovered.push({ ...entry, ...source, ...(await readOwnerAndLabel(serving, entry)) });
    }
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
      const opened = await this.#options.ownBackups.open(backup);
      if (!opened) unreadable.push(backup);
      for (const key of lost) {
        const masked = opened && !saved.has(key) && findGenuine(cluster, opened, key);
        if (masked) saved.set(key, { from: backup, source: { backup: { id: backup } }, masked });
      }
    }
    return { saved, unreadable };
  }

  async #addFromOldTokens(
    cluster: RunningCluster,
    lost: readonly HsmKeyId[],
    saved: Map<HsmKeyId, SavedKey>,
  ): Promise<void> {
    if (saved.size === lost.length) return;
    const { oldTokens } = this.#options;
    for (const token of (await oldTokens.search(cluster)).tokens) {
      const wanted = lost.filter((key) => token.keys.has(key) && !saved.has(key));
      if (wanted.length === 0) continue;
      for (const [key, masked] of await oldTokens.readKeys(cluster, token, wanted)) {
        saved.set(key, { from: token.path, source: { folder: token.path }, masked });
      }
    }
  }

  /** Puts back the newest saved version of each file whose latest version is nowhere. */
  async #revert(
    cluster: RunningCluster,
    lost: readonly LostKey[],
    candidates: readonly BackupRecord[],
  ): Promise<Map<string, LostKey>> {
    const entries = new Map(lost.map((entry) => [entry.key as HsmKeyId, entry]));
    const { search, store, ownBackups, oldTokens } = this.#options;
    const { holders, closed } = await search.search(askFor(cluster, [...entries.keys()]));
    const reverted = new Map<string, LostKey>();
    const old = await oldTokens.search(cluster);
    if (closed.length + old.closed.length > 0) return reverted;
    const isOpen = (key: HsmKeyId): boolean =>
      !reverted.has(key) && ![...holders, ...old.tokens].some(({ keys }) => keys.has(key));
    for (const { id, earlier } of search.sortByAge(holders)) {
      if (!candidates.some((candidate) => candidate.id === id)) continue;
      const keys = [...earlier].filter(isOpen);
      const opened = keys.length > 0 && (await ownBackups.open(id));
      if (!opened) continue;
      for (const key of await restoreEarlierVersions({ cluster, store }, opened, keys)) {
        reverted.set(key, { ...(entries.get(key) as LostKey), earlierIn: { id } });
      }
    }
    return reverted;
  }

  async #requireCurrentStore(cluster: RunningCluster): Promise<void> {
    await cluster.requireCurrentStore();
    const reason = await this.#options.ownBackups.findSignOfOldStore(cluster);
    if (reason === undefined) return;
    const plan = { step: 'adopt-store', reason } as const;
    throw refuseWithPlan('Nothing was changed.', plan, { cluster: cluster.id });
  }
}

/** Only an HSM can read these, so they are unknown while the key is lost. */
async function readOwnerAndLabel(
  members: readonly Member[],
  { key, kind }: LostKey,
): Promise<Pick<LostKey, 'owner' | 'label'> | undefined> {
  if (kind !== 'key') return undefined;
  const asking = requestFromAnyHsm(members, 'record-extract', { keyId: key as HsmKeyId });
  const record = await asking.catch(() => undefined);
  return record && { owner: record.owner, label: record.label };
}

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

function requireServing(cluster: RunningCluster): Member[] {
  const { id, members } = cluster;
  const serving = members.filter(({ channel }) => channel);
  if (serving.length > 0) return serving;
  const plan = planRecovery(observeCluster(cluster));
  throw refuseWithPlan(`${id} has no HSM in service.`, plan, { cluster: id });
}
