import { setImmediate } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { Member } from '../../../src/cluster/records/member.js';
import { sendRecord } from '../../../src/cluster/repair/record-repair.js';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import type { HsmKeyId } from '../../../src/core/ids.js';
import { KEYSPACE } from '../../../src/store/keyspace.js';
import type { RecordChange } from '../../../src/protocol/hsm/key-frames.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually, signal } from '../../support/daemon/daemon-fixture.js';
import { expectCode } from '../../support/machines/store-calls.js';
import { SYMMETRIC } from '../../../src/core/vault.js';

const FRIEND = USERS.cryptoUser;
const DATA = Buffer.from('a secret');
const NO_AAD = Buffer.alloc(0);
const ALLOWED = ['allowed', 'allowed', 'allowed'];
const REFUSED = ['HsmKeyNotFound', 'HsmKeyNotFound', 'HsmKeyNotFound'];

let fixture: ClusterFixture;
/** the owner of KMS's keys, and another user */
let owner: ClusterSession;
let friend: ClusterSession;
beforeAll(async () => {
  fixture = await ClusterFixture.start(3);
  fixture.ignoreLateHeartbeats();
  [owner, friend] = await Promise.all([login(USERS.kms), login(FRIEND)]);
});
afterAll(() => fixture?.[Symbol.asyncDispose]());

const call = (entry?: Member): Call => ({
  requestId: 'a-change',
  deadline: deadlineIn(30_000),
  ...(entry && { entry: entry.id }),
});
const member = (at: number): Member => fixture.cluster.members[at] ?? expect.unreachable();
const change = (key: HsmKeyId, what: RecordChange, who = owner): Promise<void> =>
  fixture.cluster.records.change(who, key, what, call());

async function login(username: string): Promise<ClusterSession> {
  const { cluster, secrets } = fixture;
  return await cluster.login(username, await secrets.getPassword(cluster.id, username));
}

/**
 * Tries the key on each HSM as the other user.
 * @returns for each HSM `allowed`, the error's code, or the HSM that served the request instead
 */
async function tryOnEachHsm(key: HsmKeyId): Promise<string[]> {
  return await Promise.all(
    fixture.cluster.members.map(async (one) => {
      const request = call(one);
      const fields = { keyId: key, aad: NO_AAD, data: DATA };
      return await friend.run('encrypt', fields, request, key).then(
        () => (request.servedBy === one.id ? 'allowed' : `served by ${request.servedBy}`),
        (error) => error.code ?? String(error),
      );
    }),
  );
}

const revisions = async (key: HsmKeyId): Promise<(number | undefined)[]> =>
  await Promise.all(
    fixture.cluster.members.map(async (one) => {
      const answer = one.ask('record-extract', { keyId: key }, deadlineIn(30_000));
      return (await answer.catch(() => undefined))?.revision;
    }),
  );

async function whileStopped(one: Member, work: () => Promise<void>): Promise<void> {
  await fixture.cluster.setIntent(one.id, 'stop');
  await eventually(async () => one.supervisor.pid === undefined || undefined, 'the HSM has exited');
  await work();
  await fixture.cluster.setIntent(one.id, 'run');
  await eventually(async () => one.channel, 'the HSM is active');
}

/**
 * Simulates the loss of one type of request to this HSM.
 * @returns the function that ends the loss
 */
function dropRequests(one: Member, type: string): () => void {
  const ask = one.ask.bind(one);
  const lossyAsk = (...asked: Parameters<typeof ask>): unknown =>
    asked[0] === type ? Promise.reject(new Error('lost')) : ask(...asked);
  one.ask = lossyAsk as typeof ask;
  return () => void (one.ask = ask);
}

const dropRecordUpdates = (one: Member): (() => void) => dropRequests(one, 'record-apply');

describe('a change of a record', () => {
  test('takes effect on every HSM before it is acknowledged', async () => {
    const key = await fixture.makeKeyEverywhere();
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
    await change(key, { share: [FRIEND] });
    await fixture.clean();
    expect(await tryOnEachHsm(key)).toEqual(ALLOWED);
    await change(key, { unshare: [FRIEND] });
    // no need to wait: an HSM that does not have the change yet is not used for the key
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
    await fixture.clean();
    expect(await revisions(key)).toEqual([3, 3, 3]);
  });

  test('is refused by the HSMs for everyone but the owner', async () => {
    const key = await fixture.makeKeyEverywhere();
    await expectCode(change(key, { share: [FRIEND] }, friend), 'HsmKeyNotFound');
    await change(key, { share: [FRIEND] });
    await expectCode(change(key, { label: 'mine' }, friend), 'HsmRoleRefused');
    await expectCode(change(key, { share: ['nobody'] }), 'HsmUserNotFound');
    await fixture.clean();
    expect(await revisions(key)).toEqual([2, 2, 2]);
  });

  test('raises the watermark on the tokens', async () => {
    const key = await fixture.makeKeyEverywhere();
    const seen = async (): Promise<number> =>
      (await member(0).ask('store-seen', {}, deadlineIn(30_000))).recordStamp;
    const before = await seen();
    await change(key, { label: 'two' });
    expect(await seen()).toBeGreaterThan(before);
    const { revision } = await fixture.store.range(KEYSPACE.ledger(fixture.cluster.id));
    expect(await seen()).toBeLessThanOrEqual(revision);
  });

  test('is serialized with concurrent changes', async () => {
    const key = await fixture.makeKeyEverywhere();
    const labels = ['a', 'b', 'c', 'd'];
    await Promise.all(labels.map((label) => change(key, { label })));
    expect(await fixture.clean()).toMatchObject({ clean: true });
    expect(await revisions(key)).toEqual([5, 5, 5]);
  });

  const shareByAnother = async (key: HsmKeyId): Promise<boolean> => {
    const { ledger } = fixture.cluster;
    const fields = { keyId: key, change: { share: [FRIEND] } };
    const prepared = await owner.run('record-prepare', fields, call(), key);
    return await ledger.updateRecord(await ledger.liveEntry(key), prepared);
  };

  test("is based on another daemon's commit that HSMs do not have yet", async () => {
    const key = await fixture.makeKeyEverywhere();
    expect(await shareByAnother(key)).toBe(true);
    await change(key, { label: 'mine' });
    await fixture.clean();
    expect(await revisions(key)).toEqual([3, 3, 3]);
    expect(await tryOnEachHsm(key)).toEqual(ALLOWED);
  });

  test("is decided again after another daemon's change", async () => {
    const key = await fixture.makeKeyEverywhere();
    let outcome: boolean | undefined;
    const run = async (...asked: Parameters<ClusterSession['run']>): Promise<unknown> => {
      const prepared = await owner.run(...asked);
      outcome ??= await shareByAnother(key);
      return prepared;
    };
    await change(key, { label: 'mine' }, { run } as unknown as ClusterSession);
    expect(outcome).toBe(true);
    await fixture.clean();
    expect(await revisions(key)).toEqual([3, 3, 3]);
    expect(await tryOnEachHsm(key)).toEqual(ALLOWED);
  });

  test('of a key that is not live is refused', async () => {
    const key = await fixture.makeKeyEverywhere();
    await fixture.store.commit(await fixture.cluster.vault.destroyKey(key));
    await expectCode(change(key, { label: 'late' }), 'VaultKeyMissing');
    await fixture.clean();
  });
});

describe('an HSM that missed a change', () => {
  test('receives it before handling requests, even if no other HSM can provide it', async () => {
    const key = await fixture.makeKeyEverywhere();
    await change(key, { share: [FRIEND] });
    await whileStopped(member(0), async () => {
      await change(key, { unshare: [FRIEND] });
      // now only the ledger can provide the change
      for (const other of [member(1), member(2)]) await fixture.cluster.setIntent(other.id, 'stop');
    });
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
    expect((await revisions(key))[0]).toBe(3);
    for (const other of [member(1), member(2)]) await fixture.cluster.setIntent(other.id, 'run');
    await fixture.clean();
  });

  test('is not used for the key until it has the change, and is reported', async () => {
    const [other, key] = [await fixture.makeKeyEverywhere(), await fixture.makeKeyEverywhere()];
    await change(key, { share: [FRIEND] });
    await fixture.clean();
    const restoreUpdates = dropRecordUpdates(member(1));
    await change(key, { unshare: [FRIEND] });
    // going by its own record, this HSM would still allow the other user
    expect((await revisions(key))[1]).toBe(2);
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
    const request = call(member(1));
    const input = { aad: NO_AAD, plaintext: DATA };
    const sealed = await fixture.cluster.vault.encrypt(key, input, request);
    expect(request.servedBy).not.toBe(member(1).id);
    // the HSM is not used for the key directly, nor when the key is the source of a re-encryption
    const again = call(member(1));
    const from = { key, input: { ...sealed, aad: NO_AAD } };
    await fixture.cluster.vault.reencrypt(from, { key: other, aad: NO_AAD }, again);
    expect(again.servedBy).not.toBe(member(1).id);
    const check = await fixture.cluster.check(false);
    expect(check).toMatchObject({ clean: false, lost: 0, underReplicated: 0 });
    expect(check.hsms.map(({ superseded }) => superseded)).toEqual([0, 1, 0]);
    restoreUpdates();
    expect(await fixture.cluster.check(true)).toMatchObject({ clean: true });
    expect(await revisions(key)).toEqual([3, 3, 3]);
  });

  /** Revokes a share, which the second HSM does not learn until the test has ended. */
  async function revokeWithoutSecondHsm(key: HsmKeyId): Promise<void> {
    const restoreUpdates = dropRecordUpdates(member(1));
    onTestFinished(async () => {
      restoreUpdates();
      await fixture.cluster.check(true);
      await fixture.clean();
    });
    await change(key, { unshare: [FRIEND] });
  }

  test('is not used by a request that fails over after a repair has failed', async () => {
    const key = await fixture.makeKeyEverywhere();
    await change(key, { share: [FRIEND] });
    await fixture.clean();
    await revokeWithoutSecondHsm(key);
    const spies = [...friend.logins.values()].map((one) => {
      const request = one.request.bind(one);
      return vi.spyOn(one, 'request').mockImplementation(async (...asked) => {
        await fixture.cluster.repair();
        return await request(...asked);
      });
    });
    onTestFinished(() => spies.forEach((spy) => spy.mockRestore()));
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
  });

  test('is not used when it confirms its first copy after the change', async () => {
    const slow = member(1);
    const ask = slow.ask.bind(slow);
    const held: (() => void)[] = [];
    slow.ask = (async (...asked: Parameters<typeof ask>) => {
      const answer = await ask(...asked);
      if (asked[0] === 'insert') await new Promise<void>((confirm) => held.push(confirm));
      return answer;
    }) as typeof ask;
    const key = await fixture.makeKey();
    await expect.poll(() => held.length).toBeGreaterThan(0);
    slow.ask = ask;
    await change(key, { share: [FRIEND] });
    await fixture.clean();
    await revokeWithoutSecondHsm(key);
    for (const confirm of held) confirm();
    await setImmediate();
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
  });

  test('receives it after the key is copied, even if the source HSM lacks it', async () => {
    let key: HsmKeyId | undefined;
    const restoreUpdates = [member(1), member(2)].map((other) => dropRecordUpdates(other));
    await whileStopped(member(0), async () => {
      const prepared = await fixture.cluster.vault.createKey(SYMMETRIC, call());
      await fixture.store.commit(prepared.part);
      prepared.committed();
      key = prepared.id;
      const { ledger } = fixture.cluster;
      const fields = { keyId: key, change: { label: 'two' } };
      const carried = await owner.run('record-prepare', fields, call(), key);
      await ledger.updateRecord(await ledger.liveEntry(key), carried);
      // the repairs that this triggers must end before the HSM comes back
      await fixture.waitUntilIdle();
    });
    expect(await revisions(key ?? expect.unreachable())).toEqual([2, 1, 1]);
    for (const each of restoreUpdates) each();
    expect(await fixture.cluster.check(true)).toMatchObject({ clean: true });
  });

  test('does not count as a copy: the change is refused when two of three HSMs are down', async () => {
    const key = await fixture.makeKeyEverywhere();
    for (const other of [member(1), member(2)]) await fixture.cluster.setIntent(other.id, 'kill');
    await expectCode(change(key, { label: 'alone' }), 'VaultNotDurable');
    for (const other of [member(1), member(2)]) await fixture.cluster.setIntent(other.id, 'run');
    await fixture.clean();
    expect(await revisions(key)).toEqual([1, 1, 1]);
  });

  test('does not prevent the change when it is the only one of three that was killed', async () => {
    const key = await fixture.makeKeyEverywhere();
    signal(member(0).supervisor.pid, 'SIGKILL');
    await change(key, { label: 'two' });
    await fixture.clean();
    expect(await revisions(key)).toEqual([2, 2, 2]);
  });
});

test("an HSM's newer record replaces the ledger's", async () => {
  const key = await fixture.makeKeyEverywhere();
  const ledgerKey = KEYSPACE.ledgerKey(fixture.cluster.id, key);
  const before = await fixture.store.get(ledgerKey);
  await change(key, { share: [FRIEND] });
  const shared = await fixture.store.get(ledgerKey);
  await change(key, { unshare: [FRIEND] });
  await fixture.clean();
  for (const old of [before, shared]) {
    // a repair in the background would otherwise take the newer record before the check sees it
    const restore = fixture.cluster.members.map((one) => dropRequests(one, 'record-extract'));
    // simulates the adoption of an older store
    const value = old?.value ?? expect.unreachable();
    await fixture.store.commit({ compares: [], writes: [{ op: 'put', key: ledgerKey, value }] });
    const { hsms } = await fixture.cluster.check(false);
    expect(hsms.map(({ ahead }) => ahead)).toEqual([1, 1, 1]);
    for (const each of restore) each();
    expect(await fixture.cluster.check(true)).toMatchObject({ clean: true });
    expect(await tryOnEachHsm(key)).toEqual(REFUSED);
    expect(fixture.cluster.ledger.get(key)?.revision).toBe(3);
  }
});

test('an HSM refuses a forged record from the ledger', async () => {
  const key = await fixture.makeKeyEverywhere();
  const { ledger } = fixture.cluster;
  const masked = Buffer.alloc(200, 7);
  await ledger.updateRecord(await ledger.liveEntry(key), {
    revision: 2,
    digest: masked.subarray(0, 32),
    masked,
  });
  await expectCode(sendRecord(member(0), key, ledger), 'HsmBadRecord');
  expect(await fixture.cluster.check(true)).toMatchObject({ clean: false });
  expect(await revisions(key)).toEqual([1, 1, 1]);
  // the key is unusable, because no HSM has the authoritative record
  await expectCode(
    fixture.cluster.vault.encrypt(key, { aad: NO_AAD, plaintext: DATA }, call()),
    'VaultUnavailable',
  );
  await fixture.store.commit(await fixture.cluster.vault.destroyKey(key));
  await fixture.cluster.check(true);
  await fixture.clean();
});

test('a logout closes the sessions on all HSMs', async () => {
  const sessions = async (): Promise<number[]> =>
    (
      await Promise.all(
        fixture.cluster.members.map((one) => one.ask('info', {}, deadlineIn(30_000))),
      )
    ).map((info) => info.sessions);
  const before = await sessions();
  const session = await login(FRIEND);
  expect(session.size).toBe(3);
  fixture.cluster.logout(session);
  expect(session.size).toBe(0);
  await expectCode(session.run('random', { length: 1 }, call()), 'HsmNotLoggedIn');
  await eventually(async () => {
    const now = await sessions();
    return now.every((count, at) => count === before[at]) || undefined;
  }, 'the sessions are gone');
  await expectCode(fixture.cluster.login(FRIEND, 'wrong-password'), 'HsmCredentialsRefused');
});
