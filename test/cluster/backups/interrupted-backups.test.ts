// A backup file without a record is evidence of an old store, so no interruption may leave one.
import { readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { BackupWriter } from '../../../src/cluster/backups/backup-file.js';
import { Backups } from '../../../src/cluster/backups/backups.js';
import { BackupJobs } from '../../../src/cluster/control-plane/backup-jobs.js';
import { takeBackup } from '../../../src/cluster/backups/take-backup.js';
import { LIMITS } from '../../../src/core/limits.js';
import { PartsFixture } from '../../support/cluster/parts-fixture.js';
import { HoldPoint } from '../../support/faults/hold-point.js';
import { refused } from '../../support/refusal.js';
import { silentLog } from '../../support/silent-log.js';

const limits = { ...LIMITS };

let fixture: PartsFixture;
beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '1']);
});
afterAll(() => fixture?.[Symbol.asyncDispose]());
afterEach(() => {
  vi.restoreAllMocks();
  Object.assign(LIMITS, limits);
  const { backups } = fixture.config.home;
  for (const name of readdirSync(backups)) rmSync(join(backups, name));
});

/** Opens the backups, as a daemon does when it starts. */
async function openBackups(): Promise<Backups> {
  const { config, store, secrets, sealer, time } = fixture;
  const backups = await Backups.open({ home: config.home, store, secrets, sealer, ...time });
  onTestFinished(() => backups[Symbol.asyncDispose]());
  return backups;
}

/** Also returns a function that waits for the writer, which outlives a backup that is given up. */
async function openJobs() {
  const { store, secrets, time, parts, own } = fixture;
  const backups = await openBackups();
  const services = { backups, search: parts.search, store, secrets, log: silentLog() };
  const write = vi.fn(takeBackup);
  const jobs = new BackupJobs({ ...services, ...time, timeScale: 0, clusters: () => [own] }, write);
  onTestFinished(() => jobs[Symbol.asyncDispose]());
  const waitForWriter = () => Promise.allSettled(write.mock.results.map(({ value }) => value));
  return { jobs, waitForWriter };
}

function holdWriter(when: 'before' | 'after', method: 'open' | 'add' | 'finish'): HoldPoint {
  const held = new HoldPoint();
  const owner = method === 'open' ? BackupWriter : BackupWriter.prototype;
  const original = owner[method];
  vi.spyOn(owner, method as never).mockImplementation(async function (this: unknown, ...args) {
    if (when === 'before') await held.wait();
    const result = await original.apply(this, args);
    if (when === 'after') await held.wait();
    return result;
  });
  return held;
}

function expectNothingLeft(): void {
  expect(readdirSync(fixture.config.home.backups)).toEqual([]);
  expect(fixture.parts.backups.present()).toEqual([]);
}

const BEFORE_THE_FILE_IS_COMPLETE = [
  ['before it creates its file', 'before', 'open'],
  ['after it has created its file', 'after', 'open'],
  ['after it has written the keys', 'after', 'add'],
  ['before it completes its file', 'before', 'finish'],
] as const;

describe.each([
  ...BEFORE_THE_FILE_IS_COMPLETE,
  ['after it has completed its file', 'after', 'finish'],
] as const)('a backup that is interrupted %s leaves nothing', (_, when, method) => {
  test('if the daemon stops', async () => {
    Object.assign(LIMITS, { backup_quiet_ms: 0 });
    const { jobs, waitForWriter } = await openJobs();
    const held = holdWriter(when, method);
    jobs.start();
    await held.reached;
    await jobs[Symbol.asyncDispose]();
    held.release();
    await waitForWriter();
    expectNothingLeft();
  });

  test('if it is given up, and then goes on', async () => {
    const { jobs, waitForWriter } = await openJobs();
    const held = holdWriter(when, method);
    const timers = vi.spyOn(globalThis, 'setTimeout');
    Object.assign(LIMITS, { backup_stall_ms: 654_321 });
    const creating = jobs.create(fixture.own);
    await held.reached;
    const [giveUp] = timers.mock.calls.find(([, ms]) => ms === LIMITS.backup_stall_ms);
    giveUp();
    await expect(creating).rejects.toThrow(refused('KeyspanRefused'));
    held.release();
    await waitForWriter();
    expectNothingLeft();
  });
});

describe('if the next daemon starts, even if the first was not dead,', () => {
  test.each(BEFORE_THE_FILE_IS_COMPLETE)(
    'a backup that is held %s goes',
    async (_, when, method) => {
      const { jobs } = await openJobs();
      const held = holdWriter(when, method);
      const creating = jobs.create(fixture.own);
      await held.reached;
      await openBackups();
      expectNothingLeft();
      held.release();
      const code = expect.stringMatching(/^(ENOENT|CloudHsmResourceNotFoundException)$/);
      await expect(creating).rejects.toMatchObject({ code });
      expectNothingLeft();
    },
  );

  test('a backup that has completed its file stays', async () => {
    const { jobs } = await openJobs();
    const held = holdWriter('after', 'finish');
    const creating = jobs.create(fixture.own);
    await held.reached;
    const next = await openBackups();
    expect(next.present()).toMatchObject([{ readyMs: expect.any(Number) }]);
    held.release();
    const { record } = await creating;
    expect(readdirSync(fixture.config.home.backups)).toEqual([`${record.id}.backup`]);
    await next.remove(record.id);
  });
});
