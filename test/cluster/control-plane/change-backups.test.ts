// The backup of a join or a removal is taken before that event shows as finished.
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { Backups } from '../../../src/cluster/backups/backups.js';
import { toClusterView } from '../../../src/cluster/clusters.js';
import { describeCluster } from '../../../src/cluster/records/api-description.js';
import { LIMITS } from '../../../src/core/limits.js';
import { PartsFixture } from '../../support/cluster/parts-fixture.js';
import { holdNextCall } from '../../support/faults/hold-point.js';

const PATIENT = { timeout: 30_000 };

let fixture: PartsFixture;
beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '1']);
  fixture.parts.jobs.start();
});
afterAll(() => fixture?.[Symbol.asyncDispose]());

const countBackups = (): number => fixture.parts.backups.present().length;
const settle = () =>
  expect.poll(() => fixture.parts.jobs.isPending(fixture.own), PATIENT).toBe(false);
const listStates = () =>
  describeCluster(toClusterView(fixture.own), [], fixture.clock.nowMs).Hsms?.map(
    ({ State }) => State,
  );
const add = () => fixture.own.membership.add();
const remove = () => fixture.own.membership.remove(fixture.own.members[1].id);

test('a join and a removal each show as in progress until their one backup is there', async () => {
  const events = [
    { begin: add, during: 'CREATE_IN_PROGRESS', after: ['ACTIVE', 'ACTIVE'] },
    { begin: remove, during: 'DELETE_IN_PROGRESS', after: ['ACTIVE'] },
  ];
  for (const { begin, during, after } of events) {
    await settle();
    const before = countBackups();
    const hold = holdNextCall(Backups.prototype, 'add');
    const event = begin();
    await hold.reached;
    expect(listStates()).toEqual(['ACTIVE', during]);
    expect((await fixture.own.status())[1].state).not.toBe('ACTIVE');
    hold.release();
    await event;
    expect([listStates(), countBackups()]).toEqual([after, before + 1]);
    expect(fixture.parts.jobs.isPending(fixture.own)).toBe(false);
  }
});

test('the event finishes if its backup fails or is late, and the backup follows', async () => {
  const { jobs } = fixture.parts;
  await settle();
  const before = countBackups();
  const failing = vi.spyOn(Backups.prototype, 'add').mockRejectedValue(new Error('a full disk'));
  onTestFinished(() => failing.mockRestore());
  await add();
  expect([listStates(), countBackups()]).toEqual([['ACTIVE', 'ACTIVE'], before]);
  expect(jobs.explainStop(fixture.own.id)).toContain('the last one failed');
  failing.mockRestore();

  const { backup_change_wait_ms } = LIMITS;
  onTestFinished(() => void Object.assign(LIMITS, { backup_change_wait_ms }));
  Object.assign(LIMITS, { backup_change_wait_ms: 0 });
  const hold = holdNextCall(Backups.prototype, 'add');
  await remove();
  expect([listStates(), countBackups()]).toEqual([['ACTIVE'], before]);
  hold.release();
  await settle();
  expect(countBackups()).toBeGreaterThan(before);
  expect(jobs.explainStop(fixture.own.id)).toBeUndefined();
});

test('a start takes the backup that a change has missed, and no other', async () => {
  const restart = async (): Promise<void> => {
    await fixture.close();
    await fixture.open();
    fixture.parts.jobs.start();
    await settle();
  };
  for (const change of [add, remove]) {
    const before = countBackups();
    await fixture.parts.jobs[Symbol.asyncDispose]();
    await change();
    fixture.clock.nowMs += 1;
    await restart();
    expect(countBackups()).toBe(before + 1);
  }
  const before = countBackups();
  await restart();
  expect(countBackups()).toBe(before);
}, 120_000);
