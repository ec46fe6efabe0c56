import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { neverRewound } from '../simulated-time.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { Reservations } from '../../../src/cluster/records/address-reservations.js';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newRequestId } from '../../../src/core/ids.js';
import { Cleanup } from '../../../src/core/tasks/cleanup.js';
import {
  openClusterServices,
  type ClusterServices,
} from '../../../src/daemon/clusters/cluster-services.js';
import { readConfig, type DaemonConfig } from '../../../src/daemon/config.js';
import { prepareHome } from '../../../src/daemon/home/installation.js';
import { loadClusterTls } from '../../../src/daemon/enis/cluster-certificate.js';
import { MemoryStore, type StoreContent } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { silentLog } from '../silent-log.js';

export const newCall = (): Call => ({ requestId: newRequestId(), deadline: deadlineIn(20_000) });

/**
 * An installation's cluster services, running in the test's own process with real HSM processes.
 */
export class PartsFixture implements AsyncDisposable {
  readonly config: DaemonConfig;
  store: MemoryStore;
  secrets: Secrets;
  readonly sealer: Sealer;
  /** simulated time */
  readonly clock = { nowMs: Date.now() };
  /** A test may replace these readings of the clock. */
  time = neverRewound(() => this.clock.nowMs);
  parts!: ClusterServices;
  readonly #cleanup = new Cleanup();

  private constructor(config: DaemonConfig) {
    this.config = config;
    this.store = new MemoryStore();
    this.sealer = new Sealer(new InstallationKey(randomBytes(32)));
    this.secrets = new Secrets(this.store, this.sealer);
  }

  /** @param args the daemon's arguments, without `--home` */
  static async start(args: readonly string[] = []): Promise<PartsFixture> {
    const root = mkdtempSync(join(tmpdir(), 'keyspan-parts-'));
    const fixture = new PartsFixture(await readConfig(['--home', root, ...args]));
    try {
      await prepareHome(fixture.config);
      await fixture.open();
      return fixture;
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Opens the services, as a daemon does when it starts. */
  async open(): Promise<void> {
    const { config, store, secrets, sealer } = this;
    const nothing = (): void => undefined;
    // make the store look as if the daemon had just opened it
    Object.assign(store, { openedAt: (await store.range('', { limit: 1 })).revision });
    this.parts = await openClusterServices({
      config,
      store,
      secrets,
      sealer,
      reservations: new Reservations(config.home.secrets),
      log: silentLog(),
      simulated: () => this.time.simulated(),
      steady: () => this.time.steady(),
      rewound: () => this.time.rewound(),
      claimed: nothing,
      hsmAdded: nothing,
      changed: nothing,
      repaired: nothing,
      cleanup: this.#cleanup,
    });
    const { clusters } = this.parts;
    await Promise.all(clusters.all.map((cluster) => cluster.start()));
    const { signal } = new AbortController();
    await Promise.all(
      clusters.all.map((one) => one.ready({ timeoutMs: 60_000, settleMs: 60_000, signal })),
    );
    const { own } = clusters;
    if (own?.members.some(({ channel }) => channel)) await loadClusterTls(own, secrets, []);
  }

  async close(): Promise<void> {
    await this.#cleanup.run((error) => {
      throw error;
    });
  }

  /** Replaces the database with a copy, while the services are closed. */
  async replaceStore(content: StoreContent): Promise<void> {
    await this.store[Symbol.asyncDispose]();
    this.store = new MemoryStore({ content });
    this.secrets = new Secrets(this.store, this.sealer);
  }

  get own(): RunningCluster {
    const { own } = this.parts.clusters;
    if (!own) throw new Error('the installation has no default cluster');
    return own;
  }

  /** Waits until the cluster has exactly `count` HSMs and all of them are serving. */
  async serving(cluster: RunningCluster, count: number): Promise<void> {
    await eventually(async () => {
      const { members } = cluster;
      const isSo = members.length === count && members.every(({ channel }) => channel);
      return isSo ? true : undefined;
    }, `${count} HSMs are active`);
  }

  /** Creates a cluster with two HSMs from a backup of the default cluster. */
  async cloneOwnCluster(): Promise<RunningCluster> {
    const { control, backups, jobs } = this.parts;
    const { account, region } = this.own.record;
    const id = await jobs.takeComplete(this.own);
    const cluster = await control.create({
      account,
      region,
      hsmType: 'hsm2m.medium',
      subnetIds: ['subnet-fd54af9b', 'subnet-49a1bc00'],
      mode: undefined,
      retentionDays: 90,
      networkType: 'IPV4',
      source: backups.find(id),
    });
    await Promise.all(['a', 'b'].map((zone) => control.createHsm(cluster, `${region}${zone}`)));
    await this.serving(cluster, 2);
    return cluster;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
    await this.store[Symbol.asyncDispose]();
    for (const path of [this.config.home.root, this.config.home.runtime]) {
      rmSync(path, { recursive: true, force: true });
    }
  }
}
