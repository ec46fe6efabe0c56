import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { neverRewound } from '../../support/simulated-time.js';
import { newestFirst, type BackupRecord } from '../../../src/cluster/backups/backup-record.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';
import { LIMITS } from '../../../src/core/limits.js';
import { SYMMETRIC } from '../../../src/core/vault.js';
import { MANY_STEPS, step } from '../../support/step.js';

const DAY_MS = 86_400_000;

let fixture: PartsFixture;
beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});

/** Returns all backups, newest first. */
const all = (): BackupRecord[] => fixture.parts.backups.present().toSorted(newestFirst);

const count = (wanted: number): Promise<true> =>
  eventually(
    async () =>
      all().filter(({ readyMs }) => readyMs !== null).length === wanted ? true : undefined,
    `${wanted} backups`,
  );

async function newKey(): Promise<string> {
  const prepared = await fixture.own.vault.createKey(SYMMETRIC, newCall());
  await fixture.store.commit(prepared.part);
  prepared.committed();
  return prepared.id;
}

async function readBackup(
  record: BackupRecord | undefined,
): Promise<{ keys: Map<string, unknown> }> {
  const { Backups } = await import('../../../src/cluster/backups/backups.js');
  const { home } = fixture.config;
  const { store, secrets, sealer } = fixture;
  const backups = await Backups.open({ home, store, secrets, sealer, ...neverRewound(() => 0) });
  try {
    const { keys } = await backups.read(record?.id ?? expect.unreachable());
    return { keys: new Map(keys) };
  } finally {
    await backups[Symbol.asyncDispose]();
  }
}

test('backups are taken and removed over the life of a cluster', MANY_STEPS, async () => {
  await step('an active cluster without a backup gets one', async () => {
    const { own } = fixture;
    fixture.parts.jobs.start();
    await count(1);
    const { account, region, retentionDays, hsmType, mode } = own.record;
    expect(all()).toMatchObject([
      {
        account,
        region,
        retentionDays,
        hsmType,
        mode,
        cluster: own.id,
        createdMs: fixture.clock.nowMs,
        source: null,
        policy: null,
      },
    ]);
  });

  await step('a backup is taken when an HSM joins or leaves', async () => {
    const { own } = fixture;
    const { id } = await own.membership.add();
    await count(2);
    await own.membership.remove(id);
    await count(3);
  });

  await step('a backup is taken daily, and contains the keys', async () => {
    const key = await newKey();
    fixture.clock.nowMs += DAY_MS;
    await count(4);
    const [newest] = all();
    expect(newest?.createdMs).toBe(fixture.clock.nowMs);
    const { keys } = await readBackup(newest);
    expect([...keys.keys()]).toContain(key);
  });

  await step('expired backups are removed with their files', async () => {
    const { own, clock, parts } = fixture;
    const [kept] = all();
    if (!kept) expect.unreachable();
    await parts.backups.setNeverExpires(kept, true);
    await parts.control.setRetention(own, 7);
    clock.nowMs += 8 * DAY_MS;
    parts.jobs.wake();
    await count(2);
    const [newest] = all();
    expect(all().map(({ id }) => id)).toEqual([newest?.id, kept.id]);
    expect(newest?.createdMs).toBe(clock.nowMs);
    // a file is deleted after its record
    const listFiles = (): string[] => readdirSync(fixture.config.home.backups).sort();
    await expect.poll(listFiles).toEqual(
      all()
        .map(({ id }) => `${id}.backup`)
        .sort(),
    );
  });

  await step('a missed backup is taken once an HSM is available again', async () => {
    const { own, clock } = fixture;
    // a key that is not in any backup yet
    await newKey();
    for (const { id } of own.members) await own.setIntent(id, 'stop');
    await eventually(
      async () => (own.members.some(({ channel }) => channel) ? undefined : true),
      'all HSMs are stopped',
    );
    clock.nowMs += DAY_MS;
    fixture.parts.jobs.request(own.id);
    await expect(fixture.parts.jobs.takeComplete(own)).rejects.toMatchObject({
      code: 'KeyspanRefused',
      message: expect.stringContaining('No backup holds every key of the cluster.'),
    });
    expect(all()).toHaveLength(2);
    for (const { id } of own.members) await own.setIntent(id, 'run');
    await fixture.serving(own, 2);
    fixture.parts.jobs.wake();
    await count(3);
  });

  await step('a backup that is interrupted by a shutdown leaves nothing behind', async () => {
    const before = all().length;
    fixture.parts.jobs.request(fixture.own.id);
    await fixture.close();
    await fixture.open();
    const files = readdirSync(fixture.config.home.backups);
    expect(files.sort()).toEqual(
      all()
        .map(({ id }) => `${id}.backup`)
        .sort(),
    );
    expect(all().length).toBeGreaterThanOrEqual(before);
    expect(all().every(({ readyMs }) => readyMs !== null)).toBe(true);
  });

  await step('a backup that hangs is given up, and the next one succeeds', async () => {
    const { own, parts } = fixture;
    const { backup_stall_ms: usual } = LIMITS;
    const rule = {
      operation: 'backup.written',
      when: 'after',
      nth: 1,
      times: 1,
      action: { do: 'drop' },
    };
    await own.faults.add('daemon', rule);
    Object.assign(LIMITS, { backup_stall_ms: 300 });
    await expect(parts.jobs.create(own)).rejects.toThrow('no progress');
    Object.assign(LIMITS, { backup_stall_ms: usual });
    // on a busy machine, the backup may have been given up before it reached the fault
    await own.faults.clear();
    expect(all().filter(({ readyMs }) => readyMs === null)).toEqual([]);
    expect((await parts.jobs.create(own)).record.readyMs).not.toBeNull();
  });
});
