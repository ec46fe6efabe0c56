import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import { Member } from '../../../src/cluster/records/member.js';
import { newTokens, setQuorumValue } from '../../../src/cluster/users/quorum.js';
import { changePassword, createUser, deleteUser } from '../../../src/cluster/users/user-changes.js';
import { changeMfa, changeQuorum } from '../../../src/cluster/users/user-factors.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { HsmUser } from '../../../src/protocol/hsm/frames.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { eventually, signal } from '../../support/daemon/daemon-fixture.js';
import { expectCode } from '../../support/machines/store-calls.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import { useDefaultPasswordCost } from '../../support/hsm/password-cost.js';

useDefaultPasswordCost();

const OLD = 'password-1';
const NEW = 'password-2';
const crypto = (username: string): { username: string; role: 'crypto-user' } => ({
  username,
  role: 'crypto-user',
});

let fixture: ClusterFixture;
let admin: ClusterSession;
const signer = new TokenSigner();
beforeAll(async () => {
  fixture = await ClusterFixture.start(3);
  const { cluster, secrets } = fixture;
  admin = await cluster.login(USERS.admin, await secrets.getPassword(cluster.id, USERS.admin));
});
afterAll(async () => {
  signer[Symbol.dispose]();
  await fixture?.[Symbol.asyncDispose]();
});

const member = (at: number): Member => fixture.cluster.members[at] ?? expect.unreachable();
const create = (name: string): Promise<void> =>
  createUser(admin, { ...crypto(name), password: OLD });
const waitUntilActive = (one: Member): Promise<true> =>
  eventually(async () => (one.channel ? true : undefined), 'an HSM is active');

async function setIntents(intent: 'run' | 'stop', ...members: Member[]): Promise<void> {
  for (const { id } of members) await fixture.cluster.setIntent(id, intent);
  for (const one of members) {
    await eventually(
      async () => ((one.channel !== undefined) === (intent === 'run') ? true : undefined),
      `an HSM with the intent ${intent}`,
    );
  }
}

/** Runs `work` while an HSM hangs, rather than being stopped on purpose. */
async function whileHung(one: Member, work: () => Promise<void>): Promise<void> {
  const { pid } = one.supervisor;
  signal(pid, 'SIGSTOP');
  await eventually(async () => (one.channel ? undefined : true), 'the hang is detected');
  await work();
  // if the work took long, the HSM has already been killed and restarted
  if (one.supervisor.pid === pid) signal(pid, 'SIGCONT');
}

/** Logs in on this HSM only. */
async function logIn(one: Member, username: string, password: string): Promise<void> {
  const { channel } = one;
  if (!channel) return expect.unreachable();
  await Member.login(channel, { username, password }, deadlineIn(30_000));
}
async function userOn(one: Member, username: string): Promise<HsmUser | undefined> {
  const deadline = deadlineIn(30_000);
  const { users } = await one.ask('user-list', {}, deadline);
  return users.find((user) => user.username === username);
}

/** Registers a user's public key, as a second factor or for quorum approvals. */
async function register(name: string, how: 'mfa' | 'quorum'): Promise<void> {
  const session = await fixture.cluster.login(name, OLD);
  const tokens = (await newTokens(session, { service: 'registration' })).map(({ token }) => ({
    token,
    signature: signer.sign(token),
  }));
  const { der: publicKey } = signer;
  if (how === 'quorum') await changeQuorum(session, publicKey, tokens);
  else await changeMfa(session, { ...crypto(name), publicKey }, tokens);
  fixture.cluster.logout(session);
}

interface Change {
  readonly what: string;
  readonly make: (name: string) => Promise<unknown>;
  /** checks that an HSM has applied the change */
  readonly holds: (one: Member, name: string) => Promise<unknown>;
}

const CHANGES: readonly Change[] = [
  {
    what: 'deletion',
    make: (name) => deleteUser(admin, crypto(name)),
    holds: async (one, name) => expect(await userOn(one, name)).toBeUndefined(),
  },
  {
    what: 'new password',
    make: (name) => changePassword(admin, { ...crypto(name), password: NEW }),
    holds: async (one, name) => {
      await expectCode(logIn(one, name, OLD), 'HsmCredentialsRefused');
      await logIn(one, name, NEW);
    },
  },
  {
    what: 'second factor',
    make: (name) => register(name, 'mfa'),
    holds: (one, name) => expectCode(logIn(one, name, OLD), 'HsmMfaRequired'),
  },
  {
    what: 'key to approve with',
    make: (name) => register(name, 'quorum'),
    holds: async (one, name) => expect(await userOn(one, name)).toMatchObject({ quorum: true }),
  },
  {
    what: 'lock',
    make: async (name) => {
      for (let time = 0; time < LIMITS.hsm_login_failures_max; time += 1) {
        await expectCode(fixture.cluster.login(name, 'wrong-one'), 'HsmCredentialsRefused');
      }
    },
    holds: (one, name) => expectCode(logIn(one, name, OLD), 'HsmUserLocked'),
  },
];

test('an HSM that was down receives every kind of change, even if no other HSM is running', async () => {
  const names = CHANGES.map((_, at) => `user_${at}`);
  for (const name of names) await create(name);
  const [away, ...others] = fixture.cluster.members;
  if (!away) return expect.unreachable();
  await whileHung(away, async () => {
    for (const [at, { make }] of CHANGES.entries()) await make(names[at] ?? '');
    await create('late');
    await setIntents('stop', ...others);
  });
  await waitUntilActive(away);
  for (const [at, { holds }] of CHANGES.entries()) await holds(away, names[at] ?? '');
  await logIn(away, 'late', OLD);
  await setIntents('run', ...others);
});

test('an HSM that was down also receives quorum values', async () => {
  await createUser(admin, { username: 'second', role: 'admin', password: OLD });
  await whileHung(member(0), () => setQuorumValue(admin, { service: 'quorum', value: 2 }));
  await waitUntilActive(member(0));
  expect(await member(0).ask('quorum-values', {}, deadlineIn(30_000))).toMatchObject({ quorum: 2 });
});

describe('an active HSM', () => {
  test('without this login gets the change too', async () => {
    await create('bob');
    const [one] = fixture.cluster.members;
    if (!one) return expect.unreachable();
    admin.detach(one.id);
    await deleteUser(admin, crypto('bob'));
    expect(await userOn(one, 'bob')).toBeUndefined();
    await admin.attach(one, one.channel ?? expect.unreachable());
  });

  test('that fails to apply a missed change restarts', async () => {
    await create('carol');
    const one = member(1);
    const { pid } = one.supervisor;
    const ask = one.ask.bind(one);
    admin.detach(one.id);
    one.ask = (...asked) =>
      asked[0] === 'users-apply'
        ? Promise.reject(new KeyspanError('HsmDeviceError'))
        : ask(...asked);
    await changePassword(admin, { ...crypto('carol'), password: NEW });
    one.ask = ask;
    await eventually(
      async () => (one.channel && one.supervisor.pid !== pid ? true : undefined),
      'the HSM is restarted',
    );
    await logIn(one, 'carol', NEW);
    await expectCode(logIn(one, 'carol', OLD), 'HsmCredentialsRefused');
  });
});

test("differences between the HSMs' decisions are left to the operator", async () => {
  await create('erin');
  const [one, two] = [member(0), member(1)];
  const { channel } = one;
  if (!channel) return expect.unreachable();
  const { cluster, secrets } = fixture;
  const password = await secrets.getPassword(cluster.id, USERS.admin);
  const line = await Member.login(channel, { username: USERS.admin, password }, deadlineIn(30_000));
  // delete the user on one HSM only, bypassing the cluster
  await channel.request({
    operation: 'user-delete',
    fields: crypto('erin'),
    deadline: deadlineIn(30_000),
    session: line.session,
    epoch: one.epoch,
  });
  await create('frank');
  expect(await userOn(one, 'erin')).toBeUndefined();
  expect(await userOn(two, 'erin')).toBeDefined();
  await deleteUser(admin, crypto('erin'));
  expect(await userOn(two, 'erin')).toBeUndefined();
});

test('logins with an old password do not lock the user on a returning HSM', async () => {
  await create('grace');
  const logins = await Promise.all(
    Array.from({ length: LIMITS.hsm_login_failures_max }, () =>
      fixture.cluster.login('grace', OLD),
    ),
  );
  await changePassword(admin, { ...crypto('grace'), password: NEW });
  await setIntents('stop', member(2));
  await setIntents('run', member(2));
  await logIn(member(2), 'grace', NEW);
  for (const login of logins) fixture.cluster.logout(login);
});

test('concurrent password changes leave the same password on all HSMs', async () => {
  await create('heidi');
  const passwords = ['password-a', 'password-b', 'password-c'];
  await Promise.all(
    passwords.map((password) => changePassword(admin, { ...crypto('heidi'), password })),
  );
  for (const one of fixture.cluster.members) await logIn(one, 'heidi', 'password-c');
});

test('other machines hear of a change that the HSMs have made, even if the store refuses it', async () => {
  const { cluster, store } = fixture;
  await create('ivan');
  const changed = vi.fn();
  const stop = cluster.users.onChange(changed);
  const commit = vi.spyOn(store, 'commit').mockRejectedValue(new KeyspanError('StoreFull'));
  await deleteUser(admin, crypto('ivan')).finally(() => commit.mockRestore());
  stop();
  expect(changed).toHaveBeenCalledWith('ivan', true);
  await cluster.check(true);
  expect(await userOn(member(0), 'ivan')).toBeUndefined();
});
