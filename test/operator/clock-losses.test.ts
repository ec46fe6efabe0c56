// What a move of the clock announces must be what the jobs then destroy.
import { randomBytes } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { DAY_MS } from '../../src/core/clock.js';
import { watchLosses } from '../../src/operator/clock-losses.js';
import type { ClockEffects } from '../../src/protocol/clock-status.js';
import { KEYSPACE } from '../../src/store/keyspace.js';
import { BackupScene } from '../support/cluster/backup-scene.js';
import { Dice, fuzzSeed } from '../support/faults/mutation.js';
import { emptyKey, expiresIn, importInto } from '../support/kms/imported-key.js';
import { inRegion, KmsFixture, REGION, ROOT } from '../support/kms/kms-fixture.js';

const REPLICA_REGIONS = ['eu-west-1', 'us-east-1'];
const SEEDS = Array.from({ length: 12 }, (_, at) => fuzzSeed() + at);

/** KMS and the backups of two clusters, on one clock. */
class Scene {
  readonly backups = new BackupScene();
  readonly at: KmsFixture;

  constructor(at: KmsFixture) {
    // the jobs are run by hand, and KMS needs real timers
    vi.useRealTimers();
    this.at = at;
    this.backups.nowMs = at.time.simulated;
  }

  watch(): ReturnType<typeof watchLosses> {
    const { backups, at } = this;
    const parts = { kms: at.kms, jobs: backups.jobs, simulated: () => at.time.simulated };
    return watchLosses({ ...parts, backups: { present: () => backups.records } as never });
  }

  async advance(ms: number): Promise<void> {
    this.backups.nowMs = this.at.time.simulated += ms;
    // one pass can make further work due: a replica's, a primary's material, and the primary
    for (let pass = 0; pass < 4; pass += 1) await this.at.kms.jobs.run();
  }

  async renewBackups(): Promise<void> {
    const { jobs, clusters } = this.backups;
    const serving = clusters.filter(({ members }) => members[0].channel);
    for (const { running } of serving) await jobs.create(running);
    await jobs.purge.removeExpired();
  }

  listBackups(): string[] {
    return this.backups.records.map(({ id }) => id);
  }

  /** Reads the store, because KMS hides a key as soon as its date has passed. */
  async listStored(arns: readonly string[]): Promise<string[]> {
    const { entries } = await this.at.store.range(`${KEYSPACE.kms}key/`);
    return arns.filter((arn) => {
      const [, , , region = '', account = '', resource = ''] = arn.split(':');
      const path = KEYSPACE.kmsKey(account, region, resource.slice('key/'.length) as never);
      return entries.some(({ key }) => key === path);
    });
  }
}

const scheduleDeletion = (at: KmsFixture, KeyId: string, PendingWindowInDays: number) =>
  at.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays }, inRegion(ROOT, regionOf(KeyId)));

const regionOf = (arn: string): string => arn.split(':')[3] ?? REGION;

/** @returns the ARNs of a key and its replicas */
async function createFamily(at: KmsFixture, replicas: number): Promise<string[]> {
  const { Arn } = await at.createKey({ MultiRegion: replicas > 0 });
  const regions = REPLICA_REGIONS.slice(0, replicas);
  for (const ReplicaRegion of regions) await at.call('ReplicateKey', { KeyId: Arn, ReplicaRegion });
  return [Arn, ...regions.map((region) => Arn.replace(REGION, region))];
}

const listKeys = ({ destroyed }: ClockEffects): string[] =>
  (destroyed?.keys ?? []).map(({ arn }) => arn).sort();

const listMissing = (before: readonly string[], after: readonly string[]): string[] =>
  before.filter((one) => !after.includes(one)).sort();

test.each(SEEDS)('the question and the outcome list what is destroyed (seed %i)', async (seed) => {
  const dice = new Dice(seed);
  await using at = await KmsFixture.open();
  const scene = new Scene(at);
  let keys: string[] = [];
  for (let count = 0; count < 5; count += 1) keys.push(...(await createFamily(at, dice.below(3))));
  const unscheduled = new Set(keys);
  for (const cluster of scene.backups.clusters) {
    cluster.record.retentionDays = 7 + dice.below(60);
    for (let count = 0; count < 3; count += 1) {
      scene.backups.addRecord(cluster, at.time.simulated - dice.below(6 * DAY_MS));
    }
    if (dice.chance(0.5)) cluster.killAll();
  }

  for (let move = 0; move < 5; move += 1) {
    for (const arn of [...unscheduled].filter(() => dice.chance(0.6))) {
      unscheduled.delete(arn);
      await scheduleDeletion(at, arn, 7 + dice.below(24));
    }
    const byMs = dice.pick([1, 7, 15, 30, 45, 100]) * DAY_MS;
    const backups = scene.listBackups();
    const question = await scene.watch()(byMs);
    const listOutcome = scene.watch();
    await scene.advance(byMs);
    const outcome = await listOutcome();
    await scene.renewBackups();

    const left = await scene.listStored(keys);
    expect(outcome).toEqual(question);
    expect(listKeys(question)).toEqual(listMissing(keys, left));
    const listed = question.destroyed?.backups.toSorted() ?? [];
    expect(listed).toEqual(listMissing(backups, scene.listBackups()));
    keys = left;
  }
});

test.each([
  [36, 1],
  [37, 2],
])('%i days destroy %i of a replica (7 days) and its primary (30)', async (days, count) => {
  await using at = await KmsFixture.open();
  const [primary = '', replica = ''] = await createFamily(at, 1);
  await scheduleDeletion(at, replica, 7);
  await scheduleDeletion(at, primary, 30);
  const question = await new Scene(at).watch()(days * DAY_MS + 1_000);
  expect(listKeys(question)).toEqual([replica, primary].slice(0, count).sort());
});

test('imported material is listed, unless its key goes too', async () => {
  await using at = await KmsFixture.open();
  const { Arn } = await emptyKey(at);
  await importInto(at, Arn, randomBytes(32), expiresIn(at, 3));
  await scheduleDeletion(at, Arn, 7);
  const preview = new Scene(at).watch();
  const named = [{ arn: Arn }];
  expect((await preview(4 * DAY_MS)).destroyed).toMatchObject({ keys: [], materials: named });
  expect((await preview(8 * DAY_MS)).destroyed).toMatchObject({ keys: named, materials: [] });
});

test.each([
  ["a customer's cluster", false, 1],
  ["KMS's cluster", true, 2],
])('the backups that %s needs until an HSM starts are named', async (_, holdsKmsKeys, count) => {
  await using at = await KmsFixture.open();
  const scene = new Scene(at);
  const [cluster] = scene.backups.clusters;
  const records = [1, 0].map((age) => scene.backups.addRecord(cluster, at.time.simulated - age));
  const named = records.map(({ id, createdMs }) => {
    return { id, cluster: cluster.id, created: new Date(createdMs).toISOString() };
  });
  const channels = cluster.members.map(({ channel }) => channel);
  cluster.holdsKmsKeys = holdsKmsKeys;
  cluster.killAll();

  const { destroyed, overdueBackups } = await scene.watch()(200 * DAY_MS);
  expect(overdueBackups).toEqual(named.slice(-count));
  expect(destroyed?.backupDetails ?? []).toEqual(named.slice(0, -count));

  await scene.advance(200 * DAY_MS);
  await scene.renewBackups();
  expect(scene.listBackups()).toEqual(expect.arrayContaining(overdueBackups!.map(({ id }) => id)));
  expect(await scene.watch()(DAY_MS)).toEqual({});

  cluster.members.forEach((member, position) => (member.channel = channels[position]));
  await scene.renewBackups();
  expect(scene.backups.records.filter((record) => records.includes(record))).toEqual([]);
});
