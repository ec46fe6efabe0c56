import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createCluster } from '../../../src/cluster/records/new-cluster.js';
import { freeEni } from '../../../src/cluster/records/eni-addresses.js';
import { Reservations } from '../../../src/cluster/records/address-reservations.js';
import { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { Secrets } from '../../../src/cluster/records/secrets.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import type { Home } from '../../../src/core/home-paths.js';
import { readConfig } from '../../../src/daemon/config.js';
import { ensureAuthorities } from '../../../src/daemon/home/authorities.js';
import { loadAddressBlock, prepareHome } from '../../../src/daemon/home/installation.js';
import type { ClusterCheck } from '../../../src/protocol/keyspan/repair-actions.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { InstallationKey, Sealer } from '../../../src/store/sealed.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { removeAndListUnrecognized, UNRECOGNIZED } from '../daemon/home-check.js';
import { silentLog } from '../silent-log.js';

/**
 * A cluster that runs in the test's own process, with real HSM processes but without any endpoint.
 */
export class ClusterFixture implements AsyncDisposable {
  readonly store: MemoryStore;
  readonly cluster: RunningCluster;
  readonly home: Home;
  readonly secrets: Secrets;

  private constructor(parts: {
    store: MemoryStore;
    cluster: RunningCluster;
    home: Home;
    secrets: Secrets;
  }) {
    this.store = parts.store;
    this.cluster = parts.cluster;
    this.home = parts.home;
    this.secrets = parts.secrets;
  }

  /** A periodic repair can remove the damage that a test is about to look for. */
  static async start(hsms: number, { repairsPeriodically = true } = {}): Promise<ClusterFixture> {
    const root = mkdtempSync(join(tmpdir(), 'keyspan-cluster-'));
    const config = await readConfig(['--home', root, '--hsms', String(hsms)]);
    const { home, region, account } = config;
    await prepareHome(config);
    const store = new MemoryStore();
    const secrets = new Secrets(store, new Sealer(new InstallationKey(randomBytes(32))));
    await ensureAuthorities(store, secrets, config);
    const block = await loadAddressBlock(store, config, new Reservations(home.secrets));
    const id = await createCluster(store, secrets, {
      account,
      region,
      hsms,
      block,
      nowMs: Date.now(),
    });
    const cluster = await RunningCluster.open(
      {
        home,
        store,
        secrets,
        log: silentLog(),
        changed: () => undefined,
        repaired: () => undefined,
        membersChanged: async () => undefined,
        steady: Date.now,
        openBackup: () => Promise.reject(new Error('there are no backups')),
        faults: false,
        syncMs: repairsPeriodically ? undefined : 3_600_000,
        freeEni: (taken) => freeEni(block, taken),
      },
      id,
    );
    const fixture = new ClusterFixture({ store, cluster, home, secrets });
    try {
      await cluster.start();
      const { signal } = new AbortController();
      await cluster.ready({ timeoutMs: 60_000, settleMs: 60_000, signal });
      return fixture;
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
  }

  /**
   * On a busy machine, an HSM that waits for a CPU counts as late, and requests avoid it. Tests
   * that check which HSM serves a request switch that off.
   */
  ignoreLateHeartbeats(): void {
    for (const { supervisor } of this.cluster.members) {
      Object.defineProperty(supervisor, 'isLate', { value: false });
    }
  }

  /** Creates an HSM key for KMS. */
  async makeKey(): Promise<HsmKeyId> {
    const call = { requestId: 'a-key', deadline: deadlineIn(LIMITS.request_timeout_ms) };
    const prepared = await this.cluster.vault.createKey(SYMMETRIC, call);
    await this.store.commit(prepared.part).catch((error: unknown) => {
      prepared.abandon();
      throw error;
    });
    prepared.committed();
    return prepared.id;
  }

  /** Creates an HSM key for KMS, and waits until all HSMs have it. */
  async makeKeyEverywhere(): Promise<HsmKeyId> {
    const id = await this.makeKey();
    await this.clean();
    return id;
  }

  /** Waits until the copies, repairs and deletions that run in the background have ended. */
  async waitUntilIdle(): Promise<void> {
    await eventually(async () => !this.cluster.isBusy || undefined, 'an idle cluster');
  }

  /**
   * Waits until all copies are in place and routing skips no HSM. The check alone is not enough: it
   * can see a copy or a record before the HSM's acknowledgement arrives. No repair is left either,
   * which could undo the damage that a test does next.
   */
  async clean(): Promise<ClusterCheck> {
    return await eventually(async () => {
      const check = await this.cluster.check(false);
      const { members, missingCopies, isBusy } = this.cluster;
      const isPassedOver = members.some(
        ({ id, supervisor }) => supervisor.isLate || missingCopies.keysMissingOn(id).length > 0,
      );
      const isClean = check.clean && check.hsms.every(({ answered }) => answered);
      return isClean && !isPassedOver && !isBusy ? check : undefined;
    }, 'a clean cluster');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster[Symbol.asyncDispose]();
    await this.store[Symbol.asyncDispose]();
    const unrecognized = removeAndListUnrecognized(this.home);
    for (const path of [this.home.root, this.home.runtime]) {
      rmSync(path, { recursive: true, force: true });
    }
    expect(unrecognized, UNRECOGNIZED).toEqual([]);
  }
}
