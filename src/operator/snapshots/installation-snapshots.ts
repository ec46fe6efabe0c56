import { randomBytes } from 'node:crypto';
import type { Events } from '../../audit/events.js';
import { isActivated } from '../../cluster/records/cluster-states.js';
import { USERS } from '../../cluster/records/new-cluster.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { waitForAnyHsm } from '../../cluster/sessions/wait-for-hsm.js';
import type { KeyRestore } from '../../cluster/control-plane/key-restore.js';
import { inlineSh } from '../../core/text/shell-words.js';
import type { Sealer } from '../../store/sealed.js';
import { listRevivedKeys } from './revived-keys.js';
import { copyKeys, liveKeysIn, saveWithUsers, type SavedCluster } from './saved-cluster.js';
import type { CommitPart } from '../../core/commit.js';
import { deadlineIn } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { ClusterId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { TaskQueue } from '../../core/tasks/queue.js';
import { OLD_STORE_ADVICE } from '../../core/recovery/recovery-advice.js';
import type { KmsMemory } from '../../aws/kms/kms.js';
import type { SnapshotStatus, RestoredSnapshot } from '../../protocol/keyspan/snapshots.js';
import type { S3 } from '../../aws/s3/s3.js';
import { KEYSPACE } from '../../store/keyspace.js';
import {
  NETWORK_PREFIXES,
  RESTORED_PREFIXES,
  StateMirror,
  type StateImage,
} from '../../store/state-image.js';
import { currentRevision } from '../../store/revision.js';
import type { Store } from '../../store/store.js';
import { waitForAllCaches } from '../../store/watch-cache.js';
import { beginKeyRestore } from './cluster-restores.js';
import {
  clustersOfKeyStores,
  findMovedKeys,
  listKeysWithoutMaterial,
  listStoreMaterials,
  listStoresWithoutCredential,
  requireKeyStores,
} from './key-stores.js';
import { classifyChange, type RestoreGuard } from './restore-guard.js';
import { findChanges, restoreRecords } from './restore-records.js';

const LAST_COPIES = 'A snapshot may hold the last copy of a deleted key.';

export interface InstallationSnapshotsOptions {
  readonly store: Store;
  readonly sealer: Sealer;
  readonly clusters: () => readonly RunningCluster[];
  readonly kms: KmsMemory;
  readonly s3: { load(): Promise<Pick<S3, 'retainFiles' | 'holdCommits' | 'restoreFiles'>> };
  readonly events: Pick<Events, 'operatorEvent'>;
  readonly guard: RestoreGuard;
}

interface TakenSnapshot extends SnapshotStatus {
  readonly image: StateImage;
  readonly clusters: readonly SavedCluster[];
  /** lets the HSMs and S3 delete the keys and files that they keep for this snapshot */
  readonly release: () => void;
}

/** The clusters at the time of a restore. */
interface PresentClusters {
  readonly serving: readonly RunningCluster[];
  /** the clusters of key stores */
  readonly connected: ReadonlySet<string>;
  /** by cluster, the materials of a key store that has moved there */
  readonly movedKeys: ReadonlyMap<string, SavedCluster['keys']>;
}

/**
 * Snapshots of what users changed, and restores between tests. They are in this daemon's memory:
 * copies of the store's records, and masked users and keys of the HSMs. A restore writes the
 * differences back as a new commit, so everything that follows the store follows it.
 */
export class InstallationSnapshots implements AsyncDisposable {
  readonly #options: InstallationSnapshotsOptions;
  readonly #taken = new Map<string, TakenSnapshot>();
  readonly #turns = new TaskQueue({ concurrent: 1, waiting: 64, refusal: 'KeyspanRefused' });
  #restoring: TakenSnapshot | undefined;
  #mirror: Promise<StateMirror> | undefined;

  constructor(options: InstallationSnapshotsOptions) {
    this.#options = options;
  }

  list(): SnapshotStatus[] {
    return [...this.#taken.values()].map(({ id, created }) => ({ id, created }));
  }

  /** @throws KeyspanError KeyspanUsage */
  delete(id: string): void {
    const snapshot = this.#find(id);
    this.#taken.delete(id);
    if (snapshot !== this.#restoring) snapshot.release();
  }

  /** Keeps a snapshot's keys and files during a restore, even if it is deleted meanwhile. */
  #retain(snapshot: TakenSnapshot): Disposable {
    this.#restoring = snapshot;
    const end = (): void => {
      this.#restoring = undefined;
      if (this.#taken.get(snapshot.id) !== snapshot) snapshot.release();
    };
    return { [Symbol.dispose]: end };
  }

  #find(id: string): TakenSnapshot {
    const found = this.#taken.get(id);
    if (found) return found;
    const message = `There is no snapshot ${id}. Snapshots are lost when the daemon stops.`;
    throw new KeyspanError('KeyspanUsage', message);
  }

  /**
   * @throws KeyspanError KeyspanRefused if the name is taken, there are too many snapshots, or a
   * cluster has no active HSM
   */
  take(name?: string): Promise<SnapshotStatus> {
    return this.#turns.run(async () => {
      if (name !== undefined && this.#taken.has(name)) {
        const remove = inlineSh`keyspan snapshot delete ${name}`;
        const advice = `Choose another name, or run ${remove} first. ${LAST_COPIES}`;
        const message = `${name} exists. ${advice}`;
        throw new KeyspanError('KeyspanRefused', message);
      }
      if (this.#taken.size >= LIMITS.snapshots_max) {
        const message = `The limit of ${LIMITS.snapshots_max} snapshots has been reached.`;
        const advice = 'Delete one that you no longer need: keyspan snapshot delete ID';
        throw new KeyspanError('KeyspanRefused', `${message} ${LAST_COPIES} ${advice}`);
      }
      const clusters = await this.#servingClusters();
      await this.#options.kms.write();
      const s3 = await this.#options.s3.load();
      const copy = () => s3.retainFiles(() => this.#copy(clusters));
      const { users, image, keys, releaseFiles } = await saveWithUsers(clusters, copy);
      const id = name ?? `snapshot-${randomBytes(4).toString('hex')}`;
      const created = new Date().toISOString();
      const saved = clusters.map((cluster, at) => ({
        id: cluster.id,
        users: users[at] as Uint8Array,
        keys: keys[at] as SavedCluster['keys'],
      }));
      const releases = clusters.map((cluster, at) => cluster.withhold(keys[at] ?? new Map()));
      const release = (): void => [...releases, releaseFiles].forEach((end) => end());
      this.#taken.set(id, { id, created, image, clusters: saved, release });
      this.#options.events.operatorEvent({ action: 'snapshot take', target: id });
      return { id, created };
    });
  }

  /**
   * Lists the clusters that may hold users' keys, or held them in a snapshot.
   * @throws KeyspanError KeyspanRefused if one of them has no active HSM
   */
  async #servingClusters(earlier: readonly SavedCluster[] = []): Promise<RunningCluster[]> {
    const known = new Set(earlier.map(({ id }) => id));
    const active = this.#options
      .clusters()
      .filter(
        ({ id, record, members }) => known.has(id) || (isActivated(record) && members.length > 0),
      );
    const deadline = deadlineIn(LIMITS.request_timeout_ms);
    for (const cluster of active) {
      if (!(await waitForAnyHsm(() => cluster.members, deadline))) {
        const { id } = cluster;
        const message = `No HSM of ${id} is active, but snapshots include its users and keys.`;
        throw new KeyspanError('KeyspanRefused', message);
      }
      if (cluster.isStoreBehind) throw new KeyspanError('KeyspanRefused', OLD_STORE_ADVICE);
    }
    return active;
  }

  /** Reads the records and keys repeatedly until they are consistent with each other. */
  async #copy(
    clusters: readonly RunningCluster[],
  ): Promise<{ image: StateImage; keys: SavedCluster['keys'][] }> {
    const last = [...this.#taken.values()].at(-1)?.clusters ?? [];
    let keys = clusters.map(
      ({ id }): SavedCluster['keys'] => last.find((one) => one.id === id)?.keys ?? new Map(),
    );
    for (let attempt = 0; attempt < LIMITS.restore_attempts_max; attempt += 1) {
      const image = await this.#read();
      const copies = await Promise.all(
        clusters.map((cluster, at) =>
          copyKeys(cluster, liveKeysIn(image, cluster.id), keys[at] ?? new Map()),
        ),
      );
      keys = copies.map((copy) => copy.keys);
      if (!copies.some(({ isNew }) => isNew)) return { image, keys };
    }
    const message = 'Requests keep creating keys. Take the snapshot again once they have finished.';
    throw new KeyspanError('KeyspanRefused', message);
  }

  async #openMirror(): Promise<StateMirror> {
    const { store, guard } = this.#options;
    // no snapshot exists yet while it opens, so those changes do not matter
    let mirror: StateMirror | undefined = undefined;
    const onChange = (keys: readonly string[]): void => {
      const kinds = new Set(keys.map((key) => classifyChange(key, () => mirror?.get(key))));
      for (const kind of kinds) if (kind) guard.noteChange(kind);
    };
    mirror = await StateMirror.open(store, { onChange });
    return mirror;
  }

  /** Asks the guard after each read, because requests go on while a restore is being prepared. */
  async #readForRestore(snapshot: string): Promise<StateImage> {
    const image = await this.#read();
    this.#options.guard.requireRestorable(snapshot);
    return image;
  }

  async #read(): Promise<StateImage> {
    this.#mirror ??= this.#openMirror();
    const clusters = this.#options.clusters();
    const prefixes = [
      ...RESTORED_PREFIXES,
      ...NETWORK_PREFIXES,
      KEYSPACE.allKmsKeyStores,
      ...clusters.flatMap(({ id }) => [KEYSPACE.ledger(id), KEYSPACE.userSecrets(id)]),
    ];
    return await (await this.#mirror).read(prefixes);
  }

  /**
   * Restores what the snapshot contains and removes anything newer.
   * @throws KeyspanError KeyspanUsage for an unknown id; KeyspanRefused, VaultNotDurable
   */
  restore(id: string): Promise<RestoredSnapshot> {
    return this.#turns.run(async () => {
      const snapshot = this.#find(id);
      using _retained = this.#retain(snapshot);
      const { created, image, clusters } = snapshot;
      const serving = await this.#servingClusters(clusters);
      const now = await this.#readForRestore(id);
      requireKeyStores(image, now);
      const images = { earlier: image, present: now };
      const revived = listRevivedKeys(images, this.#options.sealer);
      const cutOff = listStoresWithoutCredential(images, this.#options.sealer);
      this.#options.kms.forget();
      const materials = listStoreMaterials(image, now);
      const movedKeys = findMovedKeys(materials, clusters);
      await this.#takeBack(snapshot, { serving, movedKeys, connected: clustersOfKeyStores(now) });
      this.#options.events.operatorEvent({ action: 'snapshot restore', target: id });
      const lost = listKeysWithoutMaterial(materials, this.#options.clusters());
      return {
        id,
        created,
        ...(revived.length > 0 && { revivedAccessKeys: revived }),
        ...(lost.length > 0 && { keysWithoutMaterial: lost }),
        ...(cutOff.length > 0 && { keyStoresWithoutCredential: cutOff }),
      };
    });
  }

  async #takeBack(
    { id: snapshot, image: earlier, clusters }: TakenSnapshot,
    { serving, connected, movedKeys }: PresentClusters,
  ): Promise<void> {
    const saved = clusters.flatMap((contents) => {
      const cluster = serving.find(({ id }) => id === contents.id);
      return cluster ? [{ ...contents, cluster }] : [];
    });
    const keys = new Map<ClusterId, KeyRestore>();
    const leaves: (() => void)[] = [];
    try {
      for (const cluster of serving) {
        const own = saved.find(({ id }) => id === cluster.id)?.keys;
        const moved = cluster.gate.isClosed ? undefined : movedKeys.get(cluster.id);
        if (!own && !moved) continue;
        leaves.push(cluster.gate.enter());
        keys.set(cluster.id, await beginKeyRestore(cluster, { own, moved }));
      }
      const { store, kms } = this.#options;
      const read = (): Promise<StateImage> => this.#readForRestore(snapshot);
      const s3 = await this.#options.s3.load();
      const records = { store, s3, earlier, keys, read, clusters: saved.map(({ id }) => id) };
      // copying keys takes time, and user changes are blocked during the commit
      let { present } = await findChanges(records);
      /** Each cluster adds its users to the one commit, and gives them to its HSMs afterwards. */
      const commit = async (parts: readonly CommitPart[]): Promise<void> => {
        const next = saved[parts.length];
        if (!next) {
          // the commit cannot compare an object or an alias that was added after its last read
          present = await s3.holdCommits(() =>
            kms.holdAttachments(() => restoreRecords(records, parts)),
          );
          return;
        }
        // leave kmsuser alone, because KMS changes its password when it connects
        const unchanged = connected.has(next.id) ? [USERS.kms] : [];
        const { shownPasswordTurns, users } = next.cluster;
        await shownPasswordTurns.run(() =>
          users.restoreUsers(next.users, unchanged, (own) => commit([...parts, own])),
        );
      };
      await commit([]);
      await waitForAllCaches(store, await currentRevision(store));
      kms.settle();
      // a key that has changed only since the restore's comparison keeps that change
      for (const [id, restore] of keys) await restore.revertRecords(liveKeysIn(present, id));
    } finally {
      for (const restore of keys.values()) restore[Symbol.dispose]();
      for (const leave of leaves) leave();
    }
    await Promise.all(saved.map(({ cluster }) => cluster.waitForDiscards()));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await (await this.#mirror)?.[Symbol.asyncDispose]();
  }
}
