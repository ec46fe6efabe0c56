// The tokens of the HSMs that a recovery has replaced. They may have keys that no backup has.
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { tryOr } from '../../core/fallback.js';
import type { Home } from '../../core/home-paths.js';
import { isHsmId, type HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import type { ClosedSource } from '../../core/recovery/recovery-rule.js';
import { inBatches } from '../../core/tasks/batch.js';
import { KEYSPACE } from '../../store/keyspace.js';
import type { Store } from '../../store/store.js';
import type { Clusters } from '../clusters.js';
import { readMaskedKeys } from '../keys/masked-copies.js';
import type { RunningCluster } from '../running-cluster.js';
import { fingerprintTokens } from '../../core/files/token-folders.js';
import type { TokenFolder, TokenTrials } from './token-trials.js';

/** A token that opens, and the live keys of which it has a genuine copy. */
export interface OldToken extends TokenFolder {
  readonly keys: ReadonlySet<HsmKeyId>;
}

/** A token that is missing or damaged is in neither list. */
export interface FolderSearch {
  readonly tokens: readonly OldToken[];
  readonly closed: readonly ClosedSource[];
}

interface OldTokensOptions {
  readonly home: Home;
  readonly store: Store;
  readonly clusters: Pick<Clusters, 'all' | 'get'>;
  readonly trials: TokenTrials;
}

export class OldTokens {
  readonly #options: OldTokensOptions;
  /** a trial is slow, and the console repeats its questions */
  readonly #trials = new BoundedMap<FolderSearch>(LIMITS.backup_answers_cached_max);
  /** by cluster */
  readonly #latest = new BoundedMap<FolderSearch>(LIMITS.backup_answers_cached_max);
  readonly #searching = new Map<string, Promise<void>>();

  constructor(options: OldTokensOptions) {
    this.#options = options;
  }

  async search(cluster: RunningCluster): Promise<FolderSearch> {
    const results: FolderSearch[] = [];
    for (const folder of this.#listFolders()) {
      // only a recovery keeps the PINs of an HSM that has left
      const pins = await this.#options.store.get(KEYSPACE.hsmSecret(cluster.id, folder.hsm));
      if (pins) results.push(await this.#examine(cluster, folder));
    }
    const found = {
      tokens: results.flatMap(({ tokens }) => tokens),
      closed: results.flatMap(({ closed }) => closed),
    };
    this.#latest.set(this.#nameSearch(cluster), found);
    return found;
  }

  /**
   * Like `search`, but from memory. It starts a search to bring that memory up to date.
   * @returns undefined if the folders have not been searched yet
   */
  recall(id: string): FolderSearch | undefined {
    const cluster = this.#options.clusters.get(id);
    const folders = tryOr(() => this.#listFolders(), undefined);
    if (!cluster || !folders) return undefined;
    if (folders.length === 0) return { tokens: [], closed: [] };
    if (!this.#searching.has(id)) {
      const forget = (): void => void this.#searching.delete(id);
      this.#searching.set(id, this.search(cluster).then(forget, forget));
    }
    return this.#latest.get(this.#nameSearch(cluster));
  }

  /** The searches that `recall` has started, and that are not done yet. */
  get pending(): Promise<void>[] {
    return [...this.#searching.values()];
  }

  /** @returns masked copies of those keys that the token gives up */
  async readKeys(
    cluster: RunningCluster,
    token: OldToken,
    wanted: readonly HsmKeyId[],
  ): Promise<Map<HsmKeyId, Uint8Array>> {
    const found = new Map<HsmKeyId, Uint8Array>();
    await this.#options.trials.tryCopy(cluster, token, async (copy) => {
      for (const batch of inBatches(wanted, LIMITS.backup_batch_keys_max)) {
        for (const [key, masked] of await readMaskedKeys([copy], batch)) found.set(key, masked);
      }
    });
    return found;
  }

  /** Lists the folders that are named after an HSM, and that no HSM uses. */
  #listFolders(): TokenFolder[] {
    const { home, clusters } = this.#options;
    const members = clusters.all.flatMap((cluster) => cluster.members);
    const inUse = new Set<string>(members.map(({ id }) => id));
    return readdirSync(home.hsms).flatMap((name) => {
      const [hsm = ''] = name.split('.');
      return isHsmId(hsm) && !inUse.has(name) ? { hsm, path: join(home.hsms, name) } : [];
    });
  }

  /** A new epoch or an adopted store can change what the old tokens are good for. */
  #nameSearch({ record }: RunningCluster): string {
    return `${record.id} ${record.epoch} ${record.adoption}`;
  }

  async #examine(cluster: RunningCluster, folder: TokenFolder): Promise<FolderSearch> {
    const fingerprint = await fingerprintTokens(folder.path).catch(() => 'unreadable');
    // an HSM in service can replace the masking keys that an old token has lost
    const canRepair = cluster.members.some(({ channel }) => channel);
    const name = `${this.#nameSearch(cluster)} ${folder.path} ${fingerprint} ${canRepair}`;
    const known = this.#trials.get(name);
    if (known) return known;

    const keys = new Set<HsmKeyId>();
    const condition = await this.#options.trials.tryCopy(cluster, folder, async (copy) => {
      for (const key of (await cluster.copier.examine(copy)).held) keys.add(key);
    });
    if (condition.kind === 'unknown') {
      return { tokens: [], closed: [{ path: folder.path, reason: condition.reason }] };
    }
    const found = { tokens: condition.kind === 'intact' ? [{ ...folder, keys }] : [], closed: [] };
    this.#trials.set(name, found);
    return found;
  }
}
