import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { KeyspanClient } from '../../src/client/client.js';
import { LIMITS } from '../../src/core/limits.js';
import type { OperatorResults } from '../../src/protocol/keyspan/operator.js';
import { CloudHsmAccount } from '../support/aws/cloudhsm-account.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import type { RawSocket, Message } from '../support/daemon/raw-socket.js';
import { refused } from '../support/refusal.js';

let daemon: DaemonFixture;
let urls: readonly string[];
let admin: { username: string; password: string; role: string };
let credentials: OperatorResults['Credentials'];
let socket: RawSocket;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ ephemeral: true, hsms: 2 });
  urls = (await daemon.status()).endpoints.websocket;
  credentials = await callOperator(daemon.home, 'Credentials');
  const { username = '', password = '' } = credentials.admin ?? {};
  admin = { username, password, role: 'admin' };
  socket = await daemon.socket();
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

const getSession = ({ result, error }: Message): string => {
  expect(error).toBe(undefined);
  return result?.['session'] as string;
};
const login = async (by: RawSocket, user: object = admin): Promise<string> =>
  getSession(await by.call('UserLogin', user));
const carol = { username: 'carol', role: 'crypto-user', password: 'password-of-carol' };

async function stranger(): Promise<RawSocket> {
  const principal = 'arn:aws:iam::000000000000:user/bob';
  const pems = await callOperator(daemon.home, 'IssueCertificate', { principal });
  return await daemon.socket({ ...pems, ca: daemon.pems().ca });
}

describe('the data plane', () => {
  test.each(['keyspan.v1.json', 'keyspan.v1.cbor'] as const)(
    'works over %s',
    async (subprotocol) => {
      await using other = await daemon.socket({ subprotocol });
      const { result } = await other.call('UserList');
      expect(result?.['users']).toContainEqual(
        expect.objectContaining({ username: 'admin', role: 'admin' }),
      );
      const { id } = (await daemon.status()).cluster;
      const info = (await other.call('HsmInfo', { cluster: id })).result;
      expect(info?.['hsms']).toHaveLength(2);
    },
  );

  test('reports its own error codes', async () => {
    const refusals: [string, object, string][] = [
      ['UserLogin', { ...admin, password: 'wrong' }, 'HsmCredentialsRefused'],
      ['UserLogin', { ...admin, role: 'root' }, 'ValidationException'],
      ['UserLogout', { session: 'x' }, 'HsmNotLoggedIn'],
      ['UserList', { session: 'x' }, 'HsmNotLoggedIn'],
      ['UserList', { cluster: 'cluster-aaaaaaaaaaa' }, 'ValidationException'],
      ['ClusterActivate', { password: 'password-1' }, 'KeyspanRefused'],
      ['UserLogins', {}, 'UnknownOperationException'],
    ];
    for (const [action, params, code] of refusals) {
      expect(await socket.refusal(action, params), action).toBe(code);
    }
    const { username, password } = credentials.cryptoUser ?? {};
    const session = await login(socket, { username, password, role: 'crypto-user' });
    expect(await socket.refusal('UserCreate', { session, ...carol })).toBe('HsmRoleRefused');
    expect((await socket.call('UserLogout', { session })).result).toEqual({});
  });

  test('a session is valid at each ENI, for the principal that opened it', async () => {
    const session = await login(socket);
    await using second = await daemon.socket({ url: urls[1] ?? '' });
    expect((await second.call('UserList', { session })).result).toHaveProperty('users');
    await using bob = await stranger();
    const isNone = 'HsmNotLoggedIn';
    for (const action of ['UserList', 'UserLogout']) {
      expect(await bob.refusal(action, { session })).toBe(isNone);
    }
    expect(await bob.refusal('UserCreate', { session, ...carol })).toBe(isNone);
    const own = await login(bob);
    expect(await socket.refusal('UserLogout', { session: own })).toBe(isNone);
    const ofOperator = callOperator(daemon.home, 'UserLogout', { session });
    await expect(ofOperator).rejects.toMatchObject({ code: isNone });
    const user = { ...admin, role: 'admin' as const };
    const { session: operators } = await callOperator(daemon.home, 'UserLogin', user);
    expect(await socket.refusal('UserList', { session: operators })).toBe(isNone);
    expect((await second.call('UserLogout', { session })).result).toEqual({});
    expect(await socket.refusal('UserList', { session })).toBe(isNone);
  });

  test('a mutating request runs once per idempotency token', async () => {
    const session = await login(socket);
    const token = { token: 'make-carol' };
    const made = await socket.call('UserCreate', { session, ...carol }, token);
    expect(made.result).toEqual({ username: 'carol', role: 'crypto-user' });
    await using second = await daemon.socket({ url: urls[1] ?? '' });
    const again = await second.call('UserCreate', { session, ...carol }, token);
    expect(again.result).toEqual(made.result);
    expect(await second.refusal('UserCreate', { session, ...carol })).toBe('HsmAlreadyExists');
    const other = { session, ...carol, username: 'dave' };
    const misused = await socket.call('UserCreate', other, token);
    expect(misused.error?.code).toBe('ValidationException');
    const user = { session, username: 'carol', role: 'crypto-user' };
    expect((await socket.call('UserDelete', user)).error).toBe(undefined);
    // both logins return the same session, whichever ENI responds
    const [one, two] = await Promise.all([
      socket.call('UserLogin', admin, { token: 'in' }),
      second.call('UserLogin', admin, { token: 'in' }),
    ]);
    expect(getSession(one)).toBe(getSession(two));
  });

  test("allows more sessions than the operator's limit", async () => {
    const count = LIMITS.cli_sessions_max + 6;
    const logins = await Promise.all(Array.from({ length: count }, () => login(socket)));
    expect(new Set(logins).size).toBe(count);
    const ended = logins.map((session) => socket.call('UserLogout', { session }));
    for (const end of ended) expect((await end).error).toBe(undefined);
  });

  test('writes an audit line for each request, without passwords', async () => {
    await socket.call('UserLogin', { ...admin, password: 'marked-password' });
    const audit = await daemon.auditLog();
    const line = audit.split('\n').findLast((one) => one.includes('"UserLogin","code":"Hsm'));
    expect(JSON.parse(line ?? '')).toMatchObject({
      event: 'request',
      door: 'websocket',
      principal: 'arn:aws:iam::123456789012:root',
      code: 'HsmCredentialsRefused',
    });
    expect(audit).not.toContain('marked-password');
    expect(daemon.log()).not.toContain('marked-password');
  });
});

test('an ENI defaults to its own cluster', async () => {
  await using account = await CloudHsmAccount.open();
  const { ClusterId } = await account.create();
  const { EniIp = '' } = await account.createHsm(ClusterId);
  const ca = await account.initialize(ClusterId);
  const { certificate, privateKey } = account.daemon.pems();
  await using client = await KeyspanClient.connect({
    endpoints: [`wss://${EniIp}:2225/`],
    ca,
    certificate,
    privateKey,
  });
  const password = 'changeme-please';
  await client.call('ClusterActivate', { password });
  const user = { username: 'admin', password, role: 'admin' };
  const { session } = (await client.call('UserLogin', user)).result;
  const { users } = (await client.call('UserList', { session })).result;
  expect(users).toHaveLength(2);
});

describe('a login that a client repeats', () => {
  const GUESSES = LIMITS.hsm_login_failures_max;

  async function createUser(username: string) {
    const user = { username, role: 'crypto-user', password: 'old-password' } as const;
    const session = await login(socket);
    await socket.call('UserCreate', { session, ...user });
    return { user, session };
  }

  test('does not lock the user after a password change', async () => {
    const { user, session } = await createUser('dave');
    await using client = await KeyspanClient.connect({ endpoints: urls, ...daemon.pems() });
    const sessions = await Promise.all(Array.from({ length: GUESSES }, () => client.session(user)));
    await socket.call('UserChangePassword', { session, ...user, password: 'new-password' });
    for (const one of sessions) {
      await expect(one.find()).rejects.toMatchObject({ code: 'HsmCredentialsRefused' });
    }
    await login(socket, { ...user, password: 'new-password' });
  });

  test('does not lock a user who has set each of the outdated passwords', async () => {
    const { user, session } = await createUser('frank');
    await using client = await KeyspanClient.connect({ endpoints: urls, ...daemon.pems() });
    const sessions = [];
    let { password }: { password: string } = user;
    for (let count = 0; count < GUESSES; count += 1) {
      const own = await client.session({ ...user, password });
      password = `password-${count}`;
      await own.changePassword({ ...user, password });
      sessions.push(own);
    }
    await socket.call('UserChangePassword', { session, ...user, password: 'new-password' });
    for (const one of sessions)
      await expect(one.find()).rejects.toThrow(refused('HsmCredentialsRefused'));
    await login(socket, { ...user, password: 'new-password' });
  });

  test("counts as a guess if the receipt is another password's", async () => {
    const { user } = await createUser('erin');
    const receipt = (await socket.call('UserLogin', user)).result?.['receipt'];
    for (let count = 0; count < GUESSES; count += 1) {
      await socket.call('UserLogin', { ...user, password: 'a-wrong-guess', receipt });
    }
    expect(await socket.refusal('UserLogin', { ...user, receipt })).toBe('HsmUserLocked');
  });
});
