// A cluster's own backups, as the source of a recovery and as evidence of the store's age.
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import type { BackupId } from '../../core/ids.js';
import type { ExportedBackup } from '../../protocol/keyspan/repair-actions.js';
import type { Store } from '../../store/store.js';
import { newestFirst, wasTakenHere, type BackupRecord } from '../backups/backup-record.js';
import type { BackupSearch } from '../backups/backup-search.js';
import type { Backups } from '../backups/backups.js';
import { findBestBackup } from '../backups/best-backup.js';
import type { OpenedBackup } from '../backups/restoring.js';
import type { Clusters } from '../clusters.js';
import { askFor, isBackupOf } from '../control-plane/backup-questions.js';
import type { Secrets } from '../records/secrets.js';
import type { RunningCluster } from '../running-cluster.js';
import { listOutdatedPasswords } from '../users/outdated-passwords.js';
import type { ClosedSource } from '../../core/recovery/recovery-rule.js';

interface OwnBackupsOptions {
  readonly backups: Backups;
  readonly search: BackupSearch;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly clusters: Pick<Clusters, 'get'>;
}

export class OwnBackups {
  readonly #options: OwnBackupsOptions;

  constructor(options: OwnBackupsOptions) {
    this.#options = options;
  }

  /** Adopts an old copy of the store, and gives it the backups that were taken since. */
  async adoptStore(cluster: RunningCluster): Promise<void> {
    const { backups, store, secrets, clusters } = this.#options;
    if (cluster.isStoreBehind) {
      await backups.keepOverdue((id) => clusters.get(id)?.record.retentionDays);
    }
    for (const user of await listOutdatedPasswords(cluster)) {
      await secrets.forgetPassword(cluster.id, user);
    }
    await backups.adoptUnrecorded(cluster.record);
    let newestStamp = 0;
    for (const { id } of this.list(cluster)) {
      const head = (await backups.read(id).catch(() => undefined))?.head;
      if (head?.store === store.id) newestStamp = Math.max(newestStamp, head.stamp);
    }
    await cluster.adoptStore(newestStamp);
  }

  /** Best first. */
  list(cluster: RunningCluster, only?: string): BackupRecord[] {
    const own = this.#options.search.list(isBackupOf(cluster));
    if (only === undefined) return own;
    const named = own.filter(({ id }) => id === only);
    if (named.length > 0) return named;
    const message = `${cluster.id} has no backup ${only}. \`keyspan backup list\` shows them.`;
    throw new KeyspanError('KeyspanUsage', message);
  }

  /** @returns undefined if the backup is damaged */
  open(id: BackupId): Promise<OpenedBackup | undefined> {
    return this.#options.backups.read(id).catch(() => undefined);
  }

  /** Finds the best backup from which an HSM can join, and lists the ones that were tried first. */
  async findRestorable(
    cluster: RunningCluster,
  ): Promise<{ backup?: BackupId; unreadable: BackupId[] }> {
    const own = await this.#listForRestore(cluster);
    const source = this.#options.search.list(({ id }) => id === cluster.record.sourceBackupId);
    const unreadable: BackupId[] = [];
    // a cluster that was just created from a backup has none of its own yet
    for (const { id } of own.length > 0 ? own : source) {
      const opened = await this.open(id);
      if (await opened?.canHandOver()) return { backup: id, unreadable };
      unreadable.push(id);
    }
    return { unreadable };
  }

  /** Like `list`, but a later date alone does not put an import first. */
  async #listForRestore(cluster: RunningCluster): Promise<BackupRecord[]> {
    const own = this.list(cluster);
    if (!own[0] || wasTakenHere(own[0])) return own;
    const best = await findBestBackup(cluster.id, cluster.ledger.all(), this.#options.backups);
    return own.toSorted((a, b) => Number(b.id === best) - Number(a.id === best));
  }

  async listClosed(cluster: RunningCluster): Promise<readonly ClosedSource[]> {
    const { clusterKey } = cluster.record;
    const question = askFor(cluster, clusterKey ? [clusterKey] : []);
    return (await this.#options.search.search(question)).closed;
  }

  /** @returns why the backups suggest that the store is an old copy; undefined if they do not */
  async findSignOfOldStore(cluster: RunningCluster): Promise<string | undefined> {
    const { backups, store } = this.#options;
    const [unrecorded] = await backups.listUnrecorded();
    if (unrecorded) return `it has no record of ${unrecorded.id}`;
    // the newest backup has the highest watermark
    for (const { id } of this.list(cluster).toSorted(newestFirst)) {
      const head = (await this.open(id))?.head;
      if (head?.store !== store.id) continue;
      return head.stamp > (await cluster.stamp()) ? `${id} is newer than it` : undefined;
    }
    return undefined;
  }

  /**
   * Imports an exported backup into the account and region of its cluster.
   * @throws KeyspanError KeyspanBackupRefused; KeyspanRefused if that cluster is not here
   */
  async importFile({ path, passphrases }: ExportedBackup): Promise<BackupRecord> {
    const [passphrase = '', ...others] = passphrases;
    try {
      return await this.#importWith(path, passphrase);
    } catch (error) {
      if (others.length === 0 || !isKeyspanError(error, 'KeyspanBackupRefused')) throw error;
      return await this.importFile({ path, passphrases: others });
    }
  }

  #importWith(path: string, passphrase: string): Promise<BackupRecord> {
    const { backups, clusters } = this.#options;
    return backups.importFrom(path, passphrase, (id) => {
      const cluster = clusters.get(id);
      if (cluster) return cluster.record;
      const message = `The file ${path} is a backup of ${id}, which is not in this home.`;
      throw new KeyspanError('KeyspanRefused', message);
    });
  }
}
