import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { newBootId, newClusterId, newHsmId, newHsmKeyId } from '../../src/core/ids.js';
import { LIMITS } from '../../src/core/limits.js';
import {
  HSM_OPERATIONS,
  WAKE_UP,
  type HsmOperation,
  type HsmResults,
} from '../../src/protocol/hsm/frames.js';
import { encodeFrame } from '../support/hsm/hsm-frame.js';
import { FrameClient, HsmHost, PASSWORDS, soon, type TestHsm } from '../support/hsm/hsm-host.js';
import { refused } from '../support/refusal.js';

const NO_AAD = Buffer.alloc(0);

/** Talks to a real HSM process directly, without any daemon code in between. */
let host: HsmHost;
let hsm: TestHsm;
let client: FrameClient;
const sessions = { admin: 0, appliance: 0, alice: 0, bob: 0 };

beforeAll(async () => {
  host = await HsmHost.open();
  await startHsm();
});
afterAll(() => host[Symbol.asyncDispose]());

/** Also replaces the HSM after a test that has ended its sessions or raised its epoch. */
async function startHsm(): Promise<void> {
  hsm = await host.newHsm().start();
  client = await hsm.connect();
  sessions.admin = await host.found(hsm, client);
  for (const username of ['alice', 'bob']) await createUser(username);
  await loginAll();
}

async function createUser(username: string): Promise<void> {
  const fields = { username, role: 'crypto-user', password: PASSWORDS.user };
  await client.ask('user-create', fields, { session: sessions.admin });
}

async function loginAll(): Promise<void> {
  sessions.admin = await client.login('admin', PASSWORDS.admin);
  sessions.appliance = await client.login('app_user', PASSWORDS.appUser);
  sessions.alice = await client.login('alice', PASSWORDS.user);
  sessions.bob = await client.login('bob', PASSWORDS.user);
}

const info = (): Promise<HsmResults['info']> => client.ask<'info'>('info', {});

describe('permissions', () => {
  /** the operations of a cluster member that require a login */
  const guarded = (Object.keys(HSM_OPERATIONS) as HsmOperation[]).filter(
    (name) => HSM_OPERATIONS[name].phase === 'member' && HSM_OPERATIONS[name].roles !== 'anyone',
  );

  test.each(guarded)('%s is refused without a login', async (operation) => {
    await expect(client.ask(operation, {})).rejects.toEqual(refused('HsmNotLoggedIn'));
    const invented = client.ask(operation, {}, { session: 4_000_000 });
    await expect(invented).rejects.toEqual(refused('HsmNotLoggedIn'));
  });

  test.each(guarded)('%s is refused for all other roles', async (operation) => {
    const roles = HSM_OPERATIONS[operation].roles as readonly string[];
    const who = { admin: 'admin', appliance: 'appliance-user', alice: 'crypto-user' } as const;
    for (const [name, role] of Object.entries(who)) {
      if (roles.includes(role)) continue;
      const session = sessions[name as keyof typeof who];
      await expect(client.ask(operation, {}, { session })).rejects.toEqual(
        refused('HsmRoleRefused'),
      );
    }
  });

  test('a session ends with the connection that logged in', async () => {
    const before = (await info()).sessions;
    const other = await hsm.connect();
    const stolen = other.ask('random', { length: 1 }, { session: sessions.alice });
    await expect(stolen).rejects.toEqual(refused('HsmNotLoggedIn'));
    const session = await other.login('alice', PASSWORDS.user);
    expect((await other.ask<'random'>('random', { length: 9 }, { session })).data).toHaveLength(9);
    await expect(client.ask('random', { length: 1 }, { session })).rejects.toEqual(
      refused('HsmNotLoggedIn'),
    );
    other.end();
    await expect.poll(async () => (await info()).sessions, { timeout: 20_000 }).toBe(before);
  });

  test('a session ends with a logout', async () => {
    const session = await client.login('alice', PASSWORDS.user);
    await client.ask('logout', {}, { session });
    await expect(client.ask('random', { length: 1 }, { session })).rejects.toEqual(
      refused('HsmNotLoggedIn'),
    );
  });

  test('an HSM that was started without fault injection refuses faults', async () => {
    const action = { do: 'crash' };
    const rule = { operation: '*', when: 'before', nth: 1, times: 1, action };
    for (const session of [0, sessions.admin, sessions.appliance]) {
      for (const [operation, fields] of Object.entries({
        'fault-add': { rule },
        'fault-list': {},
        'fault-clear': {},
      })) {
        await expect(client.ask(operation, fields, { session })).rejects.toEqual(
          refused('HsmPhase'),
        );
      }
    }
    expect((await info()).phase).toBe('member');
  });

  test('a member cannot found or join a cluster again', async () => {
    for (const operation of ['identity', 'found', 'join-offer', 'join']) {
      await expect(client.ask(operation, {})).rejects.toEqual(refused('HsmPhase'));
    }
  });
});

describe('ownership of keys', () => {
  test("another user's key appears not to exist in all operations", async () => {
    const { keyId } = await client.newKey(sessions.alice);
    const sealed = await client.encrypt(sessions.alice, keyId, 'hers');
    const { iv, data } = sealed;
    const asks: [HsmOperation, object][] = [
      ['encrypt', { keyId, aad: NO_AAD, data }],
      ['decrypt', { keyId, iv, aad: NO_AAD, data }],
      ['data-key', { keyId, aad: NO_AAD, length: 32, withPlaintext: true }],
      ['extract', { keyId }],
      ['key-destroyable', { keyId }],
    ];
    const absent = newHsmKeyId();
    for (const [operation, fields] of asks) {
      const as = { session: sessions.bob };
      const theirs = await client.ask(operation, fields, as).catch((error: unknown) => error);
      const nobodys = await client
        .ask(operation, { ...fields, keyId: absent }, as)
        .catch((error: unknown) => error);
      expect(theirs).toEqual(refused('HsmKeyNotFound'));
      // the message does not reveal the key's existence either
      expect(theirs).toEqual(nobodys);
    }
    expect(await client.decrypt(sessions.alice, keyId, sealed)).toBe('hers');
  });

  test("data can be re-encrypted only with one's own keys", async () => {
    const [hers, his] = [await client.newKey(sessions.alice), await client.newKey(sessions.bob)];
    const { iv, data } = await client.encrypt(sessions.bob, his.keyId, 'his');
    const reencrypt = (from: string, keyId: string, session: number) =>
      client.ask<'reencrypt'>(
        'reencrypt',
        { from: { keyId: from, iv, data }, to: { keyId } },
        { session },
      );
    for (const session of [sessions.alice, sessions.bob]) {
      const over = reencrypt(his.keyId, hers.keyId, session);
      await expect(over).rejects.toEqual(refused('HsmKeyNotFound'));
    }
    const again = await client.newKey(sessions.bob);
    const moved = await reencrypt(his.keyId, again.keyId, sessions.bob);
    const sealed = { iv: moved.iv ?? expect.unreachable(), data: moved.data };
    expect(await client.decrypt(sessions.bob, again.keyId, sealed)).toBe('his');
  });

  test('users insert and find only their own keys', async () => {
    const { keyId } = await client.newKey(sessions.alice);
    const as = { session: sessions.appliance };
    const { masked } = await client.ask<'extract'>('extract', { keyId }, as);
    const insert = client.ask('insert', { masked }, { session: sessions.bob });
    await expect(insert).rejects.toEqual(refused('HsmKeyNotFound'));
    const find = async (session: number) =>
      (
        await client.ask<'key-find'>(
          'key-find',
          { filter: { attributes: {} }, limit: 100, verbose: false },
          { session },
        )
      ).keys;
    expect((await find(sessions.bob)).map(({ id }) => id)).not.toContain(keyId);
    const hers = expect.objectContaining({ id: keyId, label: 'a key' }) as unknown;
    expect(await find(sessions.alice)).toContainEqual(hers);
  });

  test('the appliance user can transfer keys but not use them', async () => {
    const { keyId } = await client.newKey(sessions.alice);
    const as = { session: sessions.appliance };
    const { masked } = await client.ask<'extract'>('extract', { keyId }, as);
    expect(masked.length).toBeGreaterThan(100);
    await expect(client.encrypt(sessions.appliance, keyId, 'x')).rejects.toEqual(
      refused('HsmRoleRefused'),
    );
    await expect(client.ask('key-destroyable', { keyId }, as)).rejects.toEqual(
      refused('HsmRoleRefused'),
    );
  });

  test("a crypto-user cannot generate the cluster's key", async () => {
    const fields = { keyId: newHsmKeyId(), kind: 'cluster-key', label: '' };
    const made = client.ask('generate', fields, { session: sessions.alice });
    await expect(made).rejects.toEqual(refused('HsmRoleRefused'));
  });

  test('a destroyed key no longer exists for any user', async () => {
    const { keyId } = await client.newKey(sessions.alice);
    const sealed = await client.encrypt(sessions.alice, keyId, 'x');
    await client.ask('discard', { keyId }, { session: sessions.appliance });
    await expect(client.decrypt(sessions.alice, keyId, sealed)).rejects.toEqual(
      refused('HsmKeyNotFound'),
    );
    const again = client.ask('discard', { keyId }, { session: sessions.appliance });
    await expect(again).resolves.toEqual({});
  });
});

describe('masked keys', () => {
  test('insert is idempotent, also for concurrent requests', async () => {
    const as = { session: sessions.alice };
    const fields = { keyId: newHsmKeyId(), kind: 'aes-256', label: '' };
    const { masked, proof } = await client.ask<'generate'>('generate', fields, as);
    const before = (await info()).keys;
    const answers = await Promise.all([
      client.ask<'insert'>('insert', { masked }, as),
      client.ask<'insert'>('insert', { masked }, as),
      client.ask<'insert'>('insert', { masked }, as),
    ]);
    answers.push(await client.ask<'insert'>('insert', { masked }, as));
    expect((await info()).keys).toBe(before + 1);
    for (const answer of answers) {
      expect(answer).toEqual({ keyId: fields.keyId, revision: 1, proof });
    }
  });

  test('another key with the same id is refused', async () => {
    const as = { session: sessions.alice };
    const fields = { keyId: newHsmKeyId(), kind: 'aes-256', label: '' };
    const [one, two] = [
      await client.ask<'generate'>('generate', fields, as),
      await client.ask<'generate'>('generate', fields, as),
    ];
    const both = await Promise.allSettled([
      client.ask('insert', { masked: one.masked }, as),
      client.ask('insert', { masked: two.masked }, as),
    ]);
    expect(both[0]?.status).toBe('fulfilled');
    expect(both[1]).toMatchObject({ status: 'rejected', reason: refused('HsmAlreadyExists') });
    const third = client.ask('generate', fields, as);
    await expect(third).rejects.toEqual(refused('HsmAlreadyExists'));
  });

  test('a forged key is refused and not written to the token', async () => {
    const as = { session: sessions.alice };
    const fields = { keyId: newHsmKeyId(), kind: 'aes-256', label: '' };
    const { masked } = await client.ask<'generate'>('generate', fields, as);
    const before = (await info()).keys;
    for (const at of [0, 20, Math.floor(masked.length / 2), masked.length - 1]) {
      const copy = Buffer.from(masked);
      copy[at] = (copy[at] ?? 0) ^ 1;
      await expect(client.ask('insert', { masked: copy }, as)).rejects.toEqual(
        refused('HsmBadRecord'),
      );
    }
    expect((await info()).keys).toBe(before);
  });

  test('discard destroys a key that is being written', async () => {
    const as = { session: sessions.alice };
    const fields = { keyId: newHsmKeyId(), kind: 'aes-256', label: '' };
    const { masked } = await client.ask<'generate'>('generate', fields, as);
    const insert = client.ask('insert', { masked }, as);
    const discard = client.ask('discard', { keyId: fields.keyId }, { session: sessions.appliance });
    await Promise.all([insert, discard]);
    await expect(client.encrypt(sessions.alice, fields.keyId, 'x')).rejects.toEqual(
      refused('HsmKeyNotFound'),
    );
  });

  test('an encrypted data key decrypts to its plaintext', async () => {
    const { keyId } = await client.newKey(sessions.alice);
    const fields = { keyId, aad: Buffer.from('context'), length: 32, withPlaintext: true };
    const as = { session: sessions.alice };
    const made = await client.ask<'data-key'>('data-key', fields, as);
    const { iv, data } = made;
    const opened = await client.ask<'decrypt'>('decrypt', { keyId, iv, aad: fields.aad, data }, as);
    expect(opened.data).toEqual(made.plaintext);
    const other = client.ask('decrypt', { keyId, iv, aad: Buffer.from('contexu'), data }, as);
    await expect(other).rejects.toEqual(refused('HsmDataInvalid'));
    const without = await client.ask('data-key', { ...fields, withPlaintext: false }, as);
    expect(without).not.toHaveProperty('plaintext');
  });

  test('data of the maximum length can be encrypted and decrypted', async () => {
    const { keyId } = await client.newKey(sessions.alice);
    const text = 'x'.repeat(LIMITS.hsm_data_max_bytes);
    expect(
      await client.decrypt(
        sessions.alice,
        keyId,
        await client.encrypt(sessions.alice, keyId, text),
      ),
    ).toBe(text);
  });
});

describe('frames', () => {
  const closes = async (act: (other: FrameClient) => unknown): Promise<void> => {
    const other = await FrameClient.connect(hsm.launch.socket);
    act(other);
    await soon(other.closed, 'the connection to close');
  };

  test('sent before the hello close the connection', async () => {
    await closes((other) => other.send([1, 1_000, 1, 'info', 0, {}]));
  });

  test.each<[string, Record<string, unknown>]>([
    ['another cluster', { cluster: newClusterId() }],
    ['another HSM', { hsm: newHsmId() }],
    ['another frame version', { hello: 1 }],
    ['another record version', { recordVersion: 2 }],
    ['an unknown field', { more: 1 }],
  ])('a hello with %s closes the connection', async (_, changes) => {
    await closes((other) => other.greet(changes));
  });

  test("the hello contains the HSM's id", () => {
    expect(client.peer).toMatchObject({ hsm: hsm.id, cluster: host.cluster, phase: 'new' });
  });

  test('that announce requests get no response', async () => {
    client.send(WAKE_UP);
    client.send(WAKE_UP);
    expect(await info()).toHaveProperty('epoch');
  });

  test.each<[string, Uint8Array]>([
    ['that announce nothing', encodeFrame({ soon: 2 })],
    ['that are too long', Buffer.from('00100001', 'hex')],
    ['of length zero', Buffer.alloc(4)],
    ['of garbage', Buffer.from('00000002ffff', 'hex')],
    ['that are not requests', encodeFrame('info')],
    ['whose operation is not a string', encodeFrame([1, 1_000, 1, 7, 0, {}])],
    ['whose request id is not a number', encodeFrame(['1', 1_000, 1, 'info', 0, {}])],
    ['that repeat the hello', encodeFrame({ hello: 2 })],
  ])('%s close only their own connection', async (_, bytes) => {
    await closes((other) => other.greet().write(bytes));
    expect((await info()).phase).toBe('member');
  });

  test('that are incomplete when the connection closes have no effect', async () => {
    const before = (await info()).sessions;
    const other = await hsm.connect();
    const fields = { username: 'cut', role: 'crypto-user', password: PASSWORDS.user };
    const session = await other.login('admin', PASSWORDS.admin);
    const frame = encodeFrame([99, 10_000, 1, 'user-create', session, fields]);
    other.write(frame.subarray(0, -1)).end();
    await expect.poll(async () => (await info()).sessions, { timeout: 20_000 }).toBe(before);
    const { users } = await client.ask<'user-list'>('user-list', {});
    expect(users.map(({ username }) => username)).not.toContain('cut');
  });

  test('with an unknown operation are refused, and the connection stays open', async () => {
    for (const operation of ['no-such', '', 'toString', '__proto__', 'constructor']) {
      await expect(client.ask(operation, {})).rejects.toEqual(refused('HsmBadFrame'));
    }
    expect((await info()).phase).toBe('member');
  });

  test('with invalid fields are refused and have no effect', async () => {
    const as = { session: sessions.alice };
    const { keyId } = await client.newKey(sessions.alice);
    const wrong: [HsmOperation, unknown][] = [
      ['encrypt', { keyId, aad: NO_AAD, data: 'text' }],
      ['encrypt', { keyId, aad: NO_AAD, data: Buffer.alloc(16_385) }],
      ['encrypt', { keyId, aad: NO_AAD, data: NO_AAD }],
      ['encrypt', { keyId: 'x', aad: NO_AAD, data: Buffer.alloc(1) }],
      ['encrypt', { keyId, aad: NO_AAD, data: Buffer.alloc(1), more: 1 }],
      ['decrypt', { keyId, iv: Buffer.alloc(11), aad: NO_AAD, data: Buffer.alloc(20) }],
      ['random', { length: 1_025 }],
      ['random', { length: 1.5 }],
      ['random', null],
      ['random', 'length'],
      ['insert', { masked: Buffer.alloc(63) }],
    ];
    for (const [operation, fields] of wrong) {
      await expect(client.ask(operation, fields, as)).rejects.toEqual(refused('HsmBadFrame'));
    }
  });

  test('whose deadline has passed are refused', async () => {
    for (const timeoutMs of [0, -1]) {
      await expect(client.ask('info', {}, { timeoutMs })).rejects.toEqual(
        refused('HsmDeadlineExceeded'),
      );
    }
  });

  test('with an old epoch change nothing', async () => {
    onTestFinished(startHsm);
    const as = { session: sessions.admin };
    const fields = { username: 'epochal', role: 'crypto-user' };
    await client.ask('user-create', { ...fields, password: PASSWORDS.user }, { ...as, epoch: 3 });
    await expect(client.ask('user-delete', fields, { ...as, epoch: 2 })).rejects.toEqual(
      refused('HsmEpochStale'),
    );
    const { masked } = await client.ask<'generate'>(
      'generate',
      { keyId: newHsmKeyId(), kind: 'aes-256', label: '' },
      { session: sessions.alice },
    );
    const insert = client.ask('insert', { masked }, { session: sessions.alice, epoch: 2 });
    await expect(insert).rejects.toEqual(refused('HsmEpochStale'));
    expect((await info()).epoch).toBe(3);
    await client.ask('user-delete', fields, { ...as, epoch: 3 });
  });

  test('are all answered, even when many are sent concurrently', async () => {
    const other = await hsm.connect();
    const wrong = { username: 'nobody_at_all', password: 'wrong-password' };
    const asked = Array.from({ length: 40 }, (_, at) =>
      at % 2 === 0 ? other.ask('info', {}) : other.ask('login', wrong),
    );
    const answers = await Promise.allSettled(asked);
    expect(answers.filter(({ status }) => status === 'fulfilled')).toHaveLength(20);
    other.end();
  });
});

describe('over the life of an HSM', () => {
  test('many operations leak no sessions or handles', async () => {
    const other = await hsm.connect();
    const session = await other.login('alice', PASSWORDS.user);
    const before = await other.ask<'info'>('info', {});
    for (let round = 0; round < 10; round += 1) {
      const keyId = newHsmKeyId();
      const as = { session };
      const made = await other.ask<'generate'>(
        'generate',
        { keyId, kind: 'aes-256', label: '' },
        as,
      );
      await other.ask('insert', { masked: made.masked }, as);
      const work = Array.from({ length: 50 }, () =>
        other.ask('encrypt', { keyId, aad: NO_AAD, data: Buffer.from('x') }, as),
      );
      const forged = { keyId, iv: Buffer.alloc(12), aad: NO_AAD, data: Buffer.alloc(20) };
      await expect(other.ask('decrypt', forged, as)).rejects.toEqual(refused('HsmDataInvalid'));
      await Promise.all(work);
      await client.ask('discard', { keyId }, { session: sessions.appliance });
      const again = await other.login('bob', PASSWORDS.user);
      await other.ask('logout', {}, { session: again });
    }
    const after = await other.ask<'info'>('info', {});
    const { keys, hotKeys, sessions: open, users } = before;
    expect(after).toMatchObject({ keys, hotKeys, sessions: open, users });
    await other.ask('logout', {}, { session });
    other.end();
  });

  test('users, locks and keys survive kill -9, sessions do not', async () => {
    onTestFinished(startHsm);
    const epoch = 3;
    const { keyId } = await client.newKey(sessions.alice, epoch);
    const sealed = await client.encrypt(sessions.alice, keyId, 'kept');
    for (let time = 0; time < LIMITS.hsm_login_failures_max; time += 1) {
      await expect(client.login('bob', 'not-the-password')).rejects.toEqual(
        refused('HsmCredentialsRefused'),
      );
    }
    const before = await info();
    const { boot } = client.peer;
    client = await hsm.restart();
    expect(client.peer).toMatchObject({ phase: 'member', epoch });
    expect(client.peer.boot).not.toBe(boot);
    expect(await info()).toMatchObject({ keys: before.keys, users: before.users, sessions: 0 });
    await expect(client.login('bob', PASSWORDS.user)).rejects.toEqual(refused('HsmUserLocked'));
    await expect(client.encrypt(sessions.alice, keyId, 'x')).rejects.toEqual(
      refused('HsmNotLoggedIn'),
    );
    sessions.admin = await client.login('admin', PASSWORDS.admin);
    const fields = { username: 'bob', role: 'crypto-user', password: 'another-password' };
    await client.ask('user-change-password', fields, { session: sessions.admin, epoch });
    expect(await client.login('bob', 'another-password')).toBeGreaterThan(0);
    sessions.alice = await client.login('alice', PASSWORDS.user);
    expect(await client.decrypt(sessions.alice, keyId, sealed)).toBe('kept');
  });

  test('a process with an unexpected token does not serve', async () => {
    onTestFinished(startHsm);
    await hsm.kill();
    const wrong = await hsm.launched({ serial: 'ffffffffffffffff', boot: newBootId() });
    expect(wrong).toMatchObject({ failed: 'HsmDeviceError' });
    await hsm.exited();
    await hsm.start();
    client = await hsm.connect();
    expect((await info()).phase).toBe('member');
  });
});
