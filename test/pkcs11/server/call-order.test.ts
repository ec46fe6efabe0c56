// Calls that overlap a login, a logout or a new PIN end as they would in one of the two orders.
import { createHash, randomUUID } from 'node:crypto';
import { afterAll, assert, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { changePassword, createUser } from '../../../src/cluster/users/user-changes.js';
import { LIMITS } from '../../../src/core/limits.js';
import { CKA, CKF, CKK, CKM, CKO, CKR, CKU } from '../../../src/core/pkcs11.js';
import type { HsmOperation } from '../../../src/protocol/hsm/frames.js';
import { ClusterFixture } from '../../support/cluster/cluster-fixture.js';
import { holdRequest } from '../../support/cluster/held-requests.js';
import {
  holdAnswer,
  InProcessServer,
  waitUntilReceived,
} from '../../support/pkcs11/in-process-server.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { aesKey, template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import { P256 } from '../../support/pkcs11/softhsm-fixture.js';

const PASSWORD = 'first-password';

let fixture: ClusterFixture;
let admin: ClusterSession;
let adminPin: string;
let users = 0;

beforeAll(async () => {
  fixture = await ClusterFixture.start(1, { repairsPeriodically: false });
  const password = await fixture.secrets.findPassword(fixture.cluster.id, USERS.admin);
  assert(password);
  admin = await fixture.cluster.login(USERS.admin, password);
  adminPin = `${USERS.admin}:${password}`;
});
afterAll(() => fixture[Symbol.asyncDispose]());

/** A server, and a crypto-user without any keys. */
async function prepare() {
  users += 1;
  const username = `user${users}`;
  await createUser(admin, { username, password: PASSWORD, role: 'crypto-user' });
  return { server: new InProcessServer(fixture.cluster), username, pin: `${username}:${PASSWORD}` };
}

const openAnother = async (application: OpenedSession): Promise<OpenedSession> => ({
  ...application,
  session: await application.client.open(application.slot),
});

type Attributes = Parameters<typeof template>[0];

const generate = ({ client, session }: OpenedSession, rest: Attributes): Promise<number> =>
  client.generateKey(
    session,
    { type: CKM.AES_KEY_GEN },
    template({ [CKA.VALUE_LEN]: 32, ...rest }),
  );

const find = ({ client, session }: OpenedSession, label: string): Promise<number[]> =>
  client.find(session, template({ [CKA.LABEL]: label }));

const onToken = (label: string): Attributes => ({ [CKA.TOKEN]: true, [CKA.LABEL]: label });

const logOut = ({ client, session }: OpenedSession) => client.call('C_Logout', [session]);

/** The ways in which an application ends its login. */
const ENDINGS = {
  C_Logout: ({ client, session }) => client.call('C_Logout', [session]),
  C_CloseAllSessions: ({ client, slot }) => client.call('C_CloseAllSessions', [slot]),
  C_Finalize: ({ client }) => client.call('C_Finalize', []),
} satisfies Record<string, (application: OpenedSession) => Promise<unknown>>;

describe('the catalog that applications share', () => {
  test.each(['C_Logout', 'exit'])('keeps a new key when a search meets %s', async (ending) => {
    const { server, pin } = await prepare();
    const [owner, leaving] = [await server.open(pin), await server.open(pin)];
    const [first, second] = [await openAnother(leaving), await openAnother(leaving)];
    const held = holdAnswer('object-find');
    const searches = [find(first, 'other')];
    await held.reached;
    searches.push(find(second, 'other'));
    const searching = Promise.allSettled(searches);
    const elsewhere = await new InProcessServer(fixture.cluster).open(pin);
    await generate(elsewhere, onToken('new'));
    const loggingOut = ending === 'C_Logout' ? logOut(leaving) : undefined;
    await (loggingOut ? waitUntilReceived(leaving.client) : leaving.client.close());
    held.release();
    await Promise.all([searching, loggingOut]);
    expect(await find(owner, 'new')).toHaveLength(1);
  });

  test('gets no private key when a search meets a login', async () => {
    const { server, pin } = await prepare();
    const [visitor, arriving] = [await server.open(), await server.open()];
    const owner = await new InProcessServer(fixture.cluster).open(pin);
    await find(visitor, 'secret');
    await generate(owner, onToken('secret'));
    const { client, session } = owner;
    await client.create(
      session,
      template({ [CKA.CLASS]: CKO.DATA, [CKA.PRIVATE]: false, ...onToken('open') }),
    );
    const held = holdAnswer('object-find');
    const searches = [find(visitor, 'other')];
    await held.reached;
    await generate(owner, onToken('secret'));
    const publicSearch = find(await openAnother(arriving), 'open');
    const login = holdAnswer('login');
    const loggingIn = arriving.client.login(arriving.session, pin);
    await login.reached;
    login.release();
    await waitUntilReceived(arriving.client);
    held.release();
    await Promise.all([...searches, loggingIn]);
    expect(await find(visitor, 'secret')).toEqual([]);
    expect(await publicSearch).toHaveLength(1);
    expect(await find(arriving, 'secret')).toHaveLength(2);
  });
});

const KEY_WRAP = { type: CKM.AES_KEY_WRAP };
const SECRET = { [CKA.CLASS]: CKO.SECRET_KEY, [CKA.KEY_TYPE]: CKK.AES };

interface Creation {
  readonly operation: HsmOperation;
  /** @returns a function that creates one private object */
  prepare(application: OpenedSession, rest: Attributes): Promise<() => Promise<unknown>>;
}

const CREATIONS: Record<string, Creation> = {
  C_GenerateKey: {
    operation: 'key-generate',
    prepare: async (application, rest) => () => generate(application, rest),
  },
  C_GenerateKeyPair: {
    operation: 'key-pair-generate',
    prepare: async ({ client, session }, rest) => {
      const publicKey = template({ [CKA.EC_PARAMS]: P256 });
      const halves = { publicKey, privateKey: template(rest) };
      return () => client.generateKeyPair(session, { type: CKM.EC_KEY_PAIR_GEN }, halves);
    },
  },
  C_CreateObject: {
    operation: 'object-create',
    prepare: async ({ client, session }, rest) => {
      return () => client.create(session, aesKey(Buffer.alloc(32, 1), rest));
    },
  },
  C_CopyObject: {
    operation: 'object-copy',
    prepare: async (application, rest) => {
      const original = await generate(application, {});
      return () => application.client.copy(application.session, original, template(rest));
    },
  },
  C_UnwrapKey: {
    operation: 'key-unwrap',
    prepare: async (application, rest) => {
      const { client, session } = application;
      const wrapping = await generate(application, {});
      const key = await generate(application, { [CKA.EXTRACTABLE]: true });
      const wrapped = await client.wrap(session, KEY_WRAP, { wrapping, key });
      const given = { unwrapping: wrapping, wrapped };
      return () => client.unwrap(session, KEY_WRAP, given, template({ ...SECRET, ...rest }));
    },
  },
  C_DeriveKey: {
    operation: 'p11-derive',
    prepare: async ({ client, session }, rest) => {
      const { publicKey, privateKey } = await client.generateKeyPair(
        session,
        { type: CKM.EC_KEY_PAIR_GEN },
        {
          publicKey: template({ [CKA.EC_PARAMS]: P256 }),
          privateKey: template({ [CKA.DERIVE]: true }),
        },
      );
      const point = (await client.attribute(session, publicKey, CKA.EC_POINT)) as Uint8Array;
      const parameter = { kind: 'ecdh', kdf: 1, sharedData: null, publicData: point } as const;
      const mechanism = { type: CKM.ECDH1_DERIVE, parameter };
      const attributes = template({ ...SECRET, [CKA.VALUE_LEN]: 32, ...rest });
      return () => client.derive(session, mechanism, privateKey, attributes);
    },
  },
};

describe.each([
  { place: 'session', isToken: false },
  { place: 'token', isToken: true },
])('a $place key that is being created', ({ isToken }) => {
  const pairs = [
    ...Object.keys(CREATIONS).map((call) => [call, 'C_Logout']),
    ['C_GenerateKey', 'C_CloseAllSessions'],
    ['C_GenerateKey', 'C_Finalize'],
  ] as [string, keyof typeof ENDINGS][];

  test.each(pairs)('by %s is finished before %s', async (call, ending) => {
    const { server, pin } = await prepare();
    const application = await server.open(pin);
    const creation = CREATIONS[call] as Creation;
    const { operation } = creation;
    const attributes = { [CKA.TOKEN]: isToken, [CKA.LABEL]: 'new' };
    const create = await creation.prepare(await openAnother(application), attributes);
    const held = holdAnswer(operation);
    const creating = refusal(create());
    await held.reached;
    const done = ENDINGS[ending](application);
    await refusal(waitUntilReceived(application.client));
    held.release();
    await done;
    expect(await creating).toBe(CKR.OK);
    expect(await find(await server.open(pin), 'new')).toHaveLength(isToken ? 1 : 0);
  });

  test('is returned or refused when a new password ends the login', async () => {
    const { server, pin, username } = await prepare();
    const application = await server.open(pin);
    // the key exists by now, and only its attributes have yet to be read
    const held = holdAnswer(isToken ? 'object-find' : 'key-generate');
    const creating = refusal(generate(application, { [CKA.TOKEN]: isToken, [CKA.LABEL]: 'new' }));
    await held.reached;
    await changePassword(admin, { username, role: 'crypto-user', password: 'second-password' });
    const again = await new InProcessServer(fixture.cluster).open(`${username}:second-password`);
    await generate(again, onToken('other'));
    held.release();
    expect(await creating).toBe(isToken ? CKR.OK : CKR.USER_NOT_LOGGED_IN);
    expect(await find(again, 'new')).toHaveLength(isToken ? 1 : 0);
  });
});

test.each([
  ['C_UnwrapKey', CKR.UNWRAPPING_KEY_HANDLE_INVALID],
  ['C_DeriveKey', CKR.KEY_HANDLE_INVALID],
])('%s reports a key that is destroyed meanwhile like one that was gone', async (call, code) => {
  const { server, pin } = await prepare();
  const application = await server.open(pin);
  const { client, session } = application;
  const creation = CREATIONS[call] as Creation;
  const create = await creation.prepare(await openAnother(application), {});
  const held = holdRequest(fixture.cluster.members, creation.operation);
  const creating = refusal(create());
  await held.reached;
  for (const key of await client.find(session))
    await client.code('C_DestroyObject', [session, key]);
  held.release();
  expect([await creating, await refusal(create())]).toEqual([code, code]);
});

describe.each(['C_Logout', 'C_CloseAllSessions'] as const)('%s beside a stuck call', (ending) => {
  /** Ends the login, and returns a session that shows the application's state afterwards. */
  async function endLogin(application: OpenedSession): Promise<OpenedSession> {
    await ENDINGS[ending](application);
    return ending === 'C_Logout' ? application : await openAnother(application);
  }

  test.each([true, false])('lets it finish as its own user (token key: %s)', async (isToken) => {
    const { server, pin } = await prepare();
    const next = await prepare();
    const application = await server.open(pin);
    const worker = await openAnother(application);
    const held = holdAnswer('key-generate');
    const creating = generate(worker, { [CKA.TOKEN]: isToken, [CKA.LABEL]: 'new' });
    await held.reached;
    const later = await endLogin(application);
    expect(await refusal(generate(later, {}))).toBe(CKR.USER_NOT_LOGGED_IN);
    await later.client.login(later.session, next.pin);
    const own = await generate(later, { [CKA.LABEL]: 'own' });
    held.release();
    expect(await creating).not.toBe(own);
    expect(await find(later, 'new')).toEqual([]);
    expect(await find(later, 'own')).toEqual([own]);
    expect(await find(await server.open(pin), 'new')).toHaveLength(isToken ? 1 : 0);
  });

  test('lets a call that waits for the catalog finish, and then ends its login', async () => {
    const { server, pin } = await prepare();
    const application = await server.open(pin);
    const { client, session } = await openAnother(application);
    const key = await generate(application, { [CKA.LABEL]: 'own' });
    await generate(await new InProcessServer(fixture.cluster).open(pin), onToken('new'));
    const held = holdAnswer('object-find');
    const copying = refusal(client.copy(session, key, template({})));
    await held.reached;
    const logout = vi.spyOn(fixture.cluster, 'logout');
    onTestFinished(() => logout.mockRestore());
    const later = await endLogin(application);
    expect(logout).not.toHaveBeenCalled();
    held.release();
    expect(await copying).toBe(CKR.OK);
    await expect.poll(() => logout).toHaveBeenCalledOnce();
    expect(await find(later, 'new')).toEqual([]);
  });
});

test('calls and a login that wait behind a logout do not wait for a stuck call', async () => {
  const { server, pin } = await prepare();
  const application = await server.open(pin);
  const [stuck, late] = [await openAnother(application), await openAnother(application)];
  const { client, session } = await openAnother(application);
  const held = holdAnswer('key-generate');
  const creating = refusal(generate(stuck, {}));
  await held.reached;
  const results = await Promise.all(
    [logOut(application), generate(late, {}), client.login(session, pin)].map(refusal),
  );
  expect(results).toEqual([CKR.OK, CKR.USER_NOT_LOGGED_IN, CKR.OK]);
  held.release();
  expect(await creating).toBe(CKR.OK);
  expect(await refusal(generate(stuck, {}))).toBe(CKR.OK);
});

test('a pair with one token key is returned or refused when a new password ends the login', async () => {
  const { server, pin, username } = await prepare();
  const { client, session } = await server.open(pin);
  const publicKey = template({ [CKA.EC_PARAMS]: P256, ...onToken('half') });
  const halves = { publicKey, privateKey: template({}) };
  const held = holdAnswer('object-copy');
  const creating = refusal(client.generateKeyPair(session, { type: CKM.EC_KEY_PAIR_GEN }, halves));
  await held.reached;
  await changePassword(admin, { username, role: 'crypto-user', password: 'second-password' });
  held.release();
  const result = await creating;
  const found = await find(await server.open(`${username}:second-password`), 'half');
  expect([
    [CKR.OK, 1],
    [CKR.USER_NOT_LOGGED_IN, 0],
  ]).toContainEqual([result, found.length]);
});

test('a call that arrives during a logout runs after it, and is audited without a user', async () => {
  const { server, pin, username } = await prepare();
  const application = await server.open(pin);
  const [early, late] = [await openAnother(application), await openAnother(application)];
  const held = holdAnswer('key-generate');
  const first = refusal(generate(early, {}));
  await held.reached;
  const loggingOut = logOut(application);
  const second = refusal(generate(late, {}));
  await waitUntilReceived(application.client);
  held.release();
  await loggingOut;
  expect([await first, await second]).toEqual([CKR.OK, CKR.USER_NOT_LOGGED_IN]);
  expect(server.audited.map(({ principal }) => principal).toSorted()).toEqual(['nobody', username]);
});

test('a logout does not take the input away from a digest', async () => {
  const { server, pin } = await prepare();
  const application = await server.open(pin);
  const { client, session } = await openAnother(application);
  const data = Buffer.alloc(LIMITS.p11_chunk_max_bytes + 1, 1);
  const held = holdAnswer('stream-open');
  const digest = client.digest(session, { type: CKM.SHA256 }, data);
  await held.reached;
  const loggingOut = logOut(application);
  await waitUntilReceived(client);
  held.release();
  await loggingOut;
  expect(Buffer.from(await digest)).toEqual(createHash('sha256').update(data).digest());
});

test("a read-only session that opens during the security officer's login refuses it", async () => {
  const { server } = await prepare();
  const { client, slot, session } = await server.open();
  const held = holdAnswer('login');
  const loggingIn = refusal(client.login(session, adminPin, CKU.SO));
  await held.reached;
  await client.open(slot, CKF.SERIAL_SESSION);
  held.release();
  expect(await loggingIn).toBe(CKR.SESSION_READ_ONLY_EXISTS);
});

test('a session key stays with its session when another session changes it', async () => {
  const { server, pin } = await prepare();
  const application = await server.open(pin);
  const [owner, editor] = [await openAnother(application), await openAnother(application)];
  const { client } = application;
  const key = await generate(owner, {});
  await client.setAttributes(editor.session, key, template({ [CKA.LABEL]: 'first' }));
  await client.call('C_CloseSession', [editor.session]);
  expect(await find(application, 'first')).toEqual([key]);

  const held = holdAnswer('record-prepare');
  const label = template({ [CKA.LABEL]: 'second' });
  const changing = refusal(client.setAttributes(application.session, key, label));
  await held.reached;
  await client.call('C_CloseSession', [owner.session]);
  held.release();
  expect(await changing).toBe(CKR.OK);
  expect(await find(application, 'second')).toEqual([]);
});

describe('of two changes from the same PIN, only one succeeds', () => {
  async function race(pin: string, first: OpenedSession, second: OpenedSession) {
    const change = ({ client, session }: OpenedSession): Promise<number> =>
      client.code('C_SetPIN', [session, Buffer.from(pin), Buffer.from(randomUUID().slice(0, 13))]);
    return (await Promise.all([change(first), change(second)])).toSorted((a, b) => a - b);
  }

  test('in two sessions of one application', async () => {
    const { server, pin } = await prepare();
    const application = await server.open(pin);
    const results = await race(pin, application, await openAnother(application));
    expect(results).toEqual([CKR.OK, CKR.PIN_INCORRECT]);
  });

  test('in two applications', async () => {
    const { server, pin } = await prepare();
    const results = await race(pin, await server.open(pin), await server.open(pin));
    expect(results).toEqual([CKR.OK, CKR.USER_NOT_LOGGED_IN]);
  });
});
