import { randomBytes } from 'node:crypto';
import { onTestFinished } from 'vitest';
import { neverRewound } from '../simulated-time.js';
import { encodeCluster, type ClusterRecord } from '../../../src/cluster/records/cluster.js';
import { Clusters } from '../../../src/cluster/clusters.js';
import { Backups } from '../../../src/cluster/backups/backups.js';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import { findHome } from '../../../src/home/find-home.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { silentLog } from '../silent-log.js';
import { temporaryDirectory } from '../temporary-directory.js';

export const BLOCK = { mode: 'ports', bind: '127.0.0.1', firstPort: 21_600 } as const;

export interface EmptyClusters {
  readonly clusters: Clusters;
  readonly store: MemoryStore;
  readonly secrets: Secrets;
  readonly backups: Backups;
}

/** Creates callers' clusters without any HSMs, in a separate store. */
export async function emptyClusters(records: readonly ClusterRecord[]): Promise<EmptyClusters> {
  const store = new MemoryStore();
  const sealer = new Sealer(new InstallationKey(randomBytes(32)));
  const secrets = new Secrets(store, sealer);
  const home = findHome(temporaryDirectory());
  const backups = await Backups.open({ home, store, secrets, sealer, ...neverRewound(() => 0) });
  onTestFinished(() => backups[Symbol.asyncDispose]());
  for (const record of records) {
    const put = {
      op: 'put',
      key: KEYSPACE.cluster(record.id),
      value: encodeCluster(record),
    } as const;
    await store.commit({ compares: [], writes: [put] });
  }
  const clusters = await Clusters.open({
    home,
    store,
    secrets,
    log: silentLog(),
    faults: false,
    block: BLOCK,
    changed: () => undefined,
    repaired: () => undefined,
    membersChanged: async () => undefined,
    steady: Date.now,
    openBackup: (id) => backups.read(id),
  });
  onTestFinished(() => clusters[Symbol.asyncDispose]());
  return { clusters, store, secrets, backups };
}
