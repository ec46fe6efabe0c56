import { createHash } from 'node:crypto';
import type { HeldMaterial } from '../../aws/kms/keys/materials.js';
import type { StoredKeyStore } from '../../aws/kms/records/key-store-records.js';
import { shownBackupState, takenAt } from '../../cluster/backups/backup-record.js';
import type { BackupRequests } from '../../cluster/control-plane/backup-requests.js';
import { ZONES_MIN } from '../../cluster/key-stores/key-store-vault.js';
import { diagnoseMaterial } from '../../cluster/keys/key-diagnosis.js';
import { KMS_PURPOSE } from '../../cluster/keys/key-ledger.js';
import { getFamily } from '../../cluster/records/cluster.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { deriveReference } from '../../cluster/sessions/vault-key-specs.js';
import { KeyspanError } from '../../core/errors.js';
import type { BackupId, HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { BoundedMap } from '../../core/memo.js';
import { sh, type Word } from '../../core/text/shell-words.js';
import {
  listKeyNames,
  type Remedy,
  type StoreComparison,
} from '../../protocol/keyspan/key-actions.js';
import { findBacking, type DiagnosisParts } from './key-troubles.js';
import { listRevivals } from './remedies.js';

export interface ComparisonParts extends DiagnosisParts {
  readonly backups: Pick<BackupRequests, 'present' | 'readKeys' | 'fingerprint'>;
  /** see `SimulatedTime` */
  readonly steady: () => number;
}

/** A key store's materials, divided by whether its cluster has lost them. */
interface Contents {
  readonly store: StoredKeyStore;
  readonly cluster: ServedCluster;
  readonly lost: readonly HeldMaterial[];
  readonly kept: readonly HeldMaterial[];
}

/** A cluster or a backup to which the store could move. */
interface Source {
  readonly id: string;
  readonly remedy: Required<Remedy>;
  readonly recovered: readonly HeldMaterial[];
  /** what the store would lose by the move */
  readonly dropped: readonly HeldMaterial[];
}

/** Compares CloudHSM key stores with their clusters, and looks for the material that they lack. */
export class StoreComparer {
  readonly #parts: ComparisonParts;
  /** The console repeats its question every two seconds, and reading backups is slow. */
  readonly #searches = new BoundedMap<Source[]>(LIMITS.recovery_searches_cached_max);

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
    const backups = this.#listBackups(contents);
    const searched = backups.slice(0, LIMITS.recovery_backups_searched_max);
    const inBackups = await this.#searchBackups(contents, searched);
    const [best] = [...this.#searchClusters(contents), ...inBackups]
      .filter(({ recovered }) => recovered.length > 0)
      .sort(
        (a, b) => a.dropped.length - b.dropped.length || b.recovered.length - a.recovered.length,
      );
    if (best) return { ...named, source: best.id, ...this.#adviseMove(contents, best) };
    const advice =
      'The material was not found in a related cluster or a READY backup in ' +
      `${contents.store.region} ` +
      `(backups read: ${inBackups.length} of ${backups.length}). If a backup elsewhere has it, ` +
      'copy or import that one and look again. Otherwise, delete these keys.';
    return { ...named, advice, commands: ['keyspan key delete KEY'] };
  }

  #nameKeys(materials: readonly HeldMaterial[]) {
    const owners = this.#parts.kms.inventory.findOwners(materials);
    const keys = owners.slice(0, LIMITS.check_keys_listed_max).map(({ name }) => name);
    return { keys, keyCount: owners.length };
  }

  #adviseMove({ lost, cluster }: Contents, { id, remedy, recovered, dropped }: Source): Remedy {
    const list = (materials: readonly HeldMaterial[]): string =>
      listKeyNames(this.#nameKeys(materials)).join(', ');
    const which = recovered.length < lost.length ? ` for only these keys: ${list(recovered)}` : '';
    const remarks = [`${id} has the material${which}.`];
    if (dropped.length > 0) {
      remarks.push(
        `But these keys would stop working there: ${list(dropped)}.`,
        'A store has only one cluster, so first re-encrypt their data under a key outside it.',
        `Keep ${cluster.id}, so that you can move back.`,
      );
    }
    return { advice: [...remarks, remedy.advice].join(' '), commands: remedy.commands };
  }

  #searchClusters(contents: Contents): Source[] {
    const { store, cluster } = contents;
    return this.#parts.control
      .present()
      .filter((other) => other !== cluster && isRelated(other, cluster))
      .filter(({ record }) => record.account === store.account && record.region === store.region)
      .map((other) => ({
        id: other.id,
        remedy: {
          advice: 'Move the store to that cluster.',
          commands: [...listRevivals(other, ZONES_MIN), formatMove(store, other.id)],
        },
        ...weigh(contents, (key) => diagnoseMaterial(other, key) !== 'material-lost'),
      }));
  }

  /** Lists the backups that may be related, newest first. */
  #listBackups({ store, cluster }: Contents): BackupId[] {
    const { backups, control, steady } = this.#parts;
    const unrelated = control.present().filter((other) => !isRelated(other, cluster));
    return backups
      .present()
      .filter(({ account, region }) => account === store.account && region === store.region)
      .filter((backup) => shownBackupState(backup, steady()) === 'READY')
      .filter((backup) => !unrelated.some(({ id }) => id === backup.cluster))
      .sort((a, b) => takenAt(b) - takenAt(a))
      .map(({ id }) => id);
  }

  async #searchBackups(contents: Contents, backups: readonly BackupId[]): Promise<Source[]> {
    const { store, lost, kept } = contents;
    const keys = [lost, kept].map((materials) => materials.map(({ hsmKey }) => hsmKey));
    const files = await Promise.all(backups.map((id) => this.#parts.backups.fingerprint(id)));
    const question = createHash('sha256')
      .update(JSON.stringify([files, keys]))
      .digest('hex');
    const known = this.#searches.get(question);
    if (known) return known;
    const sources: Source[] = [];
    let hasFailed = false;
    for (const id of backups) {
      const held = await this.#parts.backups.readKeys(id).catch(() => undefined);
      hasFailed ||= !held;
      if (!held) continue;
      const source = {
        id,
        remedy: adviseRestore(store, id),
        ...weigh(contents, (key) => held.has(key)),
      };
      sources.push(source);
      if (source.recovered.length === lost.length && source.dropped.length === 0) break;
    }
    if (!hasFailed) this.#searches.set(question, sources);
    return sources;
  }
}

const isRelated = (a: ServedCluster, b: ServedCluster): boolean =>
  getFamily(a.record) === getFamily(b.record);

const weigh = ({ lost, kept }: Contents, has: (key: HsmKeyId) => boolean) => ({
  recovered: lost.filter(({ hsmKey }) => has(hsmKey)),
  dropped: kept.filter(({ hsmKey }) => !has(hsmKey)),
});

/** KMS changes the password at each connection, so another cluster has an outdated one. */
const formatMove = ({ id }: StoredKeyStore, cluster: Word): string =>
  sh`keyspan key-store connect ${id} --cluster ${cluster} --reset-password`;

const adviseRestore = (store: StoredKeyStore, backup: BackupId): Required<Remedy> => ({
  advice: 'Create a cluster from the backup, and move the store to it.',
  commands: [
    sh`RESTORED=$(keyspan cluster create --from-backup ${backup})`,
    formatMove(store, { quoted: '"$RESTORED"' }),
  ],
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
      'No KMS key uses them. To delete one, take kmsuser over from KMS, and then give it back.',
    commands: [
      sh`keyspan key-store disconnect ${store.id}`,
      sh`keyspan user change-password kmsuser --cluster ${cluster.id}`,
      'CLOUDHSM_ROLE=crypto-user CLOUDHSM_PIN=kmsuser:PASSWORD keyspan cloudhsm-cli key delete ' +
        `--filter key-reference=REFERENCE --cluster-id ${cluster.id}`,
      sh`keyspan key-store connect ${store.id} --reset-password`,
    ],
  };
}
