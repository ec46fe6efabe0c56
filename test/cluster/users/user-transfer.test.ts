import { afterAll, beforeAll, expect, test } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { replicateUser } from '../../../src/cluster/users/user-transfer.js';
import { LoginSessions } from '../../../src/cluster/users/actions/login-sessions.js';
import { quorumActions } from '../../../src/cluster/users/actions/quorum-actions.js';
import { userActions } from '../../../src/cluster/users/actions/user-actions.js';
import type { UserContext } from '../../../src/cluster/users/actions/user-context.js';
import type {
  HsmSessionAction,
  HsmSessionParams,
  HsmSessionResults,
  SignedToken,
} from '../../../src/protocol/hsm/session.js';
import type { UnsignedToken } from '../../../src/protocol/hsm/session-results.js';
import { interceptNext } from '../../support/cluster/held-requests.js';
import { newCall, PartsFixture } from '../../support/cluster/parts-fixture.js';
import { AES, EVERY_KEY } from '../../support/cluster/users-scene.js';
import { TokenSigner } from '../../support/hsm/token-signer.js';
import { refused } from '../../support/refusal.js';

const PASSWORD = 'password-1';

/**
 * The cluster that `up` created, a cluster restored from its backup, and an unrelated cluster with
 * the same users.
 */
let fixture: PartsFixture;
type Handlers = {
  readonly [A in HsmSessionAction]: (params: HsmSessionParams<A>) => Promise<HsmSessionResults[A]>;
};
let handlers: Handlers;
let relative: RunningCluster;
let [source, target] = ['', ''];
const events: unknown[] = [];
const signer = new TokenSigner();
const alice = { username: 'alice', role: 'crypto-user' } as const;

async function admin(cluster: RunningCluster): Promise<string> {
  const password = await fixture.secrets.getPassword(fixture.own.id, USERS.admin);
  const user = { cluster: cluster.id, username: 'admin', role: 'admin', password } as const;
  return (await handlers.UserLogin(user)).session;
}

beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
  const { clusters } = fixture.parts;
  const nothing = (): void => undefined;
  const context: UserContext = {
    secrets: fixture.secrets,
    sessions: new LoginSessions(),
    findCluster: (id) =>
      (id === undefined ? fixture.own : clusters.get(id)) ?? expect.unreachable(),
    events: {
      loginEvent: nothing,
      breachEvent: nothing,
      operatorEvent: (event) => void events.push(event),
    },
  };
  handlers = { ...userActions(context), ...quorumActions(context) } as unknown as Handlers;
  relative = await fixture.cloneOwnCluster();
  source = await admin(fixture.own);
  target = await admin(relative);
});
afterAll(async () => {
  signer[Symbol.dispose]();
  await fixture?.[Symbol.asyncDispose]();
});

const signed = (tokens: readonly UnsignedToken[]): SignedToken[] =>
  tokens.map(({ token }) => ({ token, signature: signer.sign(token) }));
const replicate = (user: { username: string; role: 'crypto-user' }): Promise<unknown> =>
  handlers.UserReplicate({ session: source, destination: target, ...user });

async function createInBoth(username: string) {
  const user = { username, role: 'crypto-user' } as const;
  await handlers.UserCreate({ session: source, ...user, password: PASSWORD });
  await replicate(user);
  return user;
}

test('a user is copied to a related cluster with its second factor, idempotently', async () => {
  await handlers.UserCreate({ session: source, ...alice, password: PASSWORD });
  const { tokens } = await handlers.QuorumGenerate({ session: source, service: 'registration' });
  const key = { publicKey: signer.pem, tokens: signed(tokens) };
  await handlers.UserChangeMfa({ session: source, ...alice, ...key });
  const user = {
    ...alice,
    locked: 'false',
    mfa: [{ strategy: 'token-sign', status: 'enabled' }],
    quorum: [],
    'cluster-coverage': 'full',
  };
  for (let time = 0; time < 2; time += 1) expect(await replicate(alice)).toEqual({ user });
  const cluster = relative.id;
  const challenges = await handlers.UserMfaTokens({ cluster, ...alice });
  const mfa = signed(challenges.tokens);
  const login = { cluster, ...alice, password: PASSWORD };
  await expect(handlers.UserLogin(login)).rejects.toEqual(refused('HsmMfaRequired'));
  expect(await handlers.UserLogin({ ...login, mfa })).toMatchObject(alice);
});

test('a different user with the same name is not replaced', async () => {
  const bob = await createInBoth('bob');
  const change = { session: target, ...bob, password: 'password-2' };
  await handlers.UserChangePassword(change, { requestId: 'change' });
  await expect(replicate(bob)).rejects.toEqual(
    refused('HsmAlreadyExists', 'The destination cluster has a different user with this name'),
  );
  await expect(replicate({ ...bob, username: 'nobody' })).rejects.toEqual(
    refused('HsmUserNotFound'),
  );
  await handlers.UserDelete({ session: target, ...bob }, { requestId: 'deletion' });
  expect(await replicate(bob)).toMatchObject({ user: { 'cluster-coverage': 'full' } });
  const route = `${fixture.own.id} ${relative.id} bob`;
  const replications = events.filter((event) => (event as { target: string }).target === route);
  expect(replications).toContainEqual({ action: 'user replicate', target: route });
  expect(replications).toContainEqual({
    action: 'user replicate',
    target: route,
    code: 'HsmAlreadyExists',
  });
});

test('a copied user gets none of the shares that a deleted namesake has left', async () => {
  const [owner, heir] = [await createInBoth('owner'), await createInBoth('heir')];
  const countKeys = async ({ username }: typeof heir) =>
    (await relative.keys.find(await relative.login(username, PASSWORD), EVERY_KEY, newCall()))
      .total;
  const what = { key: { label: 'key', given: {} }, fields: { ...AES, share: [heir.username] } };
  const session = await relative.login(owner.username, PASSWORD);
  await relative.keys.create(session, 'key-generate', what, newCall());
  expect(await countKeys(heir)).toBe(1);
  for (const member of relative.members)
    interceptNext([member], 'shares-find', () => Promise.reject(new Error('a lost request')));
  await handlers.UserDelete({ session: target, ...heir }, { requestId: 'deletion' });
  await replicate(heir);
  expect([await countKeys(owner), await countKeys(heir)]).toEqual([1, 0]);
});

test('a partial copy is completed by the next attempt', async () => {
  const dave = await createInBoth('dave');
  const [away] = relative.members;
  const channel = away?.channel ?? expect.unreachable();
  const epoch = away?.epoch ?? 1;
  const password = await fixture.secrets.getPassword(fixture.own.id, USERS.admin);
  const deadline = performance.now() + 10_000;
  const fields = { username: 'admin', password };
  const { session } = await channel.request({ operation: 'login', fields, deadline });
  const request = { operation: 'user-delete', fields: dave, session, deadline, epoch } as const;
  await channel.request(request);
  const listed = async (): Promise<unknown> =>
    (await handlers.UserList({ cluster: relative.id })).users.find(
      ({ username }) => username === 'dave',
    );
  expect(await listed()).toMatchObject({ 'cluster-coverage': 'inconsistent' });
  expect(await replicate(dave)).toMatchObject({ user: { 'cluster-coverage': 'full' } });
});

test('users are not copied to unrelated clusters, and kmsuser is never copied', async () => {
  const stranger = { ...relative.record, id: fixture.own.id, family: null };
  const never = { runOnEach: () => expect.unreachable() };
  const from = { cluster: { record: { ...stranger, id: relative.id } }, session: never };
  const to = { cluster: { record: stranger }, session: never };
  const users = { cluster: relative, secrets: fixture.secrets };
  await expect(replicateUser(from, to, alice, users)).rejects.toEqual(
    refused('KeyspanRefused', 'The clusters are not related'),
  );
  await expect(replicate({ ...alice, username: 'kmsuser' })).rejects.toEqual(
    refused('KeyspanRefused'),
  );
});

test("a destination's quorum refuses the copy, and the error names another way", async () => {
  const carol = { username: 'carol', role: 'crypto-user' } as const;
  const clone = await fixture.cloneOwnCluster();
  await handlers.UserCreate({ session: source, ...carol, password: PASSWORD });
  const session = await admin(clone);
  const ann = { username: 'ann', role: 'admin', password: PASSWORD } as const;
  await handlers.UserCreate({ session, ...ann });
  const second = await handlers.UserLogin({ cluster: clone.id, ...ann });
  for (const approver of [session, second.session]) {
    const { tokens } = await handlers.QuorumGenerate({
      session: approver,
      service: 'registration',
    });
    await handlers.UserChangeQuorum({
      session: approver,
      publicKey: signer.pem,
      tokens: signed(tokens),
    });
  }
  await handlers.QuorumSetValue({ session, service: 'user', value: 2 });

  const copy = handlers.UserReplicate({ session: source, destination: session, ...carol });
  await expect(copy).rejects.toMatchObject({
    code: 'HsmQuorumRequired',
    message: expect.stringContaining('user create with --approval'),
  });
});
