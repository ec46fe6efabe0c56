import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { DAY_MS } from '../../../../src/core/clock.js';
import { SUBNETS } from '../../aws/cloudhsm-account.js';
import { activateCluster, createCluster, describeCluster } from '../customer-cluster.js';
import { Endpoints, type Answer } from '../endpoints.js';
import { HoldingDaemon } from '../holding-daemon.js';
import { change, type Operation, type Scene, type Table } from '../operations.js';

const OTHER_REGION = 'eu-west-1';
const HOUR_MS = 3_600_000;
/** both the retention policy, and the time for which a deleted backup can be restored */
const WEEK_MS = 7 * DAY_MS;
const OFTEN = { interval: 5 };

/** A cluster without HSMs, and an import of its last backup that nothing depends on. */
export class BackupScene implements Scene, AsyncDisposable {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  id = '';
  /** whether a request has succeeded after which the backup must not expire */
  isKept = false;
  #cluster = '';
  readonly #exported: object;

  private constructor(daemon: HoldingDaemon, endpoints: Endpoints) {
    this.daemon = daemon;
    this.endpoints = endpoints;
    this.#exported = {
      path: join(daemon.fixture.home.root, 'exported'),
      passphrase: 'a-long-passphrase',
    };
  }

  static async open(): Promise<BackupScene> {
    const daemon = await HoldingDaemon.start({ cluster: false });
    const endpoints = await Endpoints.open(daemon.fixture);
    const scene = new BackupScene(daemon, endpoints);
    const ClusterId = (scene.#cluster = await createCluster(endpoints));
    const BackupRetentionPolicy = { Type: 'DAYS', Value: '7' };
    await activateCluster(endpoints, ClusterId, 'changeme-please');
    await endpoints.cloudhsm('ModifyCluster', { ClusterId, BackupRetentionPolicy });
    const { id } = await endpoints.operate('BackupCreate');
    await endpoints.operate('BackupExport', { id, ...scene.#exported });
    const [{ HsmId }] = (await describeCluster(endpoints, ClusterId)).Hsms;
    await endpoints.cloudhsm('DeleteHsm', { ClusterId, HsmId });
    await daemon.waitUntilIdle();
    return scene;
  }

  get arn(): string {
    const { region, account } = this.endpoints;
    return `arn:aws:cloudhsm:${region}:${account}:backup/${this.id}`;
  }

  get hasFile(): boolean {
    return existsSync(join(this.daemon.fixture.home.backups, `${this.id}.backup`));
  }

  call(action: string, params: object = {}): Promise<Answer> {
    return this.endpoints.cloudhsm(action, { BackupId: this.id, ...params });
  }

  advance(byMs: number): Promise<Answer> {
    return this.endpoints.operate('ClockAdvance', { byMs, force: true });
  }

  async reset(): Promise<void> {
    const { endpoints } = this;
    for (const { ClusterId } of await this.#listNewClusters()) {
      await endpoints.cloudhsm('DeleteCluster', { ClusterId });
    }
    for (const region of [endpoints.region, OTHER_REGION]) {
      for (const { BackupId, BackupState } of await this.#listCopies(region)) {
        if (BackupState === 'READY') await endpoints.cloudhsm('DeleteBackup', { BackupId }, region);
      }
    }
    await this.advance(WEEK_MS + HOUR_MS);
    await expect.poll(() => readdirSync(this.daemon.fixture.home.backups), OFTEN).toHaveLength(1);
    await endpoints.operate('ClockReset', { force: true });
    this.id = (await endpoints.operate('BackupImport', this.#exported)).id;
    this.isKept = false;
  }

  async observe(): Promise<object> {
    const [backup] = await this.#listCopies(this.endpoints.region);
    const policy =
      backup && this.endpoints.cloudhsm('GetResourcePolicy', { ResourceArn: this.arn });
    return {
      backup: backup && [backup.BackupState, backup.NeverExpires, (await policy).Policy === '{}'],
      copies: (await this.#listCopies(OTHER_REGION)).length,
      clusters: (await this.#listNewClusters()).length,
    };
  }

  /** Imports count as copies. */
  async #listCopies(region: string): Promise<Answer[]> {
    const { Backups } = await this.endpoints.cloudhsm('DescribeBackups', {}, region);
    return Backups.filter((backup: Answer) => backup.CopyTimestamp);
  }

  async #listNewClusters(): Promise<Answer[]> {
    const Filters = { states: ['ACTIVE', 'CREATE_IN_PROGRESS'] };
    const { Clusters } = await this.endpoints.cloudhsm('DescribeClusters', { Filters });
    return Clusters.filter(({ ClusterId }: Answer) => ClusterId !== this.#cluster);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}

type BackupOperation = Operation<BackupScene>;
type GetParams = (scene: BackupScene) => object;

const request = (action: string, getParams?: GetParams): BackupOperation =>
  change(action, (scene) => scene.call(action, getParams?.(scene)), {
    actions: [`cloudhsm:${action}`],
  });

/** A request after which the backup does not expire within the next hours. */
function keeping(action: string, getParams?: GetParams): BackupOperation {
  const send = async (scene: BackupScene): Promise<void> => {
    await scene.call(action, getParams?.(scene));
    scene.isKept = true;
  };
  return change(action, send, { actions: [`cloudhsm:${action}`] });
}

const EXPIRE: BackupOperation = change(
  'the purge',
  async (scene) => {
    await scene.advance(2 * HOUR_MS);
    await expect.poll(() => scene.isKept || !scene.hasFile, OFTEN).toBe(true);
  },
  { actions: ['clean-up:cluster/control-plane/backup-purge.ts'], continues: true },
);
const NEVER_EXPIRE = keeping('ModifyBackupAttributes', () => ({ NeverExpires: true }));
const DELETE = keeping('DeleteBackup');
const CREATE_CLUSTER = keeping('CreateCluster', ({ id }) => ({
  HsmType: 'hsm2m.medium',
  SubnetIds: SUBNETS,
  SourceBackupId: id,
}));
const PUT_POLICY = request('PutResourcePolicy', ({ arn }) => ({
  ResourceArn: arn,
  Policy: JSON.stringify({
    Version: '2012-10-17',
    Statement: [
      {
        Effect: 'Allow',
        Principal: { AWS: '444455556666' },
        Action: 'cloudhsm:DescribeBackups',
        Resource: arn,
      },
    ],
  }),
}));

const EXPIRING: Table<BackupScene> = {
  name: 'a backup that is about to expire',
  prepare: (scene) => scene.advance(WEEK_MS - HOUR_MS),
  operations: [EXPIRE, DELETE],
  against: [
    NEVER_EXPIRE,
    CREATE_CLUSTER,
    request('CopyBackupToRegion', () => ({ DestinationRegion: OTHER_REGION })),
  ],
  regressions: [
    [EXPIRE, NEVER_EXPIRE, 'call of store get backup #1'],
    [DELETE, CREATE_CLUSTER, 'call of store commit backup #1'],
  ],
};

const DELETED: Table<BackupScene> = {
  name: 'a deleted backup whose grace period is about to end',
  async prepare(scene) {
    await scene.call('ModifyBackupAttributes', { NeverExpires: true });
    await scene.call('DeleteBackup');
    await scene.advance(WEEK_MS - HOUR_MS);
  },
  operations: [keeping('RestoreBackup')],
  against: [EXPIRE],
};

const DELETE_POLICY = request('DeleteResourcePolicy', ({ arn }) => ({ ResourceArn: arn }));

const SHARED: Table<BackupScene> = {
  name: 'a shared backup',
  prepare: (scene) => PUT_POLICY.steps[0](scene, 0),
  operations: [PUT_POLICY, DELETE_POLICY],
  against: [DELETE],
  regressions: [[DELETE_POLICY, DELETE_POLICY, 'call of store commit backup #1']],
};

export const BACKUP_TABLES = [EXPIRING, DELETED, SHARED];
