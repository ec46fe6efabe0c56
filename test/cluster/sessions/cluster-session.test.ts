import { beforeEach, describe, expect, test } from 'vitest';
import type { Call } from '../../../src/core/call.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { withKind } from '../../../src/core/errors/detail.js';
import { newBootId, newHsmKeyId, type HsmId, type HsmKeyId } from '../../../src/core/ids.js';
import { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { FakeHsm } from '../../support/cluster/fake-hsm.js';
import { expectCode } from '../../support/machines/store-calls.js';

let peers: [FakeHsm, FakeHsm, FakeHsm];
let session: ClusterSession;
let reports: [HsmId, string][];
let lacking: Map<HsmKeyId, Set<HsmId>>;

beforeEach(async () => {
  peers = [new FakeHsm(), new FakeHsm(), new FakeHsm()];
  reports = [];
  lacking = new Map();
  session = new ClusterSession({
    username: 'user',
    password: 'password',
    members: () => peers.map(({ member }) => member),
    hsmsWithout: (key) => lacking.get(key),
    report: ({ id }, reason) => reports.push([id, reason]),
  });
  for (const { member, channel } of peers) await session.attach(member, channel);
});

const call = (entry?: FakeHsm, timeoutMs = 10_000): Call => ({
  requestId: 'r',
  deadline: deadlineIn(timeoutMs),
  ...(entry ? { entry: entry.member.id } : {}),
});
const run = (asked: Call, key?: HsmKeyId): Promise<unknown> =>
  session.run('random', { length: 1 }, asked, key);

describe('a new session key', () => {
  const FULL = new KeyspanError('HsmBusy', 'the HSM is full', withKind('hsm-full'));
  const BUSY = new KeyspanError('HsmBusy');

  /** The login has keys on the first two HSMs. Returns the index of the new key's HSM. */
  async function create(failures: readonly KeyspanError[]): Promise<number> {
    for (const { id } of peers.slice(0, 2)) session.sessionKeys.set(newHsmKeyId(), id);
    for (const [at, peer] of peers.entries()) peer.failure = failures[at];
    const asked = call(peers[2]);
    const key = { keyId: newHsmKeyId(), reference: '0x1', label: '', given: {} };
    const spec = { type: 'aes', length: 32 } as const;
    await session.run('key-generate', { key, spec, isSession: true }, asked);
    return peers.findIndex(({ id }) => id === asked.servedBy);
  }

  test.each([0, 1, 2])('goes past %i full HSMs', async (count) => {
    expect(await create(Array.from({ length: count }, () => FULL))).toBe(count);
  });

  test('goes past an HSM that other logins have filled', async () => {
    const shared = new KeyspanError('HsmBusy', 'the HSM is full', withKind('hsm-full-for-now'));
    expect(await create([shared])).toBe(1);
  });

  test.each([
    ['every HSM is full', [FULL, FULL, FULL]],
    ['the first HSM with its keys is busy', [BUSY]],
    ['the next HSM with its keys is busy', [FULL, BUSY]],
  ])('is refused if %s', async (_, failures) => {
    await expect(create(failures)).rejects.toBe(failures.at(-1));
  });
});

describe('an operation runs', () => {
  test('on the HSM of the ENI, which the call records', async () => {
    const asked = call(peers[1]);
    await run(asked);
    expect(asked.servedBy).toBe(peers[1].member.id);
    expect(peers.map(({ work }) => work)).toEqual([0, 1, 0]);
  });

  test('on the least busy HSM if it is a slow operation, regardless of the ENI', async () => {
    peers[1].inflight = 1;
    const [keyId, point] = [newHsmKeyId(), Buffer.alloc(65)];
    const asked = call(peers[1]);
    await session.run('key-agree', { keyId, point }, asked, keyId);
    expect(asked.servedBy).toBe(peers[0].member.id);
  });

  test('on the HSM that has the other session keys if it creates one, even if that HSM is busy', async () => {
    const make = async (): Promise<HsmId | undefined> => {
      const asked = call(peers[1]);
      const key = { keyId: newHsmKeyId(), reference: '0x1', label: '', given: {} };
      const spec = { type: 'aes', length: 32 } as const;
      await session.run('key-generate', { key, spec, isSession: true }, asked);
      return asked.servedBy;
    };
    peers[1].inflight = 1;
    expect(await make()).toBe(peers[0].member.id);
    session.sessionKeys.clear();
    session.sessionKeys.set(newHsmKeyId(), peers[1].member.id);
    expect(await make()).toBe(peers[1].member.id);
  });

  test("on the least busy HSM if the ENI's HSM is inactive", async () => {
    peers[1].active = false;
    peers[0].inflight = 3;
    const asked = call(peers[1]);
    await run(asked);
    expect(asked.servedBy).toBe(peers[2].member.id);
    expect(session.size).toBe(2);
  });

  test('not on HSMs that lack the key', async () => {
    const key = newHsmKeyId();
    lacking.set(key, new Set([peers[0].member.id]));
    const asked = call(peers[0]);
    await run(asked, key);
    expect(asked.servedBy).not.toBe(peers[0].member.id);
  });

  test('not on an HSM whose new channel has no login yet', async () => {
    for (const peer of peers) peer.served = new FakeHsm().channel;
    expect(session.size).toBe(0);
    await expectCode(run(call()), 'VaultUnavailable');
  });
});

describe('while no HSM is active', () => {
  beforeEach(() => {
    for (const peer of peers) peer.active = false;
  });

  test('operations wait for one that is starting', async () => {
    peers[1].isExpected = true;
    const asked = call(peers[0]);
    const work = run(asked);
    setImmediate(() => (peers[1].active = true));
    await work;
    expect(asked.servedBy).toBe(peers[1].member.id);
  });

  test('they fail if none is expected, and at their deadline', async () => {
    await expectCode(run(call()), 'VaultUnavailable');
    peers[1].isExpected = true;
    await expectCode(run(call(undefined, 30)), 'VaultTimeout');
  });

  test('a refusal is returned without waiting for another HSM', async () => {
    peers[0].active = peers[1].isExpected = true;
    peers[0].failure = 'HsmKeyNotFound';
    await expectCode(run(call()), 'HsmKeyNotFound');
  });
});

describe('an operation that fails on one HSM', () => {
  test.each([
    ['KeyspanConnection', false],
    ['HsmBusy', false],
    ['HsmNotLoggedIn', false],
    ['HsmPhase', false],
    ['HsmDeviceError', true],
    ['HsmKeyNotFound', true],
    ['HsmKeyUnproven', true],
  ] as const)('%s is tried on another; reported: %s', async (code, reported) => {
    peers[0].failure = code;
    const asked = call(peers[0]);
    await run(asked);
    expect(asked.servedBy).not.toBe(peers[0].member.id);
    expect(peers[0].work).toBe(1);
    expect(reports).toEqual(reported ? [[peers[0].member.id, code]] : []);
  });

  test.each(['HsmDataInvalid', 'HsmRoleRefused', 'HsmUsageRefused', 'HsmBadFrame'] as const)(
    '%s is returned without trying another HSM',
    async (code) => {
      for (const peer of peers) peer.failure = code;
      await expectCode(run(call(peers[0])), code);
      expect(peers.map(({ work }) => work)).toEqual([1, 0, 0]);
    },
  );

  test('is tried once on each, and the last error is returned', async () => {
    for (const peer of peers) peer.failure = 'HsmKeyNotFound';
    await expectCode(run(call()), 'HsmKeyNotFound');
    expect(peers.map(({ work }) => work)).toEqual([1, 1, 1]);
  });

  test.each(['KeyspanConnection', 'HsmDeadlineExceeded', 'HsmBusy', 'HsmDeviceError'] as const)(
    'a refusal is returned when the others fail with %s, and triggers no repair',
    async (code) => {
      for (const refusing of peers) {
        for (const peer of peers) peer.failure = code;
        refusing.failure = 'HsmKeyNotFound';
        reports = [];
        // the refusing HSM is tried first, because an error that ends the request would keep it
        // from being tried
        await expectCode(run(call(refusing)), 'HsmKeyNotFound');
        expect(reports.map(([id]) => id)).not.toContain(refusing.member.id);
      }
    },
  );

  test('reports no HSM if all lack the key', async () => {
    for (const peer of peers) peer.failure = 'HsmKeyNotFound';
    await expectCode(run(call()), 'HsmKeyNotFound');
    expect(reports).toEqual([]);
  });

  test('fails without an active HSM', async () => {
    for (const peer of peers) peer.active = false;
    await expectCode(run(call()), 'VaultUnavailable');
  });

  test('fails after the deadline', async () => {
    for (const peer of peers) peer.failure = 'KeyspanConnection';
    const outcome = run(call(peers[0], 0)).catch((error: unknown) => error);
    expect(['VaultTimeout', 'KeyspanConnection']).toContain(((await outcome) as KeyspanError).code);
    expect(peers.reduce((sum, { work }) => sum + work, 0)).toBe(1);
  });
});

describe('the login', () => {
  test("that was refused is retried only after the HSM's restart", async () => {
    const [peer] = peers;
    peer.boot = newBootId();
    peer.loginFailure = 'HsmCredentialsRefused';
    await expectCode(session.attach(peer.member, peer.channel), 'HsmCredentialsRefused');
    const before = peer.asked.length;
    peer.loginFailure = undefined;
    await session.attach(peer.member, peer.channel);
    expect(peer.asked.length).toBe(before);
    peer.boot = newBootId();
    await session.attach(peer.member, peer.channel);
    expect(peer.asked.length).toBe(before + 1);
  });

  test.each(['KeyspanConnection', 'HsmBusy'] as const)(
    'that could not be checked because of %s is retried',
    async (code) => {
      const [peer] = peers;
      peer.loginFailure = code;
      await expectCode(session.attach(peer.member, peer.channel), code);
      peer.loginFailure = undefined;
      const before = peer.asked.length;
      await session.attach(peer.member, peer.channel);
      expect(peer.asked.length).toBe(before + 1);
    },
  );

  test('that one HSM closed is renewed once for all waiting operations', async () => {
    const [peer] = peers;
    peer.ended = true;
    const before = peer.asked.length;
    const all = [run(call(peer)), run(call(peer)), run(call(peer))];
    await Promise.all(all);
    expect(peer.asked.slice(before).filter((operation) => operation === 'login')).toHaveLength(1);
    const asked = call(peer);
    await run(asked);
    expect(asked.servedBy).toBe(peer.member.id);
  });

  test('that the only HSM closed is renewed', async () => {
    const [peer, ...others] = peers;
    for (const other of others) other.active = false;
    peer.ended = true;
    await run(call());
    expect(peer.asked.slice(-3)).toEqual(['random', 'login', 'random']);
  });

  test('that was logged out is not retried', async () => {
    const [peer] = peers;
    session.logout();
    const before = peer.asked.length;
    await session.attach(peer.member, peer.channel);
    await expectCode(run(call(peer)), 'HsmNotLoggedIn');
    await expectCode(session.runOnEach('user-list', {}), 'HsmNotLoggedIn');
    expect(peer.asked.length).toBe(before);
  });
});

test('an operation waits for a login that is under way, as when a key store has just connected', async () => {
  const [{ member, channel }] = peers;
  for (const peer of peers) session.detach(peer.member.id);
  void session.attach(member, channel);
  await expect(session.run('random', { length: 1 }, call())).resolves.toHaveProperty('data');
});
