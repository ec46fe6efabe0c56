// What clients keep open on a follower: `softhsm` sessions, HSM users' logins and the console.
// @module-tag etcd
// @module-tag long
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { launchChromium } from '../../../scripts/testing/chromium.mjs';
import { KeyspanClient } from '../../../src/client/client.js';
import { CKA, CKM, CKR, CKU } from '../../../src/core/pkcs11.js';
import { findHome } from '../../../src/home/find-home.js';
import { P11_CALLS } from '../../../src/protocol/p11/calls.js';
import { P11_DIALECT } from '../../../src/protocol/p11/wire.js';
import { ConsolePage } from '../../support/daemon/console-page.js';
import { eventually, readAuditLog } from '../../support/daemon/daemon-fixture.js';
import { DirectApplication } from '../../support/pkcs11/direct-application.js';
import { Machines, type Machine } from '../../support/machines/machines.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { refusal } from '../../support/pkcs11/p11-connection.js';
import { template, type OpenedSession } from '../../support/pkcs11/p11-fixture.js';
import {
  createAes,
  dataObject,
  listLabels,
  PIN,
  SO_PIN,
} from '../../support/pkcs11/softhsm-fixture.js';

const TEXT = Buffer.from('sixteen bytes!!!');
const ECB = { type: CKM.AES_ECB };

let machines: Machines;
let [a, b, c] = [] as unknown as [Machine, Machine, Machine];

beforeAll(async () => {
  machines = await Machines.open({ pkcs11Profile: 'softhsm', hsms: 1 });
  [a, b, c] = [machines.add('a'), machines.add('b'), machines.add('c')];
  await a.up(...machines.options(a));
  for (const one of [b, c])
    await one.up(...machines.options(one), '--join', await machines.invite(a));
}, 120_000);

afterAll(() => machines[Symbol.asyncDispose]());

const createToken = () => b.operate('TokenCreate', { label: 'app', pin: PIN, soPin: SO_PIN });

async function connect(on: Machine): Promise<P11Client> {
  const client = await P11Client.connect(on.started.endpoints.pkcs11, { offer: P11_DIALECT });
  onTestFinished(() => client.close());
  return client;
}

async function open(on: Machine, slot: number, pin = PIN): Promise<OpenedSession> {
  const client = await connect(on);
  const session = await client.open(slot);
  await client.login(session, pin);
  return { client, slot, session };
}

const find = async ({ client, session }: OpenedSession, label: string) =>
  (await client.find(session, template({ [CKA.LABEL]: label })))[0] ?? 0;

const encrypt = async ({ client, session }: OpenedSession, key: number) =>
  Buffer.from(await client.encrypt(session, ECB, key, TEXT));

const setLabel = ({ client, session }: OpenedSession, object: number, label: string) =>
  client.setAttributes(session, object, template({ [CKA.LABEL]: label }));

const findHsm = async ({ name }: Machine) =>
  (await b.operate('Status')).cluster?.hsms.find(({ machine }) => machine === name);

describe('tokens of the softhsm profile', () => {
  test("each machine uses its own HSM, and sees the others' changes at once", async () => {
    const { slot } = await createToken();
    const [onB, onC] = [await open(b, slot), await open(c, slot)];
    for (const on of [b, c]) {
      const token = (await on.operate('TokenList')).tokens.find((one) => one.slot === slot);
      expect(token?.hsm).toBe((await findHsm(on))?.id);
    }
    const own = await createAes(onC, 2, { [CKA.TOKEN]: false, [CKA.LABEL]: 'own' });
    const key = await createAes(onB, 1, { [CKA.LABEL]: 'first' });
    const same = await find(onC, 'first');
    expect(await encrypt(onC, same)).toEqual(await encrypt(onB, key));
    await setLabel(onC, same, 'second');
    expect(await find(onB, 'second')).toBe(key);
    await onB.client.destroy(onB.session, key);
    await expect(encrypt(onC, same)).rejects.toThrow('HANDLE_INVALID');
    expect(await onC.client.find(onC.session)).toEqual([own]);
  });

  test('direct use of a key ends when another machine destroys it', async () => {
    const { slot } = await createToken();
    const [onB, onC] = [await open(b, slot), await open(c, slot)];
    const key = await createAes(onB, 1, { [CKA.LABEL]: 'direct' });
    const handle = await find(onC, 'direct');
    const wanted = [onC.session, P11_CALLS.C_EncryptInit.id, ECB.type, handle] as const;
    const [socket = '', ticket = ''] = (await onC.client.call('C_DirectUse', [...wanted])).map(
      (one) => one.trim(),
    );
    expect(basename(socket, '.app')).toBe((await findHsm(c))?.id);
    using direct = new DirectApplication(socket, ticket);
    const use = () => direct.run('C_Encrypt', ECB, TEXT, { handle });
    await onB.client.create(onB.session, dataObject('unrelated'));
    expect(await use()).toEqual(await encrypt(onB, key));
    await onB.client.destroy(onB.session, key);
    expect(await use()).toBe(CKR.FUNCTION_REJECTED);
  });

  test('changes to one object from all machines at once all succeed', async () => {
    const { slot } = await createToken();
    const all = await Promise.all(machines.all.map((on) => open(on, slot)));
    await createAes(all[0], 1, { [CKA.LABEL]: 'contested' });
    const keys = await Promise.all(all.map((one) => find(one, 'contested')));
    const types = [CKA.ID, CKA.LABEL, CKA.START_DATE];
    const value = Buffer.from('20300101');
    await Promise.all(
      all.map(({ client, session }, at) =>
        client.setAttributes(session, keys[at], template({ [types[at]]: value })),
      ),
    );
    for (const [at, { client, session }] of all.entries()) {
      const found = await client.find(session, template({ [CKA.ID]: value, [CKA.LABEL]: value }));
      expect(found).toEqual([keys[at]]);
    }
  });

  test('a new PIN applies everywhere, and logins go on', async () => {
    const { slot } = await createToken();
    const [onB, onC] = [await open(b, slot), await open(c, slot)];
    const key = await createAes(onC, 1);
    await onB.client.call('C_SetPIN', [onB.session, Buffer.from(PIN), Buffer.from('new pin')]);
    await expect(open(c, slot)).rejects.toThrow('PIN_INCORRECT');
    await open(c, slot, 'new pin');
    await encrypt(onC, key);
  });

  test("tokens that are too large for one of etcd's commits can be erased", async () => {
    const fill = async (slot: number) => {
      const all = await Promise.all(machines.all.map((on) => open(on, slot)));
      const work = all.map(async ({ client, session }) => {
        for (let count = 0; count < 44; count += 1)
          await client.create(session, dataObject('many'));
      });
      await Promise.all(work);
      expect(await all[1].client.find(all[1].session)).toHaveLength(132);
      return all[2];
    };
    const { slot, serial } = await createToken();
    const onC = await fill(slot);
    const officer = await connect(b);
    expect(await officer.code('C_InitToken', [slot, Buffer.from('wrong'), 'again'])).toBe(
      CKR.PIN_INCORRECT,
    );
    await officer.call('C_InitToken', [slot, Buffer.from(SO_PIN), 'again']);
    // with its old login, it would encrypt the object under the old token's key
    expect(await refusal(createAes(onC, 1))).toBe(CKR.USER_NOT_LOGGED_IN);
    const session = await officer.open(slot);
    await officer.login(session, SO_PIN, CKU.SO);
    await officer.call('C_InitPIN', [session, Buffer.from(PIN)]);
    await fill(slot);
    expect(await c.operate('TokenDelete', { serial })).toMatchObject({ objects: 132 });
    expect(await officer.slots()).not.toContain(slot);
  }, 120_000);

  test('an application initializes a token in the free slot', async () => {
    const client = await connect(c);
    const free = (await client.slots()).at(-1) ?? 0;
    await client.call('C_InitToken', [free, Buffer.from(SO_PIN), 'made-on-c']);
    await client.login(await client.open(free), SO_PIN, CKU.SO);
    expect((await b.operate('TokenList')).tokens.at(-1)?.label).toBe('made-on-c');
  });
});

/** A WebSocket client of one machine's ENI. It never logs in again by itself. */
async function connectUser(on: Machine) {
  const { clientCertificate, clientKey, customerCa } = findHome(on.home);
  const [certificate, privateKey, ca] = [clientCertificate, clientKey, customerCa].map((one) =>
    readFileSync(one, 'utf8'),
  );
  const eniIp = (await findHsm(on))?.eniIp;
  const endpoints = (await on.operate('Status')).endpoints.websocket.filter((url) =>
    url.includes(`${eniIp}:`),
  );
  const client = await KeyspanClient.connect({ certificate, privateKey, ca, endpoints });
  onTestFinished(() => client.close());
  const call = async (action: string, params: object) => (await client.call(action, params)).result;
  const generate = async (session: string, sessionKey = false): Promise<string> => {
    const spec = { type: 'ec', curve: 'secp256r1' };
    const halves = {
      publicKey: { label: 'p' },
      privateKey: { label: 's', attributes: { sign: true } },
    };
    return (await call('KeyGeneratePair', { session, spec, sessionKey, ...halves })).privateKey[
      'key-reference'
    ];
  };
  const sign = (session: string, key: string) =>
    client.call('KeySign', {
      session,
      key,
      mechanism: { name: 'ecdsa', hash: 'sha256' },
      data: TEXT,
    });
  return { call, generate, sign };
}

async function createUser(username: string) {
  const { admin } = await b.operate('Credentials');
  const { session } = await b.operate('UserLogin', { ...admin, role: 'admin' });
  const user = { username, role: 'crypto-user', password: `password-of-${username}` };
  await c.operate('UserCreate', { session, ...user });
  return { user, admin: session };
}

describe("HSM users' logins", () => {
  const NOT_LOGGED_IN = { code: 'HsmNotLoggedIn' };

  test('work on every machine until a logout on any, and etcd cannot read them', async () => {
    const { user } = await createUser('alice');
    const [onB, onC] = [await connectUser(b), await connectUser(c)];
    const { session } = await onB.call('UserLogin', user);
    const key = await onB.generate(session);
    expect((await onB.sign(session, key)).hsm).toBe((await findHsm(b))?.id);
    expect((await onC.sign(session, key)).hsm).toBe((await findHsm(c))?.id);
    // the follower has signed without the leader
    expect(await readAuditLog(findHome(c.home))).toContain('KeySign');
    const stored = await machines.etcd.ctl('get', '--prefix', '/keyspan/');
    expect(stored).toContain('machine-activity/login/');
    for (const secret of [session, user.password]) expect(stored).not.toContain(secret);
    const signature = { session, key, mechanism: { name: 'ecdsa', hash: 'sha256' }, data: 'AA==' };
    await expect(b.operate('KeySign', signature)).rejects.toMatchObject(NOT_LOGGED_IN);
    await onB.call('UserLogout', { session });
    await expect(onC.sign(session, key)).rejects.toMatchObject(NOT_LOGGED_IN);
  });

  test('can use their session keys through every machine', async () => {
    const [onB, onC] = [await connectUser(b), await connectUser(c)];
    const { session } = await onB.call('UserLogin', (await createUser('bob')).user);
    const lasting = await onB.generate(session);
    await onC.sign(session, lasting);
    const key = await onB.generate(session, true);
    for (const one of [key, lasting]) await onC.sign(session, one);
  });

  test('end with a new password, and do not try the old one', async () => {
    const { user, admin } = await createUser('carol');
    const [onB, onC] = [await connectUser(b), await connectUser(c)];
    const logins = await Promise.all(Array.from({ length: 7 }, () => onB.call('UserLogin', user)));
    const key = await onB.generate(logins[0].session);
    await onC.sign(logins[0].session, key);
    await b.operate('UserChangePassword', { session: admin, ...user, password: 'another one' });
    await Promise.all(
      logins.map(({ session }) =>
        expect(onC.sign(session, key)).rejects.toMatchObject(NOT_LOGGED_IN),
      ),
    );
    await onC.sign(
      (await onB.call('UserLogin', { ...user, password: 'another one' })).session,
      key,
    );
  });
});

test(
  'a follower keeps its sessions, logins and console when the leader dies',
  { tags: 'chrome' },
  async () => {
    const token = await open(b, (await createToken()).slot);
    const keys = [await createAes(token, 1), await createAes(token, 2, { [CKA.TOKEN]: false })];
    const user = await connectUser(b);
    const { session } = await user.call('UserLogin', (await createUser('dave')).user);
    const key = await user.generate(session);
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const tab = await ConsolePage.open(browser, (await b.operate('ConsoleOpen')).url);
    const row = (name: string) =>
      tab.panel('Machines').getByRole('row', { name: new RegExp(`^${name} `) });
    await tab.sees('Leader', row('a'));
    await tab.expectAccessible();
    // a request that only another machine has seen
    await eventually(async () => {
      await c.kms.send(new kms.ListAliasesCommand({}));
      return (await tab.page.getByText('ListAliases').count()) > 0 || undefined;
    }, "the page shows another machine's request");
    const writer = await open(b, token.slot);

    await a.kill();
    // the write waits for the next leader, and must not hold up cryptography
    let isMade = false;
    const waiting = writer.client
      .create(writer.session, dataObject('later'))
      .then(() => (isMade = true));
    for (const one of [...keys, ...keys]) await encrypt(token, one);
    expect(isMade).toBe(false);
    await user.sign(session, key);
    await tab.sees('DOWN', row('a'));

    await machines.leader(b, a);
    await waiting;
    expect(await listLabels(token)).toEqual(['', '', 'later']);
    await user.sign(session, await user.generate(session));
    await tab.go('clock');
    await tab.sees('Daily backup');
    expect(tab.problems).toEqual([]);
  },
);

test('a machine without a lease serves no token, and keeps its sessions for later', async () => {
  const token = await open(b, (await createToken()).slot);
  const key = await createAes(token, 1, { [CKA.TOKEN]: false });
  const before = await encrypt(token, key);
  const awaitPing = (status: number) =>
    eventually(async () => (await b.ping()) === status || undefined, `/ping answers ${status}`);
  process.kill(machines.etcd.pid, 'SIGSTOP');
  try {
    await awaitPing(503);
    expect(await refusal(encrypt(token, key))).toBe(CKR.DEVICE_REMOVED);
  } finally {
    process.kill(machines.etcd.pid, 'SIGCONT');
  }
  await awaitPing(200);
  expect(await encrypt(token, key)).toEqual(before);
}, 120_000);
