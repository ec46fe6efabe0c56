// An installation with one cluster and one real HSM, and what an operator does to its backups.
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect } from 'vitest';
import type { BackupRecord } from '../../../src/cluster/backups/backup-record.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { DAY_MS } from '../../../src/core/clock.js';
import type { BackupId, HsmKeyId } from '../../../src/core/ids.js';
import { OperatorClock } from '../../../src/daemon/operator-clock.js';
import type { InstallationSnapshots } from '../../../src/operator/snapshots/installation-snapshots.js';
import type { StoreContent } from '../../../src/store/memory.js';
import { toUser, trySigning } from '../cluster/cluster-model.js';
import { newCall, PartsFixture } from '../cluster/parts-fixture.js';
import { openSnapshots } from '../cluster/snapshot-services.js';
import { eventually } from '../daemon/daemon-fixture.js';

const PASSPHRASE = 'a long passphrase';
const OWNER = toUser('alice');

/** The backup jobs are not started, so backups come and go only when a test says so. */
export class BackupHome implements AsyncDisposable {
  snapshots!: InstallationSnapshots;
  readonly #fixture: PartsFixture;
  #clock!: OperatorClock;

  private constructor(fixture: PartsFixture) {
    this.#fixture = fixture;
  }

  static async start(): Promise<BackupHome> {
    const fixture = await PartsFixture.start(['--hsms', '1']);
    const { own, secrets, config } = fixture;
    // a restart must not replace a deleted default cluster
    Object.assign(config, { ownCluster: false });
    const password = await secrets.getPassword(own.id, USERS.admin);
    await createUser(await own.login(USERS.admin, password), OWNER);
    const home = new BackupHome(fixture);
    await home.#openOperatorServices();
    return home;
  }

  async #openOperatorServices(): Promise<void> {
    const { store, sealer } = this.#fixture;
    this.#clock = await OperatorClock.open(store);
    this.#fixture.time = this.#clock;
    const clusters = () => this.parts.control.present();
    this.snapshots = openSnapshots({ store, sealer, clusters });
  }

  async #stop(): Promise<void> {
    await this.#fixture.close();
    await this.snapshots[Symbol.asyncDispose]();
    await this.#clock[Symbol.asyncDispose]();
  }

  get parts(): PartsFixture['parts'] {
    return this.#fixture.parts;
  }

  get cluster(): RunningCluster {
    return this.parts.control.find(undefined);
  }

  /** Copies the database, and then writes to it, so that the copy is out of date. */
  async copyDatabase(): Promise<StoreContent> {
    const { content } = this.#fixture.store;
    await this.#clock.advance({ byMs: 0, force: false });
    return content;
  }

  /** @returns the database as it was at the stop */
  async restart(database?: StoreContent): Promise<StoreContent> {
    await this.#stop();
    const { content } = this.#fixture.store;
    await this.#fixture.replaceStore(database ?? content);
    await this.#openOperatorServices();
    await this.#fixture.open();
    return content;
  }

  async moveClock(days: number): Promise<void> {
    await this.#clock.advance({ byMs: days * DAY_MS, force: true });
  }

  async createKey(): Promise<HsmKeyId> {
    const session = await this.cluster.login(OWNER.username, OWNER.password);
    const halves = {
      publicKey: { label: 'public', given: { verify: true } },
      privateKey: { label: 'private', given: { sign: true } },
    };
    const fields = { spec: { type: 'ec', curve: 'ed25519' } } as const;
    return (await this.cluster.keys.generatePair(session, halves, fields, newCall())).privateKey.id;
  }

  /** @returns the signatures, or the codes of the refusals */
  async sign(keys: readonly HsmKeyId[]): Promise<string[]> {
    const session = await this.cluster.login(OWNER.username, OWNER.password);
    return await Promise.all(keys.map((key) => trySigning(session, key)));
  }

  async takeBackup(): Promise<BackupId> {
    return (await this.parts.jobs.create(this.cluster)).record.id;
  }

  getRecord(id: BackupId): BackupRecord {
    return this.parts.backups.find(id) ?? expect.unreachable(`${id} is not listed`);
  }

  /** @returns the path of the file */
  async exportBackup(id: BackupId): Promise<string> {
    const path = join(this.#fixture.config.home.root, `${id}.exported`);
    await this.parts.backups.exportTo(id, path, PASSPHRASE);
    return path;
  }

  async importBackup(path: string): Promise<BackupId> {
    return (await this.parts.backups.importFrom(path, PASSPHRASE, this.#fixture.config)).id;
  }

  /** @returns the backup that the HSM leaves */
  async deleteHsm(): Promise<BackupId> {
    const { cluster } = this;
    await this.parts.control.deleteHsm(cluster, cluster.members[0] ?? expect.unreachable());
    await this.#fixture.serving(cluster, 0);
    return cluster.record.restoreFrom ?? expect.unreachable();
  }

  async deleteCluster(): Promise<void> {
    await this.parts.control.delete(this.cluster);
    await this.parts.control.finishDeletions();
  }

  async restoreCluster(backup: BackupId, retentionDays: number): Promise<void> {
    const source = this.getRecord(backup);
    const { account, region, hsmType } = source;
    const wanted = { account, region, hsmType, retentionDays, source };
    const subnetIds = ['subnet-fd54af9b', 'subnet-49a1bc00'];
    const cluster = await this.parts.control.create({ ...wanted, subnetIds, networkType: 'IPV4' });
    await this.parts.control.createHsm(cluster, `${region}a`);
    await this.#fixture.serving(cluster, 1);
    await eventually(async () => (cluster.record.restoreFrom ? undefined : true), 'the restore');
  }

  /** @returns the backups that still have a file */
  async purge(): Promise<string[]> {
    await this.parts.jobs.purge.removeExpired();
    const files = readdirSync(this.#fixture.config.home.backups);
    return files.map((name) => basename(name, '.backup')).sort();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stop();
    await this.#fixture[Symbol.asyncDispose]();
  }
}
