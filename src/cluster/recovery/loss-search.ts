// Looks for a cluster's lost keys in its backups and its old tokens.
import type { HsmKeyId } from '../../core/ids.js';
import { planRecovery, type RecoveryPlan } from '../../core/recovery/recovery-rule.js';
import type { HoldingBackup, LostKey } from '../../protocol/keyspan/repair-actions.js';
import type { BackupSearch, Holder } from '../backups/backup-search.js';
import { askFor, askForLost } from '../control-plane/backup-questions.js';
import type { RunningCluster } from '../running-cluster.js';
import type { ServedCluster } from '../served-cluster.js';
import { observeCluster, summarizeSearches, type Searches } from './evidence.js';
import type { OldTokens } from './old-tokens.js';

const toHolding = ({ id, deleteAt }: Holder): HoldingBackup => ({
  id,
  ...(deleteAt && { deleteAt }),
});

export class LossSearch {
  readonly #backups: BackupSearch;
  readonly #oldTokens: OldTokens;

  constructor(backups: BackupSearch, oldTokens: OldTokens) {
    this.#backups = backups;
    this.#oldTokens = oldTokens;
  }

  /** @param lost live keys that the HSMs in service have just been found to lack */
  async plan(cluster: RunningCluster, lost: readonly HsmKeyId[]): Promise<RecoveryPlan> {
    if (lost.length === 0) return planRecovery(observeCluster(cluster));
    const backups = await this.#backups.search(askFor(cluster, lost));
    const folders = await this.#oldTokens.search(cluster);
    const loss = { ...summarizeSearches(lost, { backups, folders }), isConfirmed: true };
    return planRecovery({ ...observeCluster(cluster), loss });
  }

  /** Adds to each key the best place that has it. */
  async locate(cluster: RunningCluster, lost: readonly LostKey[]): Promise<LostKey[]> {
    if (lost.length === 0) return [];
    const wanted = lost.map(({ key }) => key as HsmKeyId);
    const { holders } = await this.#backups.search(askFor(cluster, wanted));
    const { tokens } = await this.#oldTokens.search(cluster);
    const byAge = this.#backups.sortByAge(holders);
    return lost.map((entry) => {
      const key = entry.key as HsmKeyId;
      const exact = holders.find(({ keys }) => keys.has(key));
      if (exact) return { ...entry, backup: toHolding(exact) };
      const token = tokens.find(({ keys }) => keys.has(key));
      if (token) return { ...entry, folder: token.path };
      const outdated = byAge.find(({ earlier }) => earlier.has(key));
      return outdated ? { ...entry, earlierIn: toHolding(outdated) } : entry;
    });
  }

  /** Answers from memory, for the diagnosis of a failed request, and starts new searches. */
  recall(cluster: ServedCluster): Searches {
    const question = askForLost(cluster);
    const isAnyLost = question.wanted.length > 0;
    return {
      backups: this.#backups.recall(question),
      folders: isAnyLost ? this.#oldTokens.recall(cluster.id) : { tokens: [], closed: [] },
    };
  }

  /** Repeats a diagnosis once the searches that it has started are done. */
  async diagnose<T>(find: () => T): Promise<T> {
    const first = await this.#backups.diagnose(find);
    const { pending } = this.#oldTokens;
    if (pending.length === 0) return first;
    await Promise.all(pending);
    // a backup may have been finished meanwhile
    return await this.#backups.diagnose(find);
  }
}
