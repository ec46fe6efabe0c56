import { describe, expect, test } from 'vitest';
import { HsmSession } from '../../src/client/hsm-session.js';
import { joinTokens } from '../../src/client/hsm-quorum.js';
import type { SessionOptions } from '../../src/client/hsm-login.js';
import type { CallOptions } from '../../src/client/requests.js';
import { ServiceError } from '../../src/client/service-error.js';
import { KeyspanError } from '../../src/core/errors.js';
import { refused } from '../support/refusal.js';

interface RecordedCall {
  readonly action: string;
  readonly params: Record<string, unknown>;
  readonly options: CallOptions;
}

/** A fake daemon that handles logins, and numbers them to form their ids. */
class FakeDaemon {
  readonly asked: RecordedCall[] = [];
  readonly alive = new Set<string>();
  count = 0;
  password = 'password-1';
  /** the responses to other actions */
  answer: (asked: RecordedCall) => object = () => ({});

  readonly call = async (
    action: string,
    given: object,
    options: CallOptions = {},
  ): Promise<{ result: Record<string, unknown> }> => {
    await Promise.resolve();
    const params = given as Record<string, unknown>;
    this.asked.push({ action, params, options });
    if (action === 'UserMfaTokens') return result({ tokens: [{ hsm: 'a', token: 'AQI=' }] });
    if (action === 'UserLogin') {
      if (params['password'] !== this.password) throw refusal('HsmCredentialsRefused');
      const session = `login-${(this.count += 1)}`;
      this.alive.add(session);
      return result({ session });
    }
    for (const name of [params['session'], params['destination']]) {
      if (name !== undefined && !this.alive.has(name as string)) throw refusal('HsmNotLoggedIn');
    }
    if (action === 'UserLogout') this.alive.delete(params['session'] as string);
    return result(this.answer({ action, params, options }));
  };

  of(action: string): RecordedCall[] {
    return this.asked.filter((one) => one.action === action);
  }

  open(more: Partial<SessionOptions> = {}): Promise<HsmSession> {
    return HsmSession.open(this, { username: 'Alice', password: 'password-1', ...more });
  }
}

const result = (value: object): { result: Record<string, unknown> } => ({
  result: value as Record<string, unknown>,
});
const refusal = (code: string): ServiceError => new ServiceError(code, code);
const sign = {
  key: '0x0000000000000001',
  mechanism: { name: 'rsa-pkcs', hash: 'sha256' },
  data: Buffer.of(7),
} as const;

describe('an expired login', () => {
  test('is renewed once, for all waiting requests', async () => {
    const logins = new FakeDaemon();
    logins.answer = () => ({ signature: Buffer.of(1) });
    const session = await logins.open();
    logins.alive.clear();
    const answers = await Promise.all(Array.from({ length: 5 }, () => session.sign(sign)));
    expect(answers).toHaveLength(5);
    expect(logins.count).toBe(2);
    expect(logins.of('KeySign').at(-1)?.params).toEqual({ ...sign, session: 'login-2' });
  });

  test('is not renewed after the password was refused', async () => {
    const logins = new FakeDaemon();
    const session = await logins.open();
    logins.alive.clear();
    logins.password = 'another-1';
    for (let time = 0; time < 3; time += 1) {
      await expect(session.sign(sign)).rejects.toEqual(refused('HsmCredentialsRefused'));
    }
    expect(logins.of('UserLogin')).toHaveLength(2);
  });

  test('is renewed with the changed password', async () => {
    const logins = new FakeDaemon();
    const session = await logins.open();
    logins.password = 'password-2';
    const own = { username: 'ALICE', role: 'crypto-user', password: 'password-2' } as const;
    await session.changePassword(own);
    logins.alive.clear();
    await session.share({ key: sign.key, username: 'bob' });
    expect(logins.count).toBe(2);
  });

  test('is not renewed when it is unknown which password is valid', async () => {
    const logins = new FakeDaemon();
    const session = await logins.open();
    const own = { username: 'alice', role: 'crypto-user', password: 'password-2' } as const;
    for (const code of ['ValidationException', 'KeyspanRefused'] as const) {
      const failure = refusal(code);
      logins.answer = () => {
        throw failure;
      };
      await expect(session.changePassword(own)).rejects.toBe(failure);
      logins.answer = () => ({});
      logins.alive.clear();
      if (code === 'ValidationException') await session.deleteKey(sign.key);
      else await expect(session.deleteKey(sign.key)).rejects.toEqual(refused(code));
    }
    expect(logins.count).toBe(2);
  });

  test('is not renewed for a user with a second factor', async () => {
    const logins = new FakeDaemon();
    const secondFactor = (token: Uint8Array): Uint8Array => Buffer.from(token).reverse();
    const session = await logins.open({ secondFactor });
    expect(logins.of('UserLogin')[0]?.params['mfa']).toEqual([
      { token: Buffer.of(1, 2), signature: Buffer.of(2, 1) },
    ]);
    logins.alive.clear();
    await expect(session.listUsers()).rejects.toEqual(refused('HsmNotLoggedIn'));
    expect(logins.count).toBe(1);
  });

  test('is renewed on its own when a request uses two logins', async () => {
    const logins = new FakeDaemon();
    logins.answer = ({ action }) => (action === 'HsmInfo' ? { hsms: [] } : { key: {} });
    const [here, there] = [await logins.open(), await logins.open({ cluster: 'other' })];
    logins.alive.delete('login-2');
    await here.replicateKey(sign.key, there);
    expect(logins.of('KeyReplicate').at(-1)?.params).toEqual({
      key: sign.key,
      session: 'login-1',
      destination: 'login-3',
    });
    expect(logins.of('UserLogin').at(-1)?.params).toMatchObject({ cluster: 'other' });
  });
});

test('a session cannot be used after logout', async () => {
  const logins = new FakeDaemon();
  const session = await logins.open();
  await session.logout();
  await session.logout();
  expect(logins.alive.size).toBe(0);
  await expect(session.find()).rejects.toEqual(refused('HsmNotLoggedIn'));
  // logging out of an expired login is not an error
  const other = await logins.open();
  logins.alive.clear();
  await other.logout();
  const late = await logins.open();
  logins.answer = () => {
    throw new KeyspanError('KeyspanConnection');
  };
  await late[Symbol.asyncDispose]();
});

test('an approved request carries an idempotency token, so it is performed only once', async () => {
  const logins = new FakeDaemon();
  logins.answer = () => ({ signature: 'AQ==', data: 'Ag==', iv: 'Aw==' });
  const session = await logins.open();
  const approval = { data: Buffer.alloc(16), signatures: [] };
  expect(await session.sign({ ...sign, approval })).toEqual(Buffer.of(1));
  const wrap = { payload: sign.key, wrapping: sign.key, mechanism: { name: 'aes-gcm' } } as const;
  const wrapped = await session.wrapKey({ ...wrap, wrappingApproval: approval });
  expect(wrapped).toEqual({ data: Buffer.of(2), iv: Buffer.of(3) });
  await session.sign(sign);
  const tokens = ['KeySign', 'KeyWrap'].flatMap((action) => logins.of(action));
  expect(tokens.map(({ options }) => options.token)).toEqual([
    expect.stringMatching(/^[0-9a-f-]{36}$/),
    undefined,
    expect.stringMatching(/^[0-9a-f-]{36}$/),
  ]);
});

// such tokens would displace those of real changes from the daemon's limited list
test('an approval that is undefined does not make a request carry a token', async () => {
  const logins = new FakeDaemon();
  logins.answer = () => ({ signature: 'AQ==', data: 'Ag==' });
  const session = await logins.open();
  await session.sign({ ...sign, approval: undefined });
  const wrap = { payload: sign.key, wrapping: sign.key, mechanism: { name: 'aes-gcm' } } as const;
  await session.wrapKey({ ...wrap, payloadApproval: undefined, wrappingApproval: undefined });
  const calls = ['KeySign', 'KeyWrap'].flatMap((action) => logins.of(action));
  expect(calls.map(({ options }) => options.token)).toEqual([undefined, undefined]);
});

test('each method sends its action', async () => {
  const logins = new FakeDaemon();
  logins.answer = () => ({ tokens: [], key: 'made', pem: 'pem', valid: true, keys: [] });
  const session = await logins.open({ role: 'admin' });
  const { key } = sign;
  const named = { key: { label: 'x' } };
  await session.find({ filter: { attributes: { label: 'x' } }, verbose: true });
  expect(await session.generateKey({ ...named, spec: { type: 'aes', length: 32 } })).toBe('made');
  const pair = { publicKey: named.key, privateKey: named.key };
  await session.generateKeyPair({ ...pair, spec: { type: 'rsa', bits: 2_048 } });
  await session.importKey({ ...named, pem: 'x', type: 'ec' });
  expect(await session.publicKey(key)).toBe('pem');
  const wrapped = { data: Buffer.of(1), mechanism: { name: 'rsa-aes' } } as const;
  await session.unwrapKey({ ...named, ...wrapped, wrapping: key, kind: 'aes' });
  expect(await session.verify({ ...sign, signature: Buffer.of(1) })).toBe(true);
  await session.setAttribute({ key, name: 'label', value: 'y' });
  await session.share({ key, username: 'bob' });
  await session.unshare({ key, username: 'bob' });
  const user = { username: 'bob', role: 'crypto-user' } as const;
  await session.createUser({ ...user, password: 'password-3' });
  await session.deleteUser(user);
  await session.changeMfa(user);
  await session.changeQuorum({ publicKey: 'pem', tokens: [] });
  await session.replicateUser(user, session);
  await session.quorum.generate({ service: 'user' });
  await session.quorum.list();
  await session.quorum.values();
  await session.quorum.setValue({ service: 'user', value: 2 });
  await session.quorum.delete('user');
  expect(logins.asked.map(({ action }) => action).join(' ')).toBe(
    'UserLogin KeyFind KeyGenerate KeyGeneratePair KeyImport KeyPublic KeyUnwrap KeyVerify ' +
      'KeySetAttribute KeyShare KeyUnshare UserCreate UserDelete UserChangeMfa ' +
      'UserChangeQuorum UserReplicate QuorumGenerate QuorumList QuorumListValues ' +
      'QuorumSetValue QuorumDelete',
  );
});

test('joinTokens concatenates the tokens', () => {
  const tokens = [Buffer.of(1, 2), Buffer.of(3)].map((token) => ({ hsm: 'x', token }));
  expect(joinTokens(tokens)).toEqual(Buffer.of(1, 2, 3));
});
