// Changes of a cluster's HSMs that overlap with writes, or with each other.
import { setImmediate } from 'node:timers/promises';
import {
  afterAll,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from 'vitest';
import type { Member } from '../../../src/cluster/records/member.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { MemberStartup } from '../../../src/cluster/repair/member-startup.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { newCall } from '../../support/cluster/parts-fixture.js';
import { holdRequest } from '../../support/cluster/held-requests.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { holdNextCall } from '../../support/faults/hold-point.js';
import { refused } from '../../support/refusal.js';

let fixture: ClusterFixture;
let cluster: RunningCluster;
beforeAll(async () => {
  fixture = await ClusterFixture.start(2, { repairsPeriodically: false });
  ({ cluster } = fixture);
});
afterAll(() => fixture?.[Symbol.asyncDispose]());

const newest = (): Member => cluster.members.at(-1) ?? expect.unreachable();

/** Waits until a write has failed, or has begun to wait for HSMs once more. */
async function untilItWaitsAgain(write: Promise<unknown>, resume: () => void): Promise<void> {
  const waits = vi.spyOn(cluster.replicator, 'waitForEnough');
  onTestFinished(() => waits.mockRestore());
  resume();
  await Promise.race([write, eventually(async () => waits.mock.lastCall, 'the write waits')]);
}

describe('while one of two HSMs is removed', () => {
  beforeEach(async () => {
    if (cluster.members.length < 2) await cluster.membership.add();
    await fixture.waitUntilIdle();
  });

  test('a new user is created, although that HSM never answers', async () => {
    const password = await fixture.secrets.getPassword(cluster.id, USERS.admin);
    const admin = await cluster.login(USERS.admin, password);
    const commit = holdNextCall(cluster.clusterRecords, 'changeMembership');
    const leaving = newest();
    const removal = cluster.membership.remove(leaving.id);
    await commit.reached;
    const request = holdRequest([leaving], 'user-create');
    const creation = createUser(admin, {
      username: 'late',
      role: 'crypto-user',
      password: 'secret-1',
    });
    await request.reached;
    commit.release();
    await removal;
    request.release();
    await creation;
    expect(cluster.users.missedBy('late')).toEqual([]);
  });

  test('a new key waits, and is created', async () => {
    const commit = holdNextCall(cluster.clusterRecords, 'changeMembership');
    const removal = cluster.membership.remove(newest().id);
    await commit.reached;
    const creation = fixture.makeKey();
    await Promise.race([creation, setImmediate()]);
    commit.release();
    await removal;
    expect(cluster.ledger.get(await creation)).toBeDefined();
  });

  test('a key whose creation has only just begun gets two copies if the HSM stays', async () => {
    const intent = holdNextCall(cluster.ledger, 'createIntent');
    const creation = fixture.makeKey();
    await intent.reached;
    const commit = holdNextCall(cluster.clusterRecords, 'changeMembership');
    const removal = cluster.membership.remove(newest().id);
    await commit.reached;
    await untilItWaitsAgain(creation, () => intent.release());
    vi.spyOn(cluster.clusterRecords, 'changeMembership').mockRejectedValueOnce(
      new KeyspanError('StoreFull'),
    );
    commit.release();
    await expect(removal).rejects.toThrow(refused('StoreFull'));
    expect(cluster.missingCopies.hsmsWithout(await creation)?.size ?? 0).toBe(0);
  });

  test("a change to a key's record succeeds although the HSM has stopped", async () => {
    const key = await fixture.makeKeyEverywhere();
    const password = await fixture.secrets.getPassword(cluster.id, USERS.kms);
    const owner = await cluster.login(USERS.kms, password);
    const update = holdNextCall(cluster.ledger, 'updateRecord');
    const change = cluster.records.change(owner, key, { share: [USERS.cryptoUser] }, newCall());
    await update.reached;
    const { id, supervisor } = newest();
    const exit = holdNextCall(supervisor, Symbol.asyncDispose);
    const removal = cluster.membership.remove(id);
    await exit.reached;
    await untilItWaitsAgain(change, () => update.release());
    exit.release();
    await Promise.all([removal, change]);
    expect(cluster.ledger.get(key)?.revision).toBe(2);
  });
});

test('an HSM that joins while a new user is being stored gets that user', async () => {
  const password = await fixture.secrets.getPassword(cluster.id, USERS.admin);
  const admin = await cluster.login(USERS.admin, password);
  await fixture.waitUntilIdle();
  const commit = holdNextCall(fixture.store, 'commit');
  const creation = createUser(admin, {
    username: 'early',
    role: 'crypto-user',
    password: 'secret-1',
  });
  await commit.reached;
  const member = await cluster.membership.add();
  commit.release();
  await creation;
  const { users } = await member.ask('user-list', {}, newCall().deadline);
  expect(users.map(({ username }) => username)).toContain('early');
});

describe('the wait for a new HSM ends with the reason', () => {
  const REASON = /^Another request asked to delete hsm-\w+ before it had finished joining\.$/;

  test('if the HSM is gone, but not while its removal waits for the join', async () => {
    const join = holdNextCall(MemberStartup.prototype, 'start');
    const adding = cluster.membership.add();
    await join.reached;
    const { id } = newest();
    const removal = cluster.membership.remove(id);
    join.release();
    await Promise.all([adding, removal]);
    await expect(cluster.membership.waitUntilActive(id)).rejects.toThrow(REASON);
  });

  test('if DeleteHsm has scheduled its deletion', async () => {
    const join = holdNextCall(MemberStartup.prototype, 'start');
    const adding = cluster.membership.add();
    await join.reached;
    const member = newest();
    member.record = { ...member.record, leaveMs: Date.now() };
    await expect(adding).rejects.toThrow(REASON);
    await cluster.membership.remove(member.id);
  });
});
