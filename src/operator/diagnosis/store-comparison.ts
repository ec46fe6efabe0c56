import type { HeldMaterial } from '../../aws/kms/keys/materials.js';
import type { StoredKeyStore } from '../../aws/kms/records/key-store-records.js';
import type { BackupSearch, SearchResult } from '../../cluster/backups/backup-search.js';
import { ZONES_MIN } from '../../cluster/key-stores/key-store-vault.js';
import { diagnoseMaterial } from '../../cluster/keys/key-diagnosis.js';
import { KMS_PURPOSE } from '../../cluster/keys/key-ledger.js';
import { getFamily } from '../../cluster/records/cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { deriveReference } from '../../cluster/sessions/vault-key-specs.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { inlineSh, sh } from '../../core/text/shell-words.js';
import {
  listKeyNames,
  type Remedy,
  type StoreComparison,
} from '../../protocol/keyspan/key-actions.js';
import {
  adviseCopy,
  adviseRestore,
  formatMove,
  preferRegion,
  prepareBackup,
} from './backup-advice.js';
import { findBacking, type DiagnosisParts } from './key-troubles.js';
import { listRevivals, toRemedy } from './remedies.js';
import type { Clusters } from '../../cluster/clusters.js';
import type { Recovery } from '../../cluster/recovery/recovery.js';
import { describeUnreadable } from '../../core/recovery/recovery-advice.js';

export interface ComparisonParts extends DiagnosisParts {
  readonly search: BackupSearch;
  readonly recovery: Recovery;
  readonly clusters: Pick<Clusters, 'get'>;
}

/** A key store's materials, divided by whether its cluster has lost them. */
interface Contents {
  readonly store: StoredKeyStore;
  readonly cluster: ServedCluster;
  readonly lost: readonly HeldMaterial[];
  readonly kept: readonly HeldMaterial[];
}

/** A cluster or a backup that may have lost material. */
interface Source {
  readonly id: string;
  /** copies the material into the store's cluster */
  readonly copy: Required<Remedy>;
  /** moves the store to the material */
  readonly move: Required<Remedy>;
  readonly recovered: readonly HeldMaterial[];
  /** what the store would lose by the move */
  readonly dropped: readonly HeldMaterial[];
}

/** Compares CloudHSM key stores with their clusters, and looks for the material that they lack. */
export class StoreComparer {
  readonly #parts: ComparisonParts;

  constructor(parts: ComparisonParts) {
    this.#parts = parts;
  }

  /** @throws KeyspanError KeyspanUsage if there is no such store */
  async compare(id: string): Promise<StoreComparison> {
    const { kms } = this.#parts;
    const store = kms.listKeyStores().find((candidate) => candidate.id === id);
    if (!store) throw new KeyspanError('KeyspanUsage', `there is no key store ${id}`);
    const cluster = findBacking(this.#parts, id)?.cluster;
    if (!cluster) return {};
    await cluster.ledger.refresh();
    const materials = kms.inventory.findMaterials(({ vault }) => vault === id);
    const isLost = ({ hsmKey }: HeldMaterial): boolean =>
      diagnoseMaterial(cluster, hsmKey) === 'material-lost';
    const kept = materials.filter((material) => !isLost(material));
    const contents = { store, cluster, lost: materials.filter(isLost), kept };
    return { orphaned: findOrphans(contents), withoutMaterial: await this.#describeLoss(contents) };
  }

  async #describeLoss(contents: Contents): Promise<StoreComparison['withoutMaterial']> {
    const named = this.#nameKeys(contents.lost);
    if (named.keyCount === 0) return undefined;
    const found = await this.#searchBackups(contents);
    const { store, cluster } = contents;
    const inBackups = preferRegion(found, store).map((holder) => ({
      id: holder.id,
      copy: prepareBackup(store, holder, adviseCopy(store, cluster.id, holder.id)),
      move: adviseRestore(store, holder),
      ...weigh(contents, (key) => holder.keys.has(key)),
    }));
    const inClusters = this.#searchClusters(contents);
    const [best] = [...inClusters, ...inBackups]
      .filter(({ recovered }) => recovered.length > 0)
      .sort(
        (a, b) => a.dropped.length - b.dropped.length || b.recovered.length - a.recovered.length,
      );
    // a copy drops nothing, and needs a backup
    const [fullest] = [...inBackups, ...inClusters].sort(
      (a, b) => b.recovered.length - a.recovered.length,
    );
    if (best && fullest) {
      const { advice, commands } = this.#adviseMove(contents, best);
      const inPlace = mentionRecovery(contents, found);
      const recovery = {
        source: fullest.id,
        advice: [this.#describeSource(contents, fullest), fullest.copy.advice, ...inPlace].join(
          ' ',
        ),
        commands: fullest.copy.commands,
      };
      const whole = [advice, ...inPlace].join(' ');
      return { ...named, source: best.id, advice: whole, commands, recovery };
    }
    const inPlace = await this.#adviseRecovery(contents);
    if (inPlace) return { ...named, ...inPlace };
    const notFound = 'The material was not found in a related cluster or a backup.';
    if (found.unreadable.length > 0) {
      const advice = `${notFound} ${describeUnreadable(found.unreadable)}`;
      return { ...named, advice, commands: [] };
    }
    const advice =
      `${notFound} If an exported backup has it, import that one and look again. ` +
      'Otherwise, delete these keys.';
    return { ...named, advice, commands: ['keyspan key delete KEY'] };
  }

  /** @returns undefined if nothing more can be tried on the cluster itself */
  async #adviseRecovery(contents: Contents): Promise<Remedy | undefined> {
    const { clusters, recovery } = this.#parts;
    const cluster = clusters.get(contents.cluster.id);
    const live = contents.lost
      .map(({ hsmKey }) => hsmKey)
      .filter((key) => cluster?.ledger.get(key)?.state === 'live');
    if (!cluster || live.length === 0) return undefined;
    const plan = await recovery.losses.plan(cluster, live);
    const isExhausted = plan.step === 'give-up' || plan.step === 'put-backups-back';
    return isExhausted ? undefined : toRemedy(plan, cluster);
  }

  #nameKeys(materials: readonly HeldMaterial[]) {
    const owners = this.#parts.kms.inventory.findOwners(materials);
    const keys = owners.slice(0, LIMITS.check_keys_listed_max).map(({ name }) => name);
    return { keys, keyCount: owners.length };
  }

  #listKeys(materials: readonly HeldMaterial[]): string {
    return listKeyNames(this.#nameKeys(materials)).join(', ');
  }

  #describeSource({ lost }: Contents, { id, recovered }: Source): string {
    if (recovered.length === lost.length) return `${id} has the material.`;
    return `${id} has the material for only these keys: ${this.#listKeys(recovered)}.`;
  }

  #adviseMove(contents: Contents, source: Source): Remedy {
    const { move, dropped } = source;
    const remarks = [this.#describeSource(contents, source)];
    if (dropped.length > 0) {
      remarks.push(
        `But these keys would stop working there: ${this.#listKeys(dropped)}.`,
        'A store has only one cluster, so first re-encrypt their data under a key outside it.',
        `Keep ${contents.cluster.id}, so that you can move back.`,
      );
    }
    return { advice: [...remarks, move.advice].join(' '), commands: move.commands };
  }

  #searchClusters(contents: Contents): Source[] {
    const { store, cluster } = contents;
    return this.#parts.control
      .present()
      .filter((other) => other !== cluster && isRelated(other, cluster))
      .filter(({ record }) => record.account === store.account && record.region === store.region)
      .map((other) => ({
        id: other.id,
        copy: adviseCopyFrom(contents, other),
        move: {
          advice: 'Move the store to that cluster.',
          commands: [...listRevivals(other, ZONES_MIN), formatMove(store, other.id)],
        },
        ...weigh(contents, (key) => diagnoseMaterial(other, key) !== 'material-lost'),
      }));
  }

  /** Searches the account's backups, except those that are known to be unrelated. */
  #searchBackups({ store, cluster, lost, kept }: Contents): Promise<SearchResult> {
    const { search, control } = this.#parts;
    const unrelated = control.present().filter((other) => !isRelated(other, cluster));
    return search.search({
      wanted: [...lost, ...kept].map(({ hsmKey }) => hsmKey),
      isCandidate: (backup) =>
        backup.account === store.account && !unrelated.some(({ id }) => id === backup.cluster),
    });
  }
}

function adviseCopyFrom({ store, cluster }: Contents, other: ServedCluster): Required<Remedy> {
  const { advice, commands } = adviseCopy(store, cluster.id, { quoted: '"${BACKUP:?}"' });
  const takeBackup = sh`keyspan backup create --cluster ${other.id}`;
  return {
    advice: `No backup has as much, so take one first. ${advice}`,
    commands: [...listRevivals(other, 1), `BACKUP=$(${takeBackup})`, ...commands],
  };
}

/** Mentions Keyspan's own command if it would work, which it does not for deleted material. */
function mentionRecovery({ cluster, lost }: Contents, { holders }: SearchResult): string[] {
  const own = holders.filter((holder) => holder.cluster === cluster.id);
  const canRecover = ({ hsmKey }: HeldMaterial): boolean =>
    cluster.ledger.get(hsmKey)?.state === 'live' && own.some(({ keys }) => keys.has(hsmKey));
  if (!lost.some(canRecover)) return [];
  const recover = inlineSh`keyspan cluster recover-lost --cluster ${cluster.id}`;
  return [`On Keyspan only, ${recover} restores it in place.`];
}

const isRelated = (a: ServedCluster, b: ServedCluster): boolean =>
  getFamily(a.record) === getFamily(b.record);

const weigh = ({ lost, kept }: Contents, has: (key: HsmKeyId) => boolean) => ({
  recovered: lost.filter(({ hsmKey }) => has(hsmKey)),
  dropped: kept.filter(({ hsmKey }) => !has(hsmKey)),
});

/** Finds the keys that KMS has created on the cluster, and that no KMS key uses any more. */
function findOrphans({ store, cluster, kept }: Contents): StoreComparison['orphaned'] {
  const used = new Set(kept.map(({ hsmKey }) => hsmKey));
  const orphans = [...cluster.ledger.all()]
    .filter(
      ([id, { state, purpose }]) => state === 'live' && purpose === KMS_PURPOSE && !used.has(id),
    )
    .map(([id]) => id)
    .filter((id) => diagnoseMaterial(cluster, id) !== 'material-lost');
  if (orphans.length === 0) return undefined;
  const listed = orphans.slice(0, LIMITS.check_keys_listed_max);
  return {
    keys: listed.map((id) => ({ id, reference: deriveReference(id) })),
    keyCount: orphans.length,
    advice:
      'No KMS key uses them, and they can stay. To destroy one for good, take kmsuser over from ' +
      'KMS, and then give it back.',
    commands: [
      sh`keyspan key-store disconnect ${store.id}`,
      sh`keyspan user change-password kmsuser --cluster ${cluster.id}`,
      'CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=kmsuser:PASSWORD keyspan cloudhsm-cli key delete ' +
        `--filter key-reference=REFERENCE --cluster-id ${cluster.id}`,
      sh`keyspan key-store connect ${store.id} --reset-password`,
    ],
  };
}
