import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { ClusterSession } from '../../../../src/cluster/sessions/cluster-session.js';
import type { RunningCluster } from '../../../../src/cluster/running-cluster.js';
import { KeyspanError } from '../../../../src/core/errors.js';
import { newClusterId } from '../../../../src/core/ids.js';
import {
  LoginSessions,
  type LoginOwner,
} from '../../../../src/cluster/users/actions/login-sessions.js';
import { clusterRecord } from '../../../support/cluster/cluster-record.js';
import { refused } from '../../../support/refusal.js';

/** A cluster that counts logins and logouts. */
const cluster = {
  id: newClusterId(),
  record: clusterRecord(),
  keys: undefined as unknown as RunningCluster['keys'],
  present: new Set<ClusterSession>(),
  async login(username: string): Promise<ClusterSession> {
    if (username === 'nobody') throw new KeyspanError('HsmCredentialsRefused');
    const session = { username } as unknown as ClusterSession;
    cluster.present.add(session);
    return session;
  },
  logout: (session: ClusterSession): void => void cluster.present.delete(session),
};
const user = (username = 'alice'): { username: string; password: string } => ({
  username,
  password: 'password-1',
});
const alice = { name: 'alice', quotaGroup: 'cluster', logins_max: 12 };
const bob = { ...alice, name: 'bob' };

beforeEach(() => {
  cluster.present.clear();
  vi.useFakeTimers();
});
afterEach(() => void vi.useRealTimers());

test('a login has an unguessable token and can be closed only once', async () => {
  const sessions = new LoginSessions();
  const [one, other] = [await sessions.open(cluster, user()), await sessions.open(cluster, user())];
  expect(one).toMatch(/^[\w-]{32}$/);
  expect(other).not.toBe(one);
  sessions.close(one);
  expect(() => sessions.use(one)).toThrow(expect.objectContaining({ code: 'HsmNotLoggedIn' }));
  expect(() => sessions.close(one)).toThrow(expect.objectContaining({ code: 'HsmNotLoggedIn' }));
  expect(cluster.present).toEqual(new Set([sessions.use(other).session]));
});

test('a leader whose term ends leaves no login and no timer behind', async () => {
  const sessions = new LoginSessions();
  await sessions.open(cluster, user());
  sessions[Symbol.dispose]();
  expect([cluster.present.size, vi.getTimerCount()]).toEqual([0, 0]);
});

test('a login expires when idle', async () => {
  const sessions = new LoginSessions(1_000);
  const token = await sessions.open(cluster, user());
  for (let time = 0; time < 3; time += 1) {
    vi.advanceTimersByTime(900);
    sessions.use(token);
  }
  vi.advanceTimersByTime(999);
  expect(cluster.present.size).toBe(1);
  vi.advanceTimersByTime(1);
  expect(cluster.present.size).toBe(0);
  expect(sessions.size).toBe(0);
  expect(() => sessions.use(token)).toThrow(expect.objectContaining({ code: 'HsmNotLoggedIn' }));
});

test('a login belongs to its owner, and to nobody until it has an owner', async () => {
  const sessions = new LoginSessions();
  const early = await sessions.open(cluster, user());
  const check = (token: string, owner: LoginOwner) => () => sessions.check(token, owner);
  expect(check(early, alice)).toThrow(expect.objectContaining({ code: 'HsmNotLoggedIn' }));
  const { session } = await sessions.admit(alice, async () => ({
    session: await sessions.open(cluster, user()),
  }));
  expect(check(session, alice)).not.toThrow();
  expect(check(session, { ...alice, quotaGroup: 'elsewhere' })).not.toThrow();
  expect(check(session, bob)).toThrow(expect.objectContaining({ code: 'HsmNotLoggedIn' }));
});

test('the number of logins is limited, and refused ones do not count', async () => {
  const sessions = new LoginSessions();
  const open = async (name?: string, owner = alice): Promise<string> => {
    const login = async (): Promise<{ session: string }> => ({
      session: await sessions.open(cluster, user(name)),
    });
    return (await sessions.admit(owner, login)).session;
  };
  await expect(open('nobody')).rejects.toEqual(refused('HsmCredentialsRefused'));
  const logins = Array.from({ length: alice.logins_max + 1 }, () => open());
  const outcomes = await Promise.allSettled(logins);
  const last = outcomes.pop();
  expect(outcomes.every(({ status }) => status === 'fulfilled')).toBe(true);
  expect(last).toMatchObject({ status: 'rejected', reason: { code: 'HsmBusy' } });
  const [first] = outcomes;
  await expect(open('x', bob)).rejects.toEqual(refused('HsmBusy'));
  await open('x', { ...bob, quotaGroup: 'elsewhere' });
  if (first?.status === 'fulfilled') sessions.close(first.value);
  expect(await open()).toBeTypeOf('string');
});
