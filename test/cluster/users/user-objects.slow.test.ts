import {
  createHash,
  createPrivateKey,
  createPublicKey,
  randomBytes,
  sign,
  verify,
} from 'node:crypto';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newHsmKeyId, type HsmKeyId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { ClusterSession } from '../../../src/cluster/sessions/cluster-session.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { createUser } from '../../../src/cluster/users/user-changes.js';
import { mergePages } from '../../../src/cluster/users/user-objects.js';
import type { KeyInfo } from '../../../src/protocol/hsm/key-frames.js';
import { hasFlag } from '../../../src/protocol/hsm/objects.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';
import { rsaPair } from '../../support/cryptography/rsa-pair.js';

const REGION = 'us-east-1';
const PASSWORD = 'a-password-of-it';

let fixture: PartsFixture;
let alice: ClusterSession;
let bob: ClusterSession;
let admin: ClusterSession;
/** the value of each of Alice's token objects */
const contents = new Map<HsmKeyId, Buffer>();

beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '3', '--faults']);
  admin = await loginAdmin();
  for (const username of ['alice', 'bob']) {
    await createUser(admin, { username, role: 'crypto-user', password: PASSWORD });
  }
  await loginUsers();
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});
beforeEach(async () => {
  await create({ kind: 'certificate', value: randomBytes(1_500) });
  await create({ kind: 'data', value: randomBytes(LIMITS.p11_object_max_bytes) });
  await create({ kind: 'data', value: Buffer.alloc(0) });
});
afterEach(async () => {
  const ids = [...contents.keys()];
  contents.clear();
  await Promise.all(ids.map((id) => fixture.own.objects.delete(alice, id, newCall())));
});

async function loginAdmin(): Promise<ClusterSession> {
  const { own, secrets } = fixture;
  return await own.login(USERS.admin, await secrets.getPassword(own.id, USERS.admin));
}

async function loginUsers(): Promise<void> {
  const { own } = fixture;
  [alice, bob] = await Promise.all([own.login('alice', PASSWORD), own.login('bob', PASSWORD)]);
}

const KEPT = { private: true, modifiable: true, destroyable: true };
const named = (label: string, given: Record<string, boolean> = KEPT): object =>
  ({ label, given, pkcs11: true }) as const;
type Named = Parameters<RunningCluster['objects']['createObject']>[1];
type Content = Parameters<RunningCluster['objects']['createObject']>[2]['content'];

async function create(
  content: Content,
  options: { given?: Record<string, boolean>; isSession?: boolean; more?: object } = {},
): Promise<HsmKeyId> {
  const { given = KEPT, isSession = false, more = {} } = options;
  const key = { ...named('object', given), ...more } as Named;
  const { objects } = fixture.own;
  const id = await objects.createObject(alice, key, { content, isSession }, newCall());
  if (!isSession) contents.set(id, Buffer.from(content.value));
  return id;
}

async function createPublicAndShared() {
  const open = await create(
    { kind: 'data', value: Buffer.from('open') },
    { given: { destroyable: true } },
  );
  const shared = await create({ kind: 'data', value: Buffer.from('shared') });
  const change = { share: ['bob'] };
  await fixture.own.objects.change(alice, shared, { change }, newCall());
  return { open, shared };
}

async function find(
  session: ClusterSession,
  ids?: readonly HsmKeyId[],
  cluster = fixture.own,
): Promise<readonly KeyInfo[]> {
  return await cluster.objects.find(session, ids, newCall());
}
const findIds = async (session: ClusterSession): Promise<readonly string[]> =>
  (await find(session)).map(({ id }) => id);

/** Checks that every HSM returns the right value for every object in `contents`. */
async function expectOnAllHsms(cluster: RunningCluster, session: ClusterSession): Promise<void> {
  for (const [keyId, value] of contents) {
    const responses = await session.runOnEach('object-reveal', { keyId });
    expect(responses).toHaveLength(cluster.members.length);
    const values = responses.map((one) => one.status === 'fulfilled' && one.value.value);
    // use Buffer.equals: comparing thousands of bytes one by one would take longer than the rest of
    // the test
    expect(values.map((one) => one && value.equals(one))).toEqual(responses.map(() => true));
  }
}

describe('a new object', () => {
  test('can be a certificate or data, on all HSMs, not counted as a key', async () => {
    const keysBefore = (await fixture.own.status()).map(({ keys }) => keys);
    const { live } = await fixture.own.check(false);
    const certificate = await create({ kind: 'certificate', value: randomBytes(1_500) });
    await create({ kind: 'data', value: randomBytes(LIMITS.p11_object_max_bytes) });
    await create({ kind: 'data', value: Buffer.alloc(0) });
    await expectOnAllHsms(fixture.own, alice);
    const [found] = await find(alice, [certificate]);
    expect(found).toMatchObject({ owner: 'alice', object: { class: 'certificate' } });
    const keys = { filter: { attributes: {} }, limit: 100 };
    expect((await fixture.own.keys.find(alice, keys, newCall())).total).toBe(0);
    expect((await fixture.own.keys.compare(alice, keys)).keys).toEqual([]);
    expect((await fixture.own.status()).map(({ keys: count }) => count)).toEqual(keysBefore);
    expect(await fixture.own.check(false)).toMatchObject({ clean: true, live, lost: 0 });
  });

  test('can be a key, with the same results as in node:crypto', async () => {
    const { privateKey, publicKey } = rsaPair();
    const value = privateKey.export({ format: 'der', type: 'pkcs8' });
    const given = { ...KEPT, sign: true };
    const keyId = await create({ kind: 'private-key', value }, { given });
    contents.delete(keyId);
    const data = Buffer.from('data');
    const mechanism = { name: 'rsa-pkcs', hash: 'sha256' } as const;
    const asked = { keyId, mechanism, data, digested: false };
    const { signature } = await alice.run('sign', asked, newCall(), keyId);
    expect(verify('sha256', data, publicKey, signature)).toBe(true);
    expect(Buffer.from(signature)).toEqual(sign('sha256', data, privateKey));
    await expect(fixture.own.objects.reveal(alice, keyId, newCall())).rejects.toMatchObject({
      code: 'HsmUsageRefused',
    });
    await fixture.own.objects.delete(alice, keyId, newCall());
  });

  test('can be generated, and has only an id', async () => {
    const { objects } = fixture.own;
    const given = { ...KEPT, extractable: true, encrypt: true, wrap: true, unwrap: true };
    const key = named('aes', given) as Named;
    const spec = { type: 'aes', length: 32 } as const;
    const aes = await objects.create(alice, 'key-generate', { key, fields: { spec } }, newCall());
    const halves = {
      publicKey: named('public', { verify: true, destroyable: true }) as Named,
      privateKey: named('private', { ...KEPT, sign: true, extractable: true }) as Named,
    };
    const ec = { spec: { type: 'ec', curve: 'secp256r1' } } as const;
    const pair = await objects.generatePair(alice, halves, ec, newCall());
    const found = await find(alice, [pair.privateKey, aes, newHsmKeyId(), pair.publicKey]);
    expect(found.map(({ label }) => label)).toEqual(['aes', 'public', 'private']);
    const [, open] = found;
    const revealed = await objects.reveal(alice, pair.privateKey, newCall());
    const secret = createPrivateKey({ key: Buffer.from(revealed), format: 'der', type: 'pkcs8' });
    const half = createPublicKey(secret).export({ format: 'der', type: 'spki' });
    expect(half).toEqual(Buffer.from(open?.object.public ?? []));
    const mechanism = { name: 'aes-zero-pad' } as const;
    const wrap = { payloadId: pair.privateKey, wrappingId: aes, mechanism };
    const { data } = await alice.run('key-wrap', wrap, newCall(), aes);
    const unwrap = { wrappingId: aes, mechanism, data, kind: 'ec-private' } as const;
    const again = await objects
      .create(
        alice,
        'key-unwrap',
        { key: named('again', given) as Named, fields: unwrap },
        newCall(),
      )
      .catch((error: { code: string }) => error.code);
    // a private key cannot have the encrypt attribute
    expect(again).toBe('HsmAttributeRefused');
    const back = named('again', { ...KEPT, extractable: true }) as Named;
    const id = await objects.create(alice, 'key-unwrap', { key: back, fields: unwrap }, newCall());
    const twin = await objects.reveal(alice, id, newCall());
    expect(Buffer.from(twin)).toEqual(Buffer.from(revealed));
    for (const one of [aes, pair.privateKey, pair.publicKey, id]) {
      await objects.delete(alice, one, newCall());
    }
    expect(await find(alice, [aes, id])).toEqual([]);
  });
});

describe('what a login finds', () => {
  test('includes its own, shared and public objects', async () => {
    const { open, shared } = await createPublicAndShared();
    expect([...(await findIds(bob))].sort()).toEqual([open, shared].sort());
    expect(await findIds(admin)).toEqual([open]);
    expect(await findIds(alice)).toHaveLength(contents.size);
    const { objects } = fixture.own;
    const text = async (who: ClusterSession): Promise<string> =>
      Buffer.from(await objects.reveal(who, open, newCall())).toString();
    expect(await Promise.all([text(bob), text(admin)])).toEqual(['open', 'open']);
    const hidden = { code: 'HsmKeyNotFound' };
    await expect(objects.reveal(admin, shared, newCall())).rejects.toMatchObject(hidden);
  });

  test('is sorted by reference', async () => {
    const all = await find(alice);
    expect(all.length).toBeGreaterThan(1);
    const references = all.map(({ object }) => object.reference);
    expect(references).toEqual([...references].sort());
  });

  test("includes this login's session objects on all HSMs", async () => {
    const value = Buffer.from('session');
    const made = await Promise.all(
      Array.from({ length: 6 }, () => create({ kind: 'data', value }, { isSession: true })),
    );
    expect(await findIds(alice)).toEqual(expect.arrayContaining(made));
    expect((await find(alice, made)).map(({ id }) => id).sort()).toEqual([...made].sort());
    const other = await fixture.own.login('alice', PASSWORD);
    expect(await find(other, made)).toEqual([]);
    fixture.own.logout(other);
    for (const id of made) await fixture.own.objects.delete(alice, id, newCall());
    expect(await find(alice, made)).toEqual([]);
  });
});

describe('a copy', () => {
  test('can turn a token object into a session object, and the reverse', async () => {
    const { objects } = fixture.own;
    const [from] = [...contents.keys()] as [HsmKeyId];
    const value = contents.get(from) as Buffer;
    const nothing = named('twin', {}) as Named;
    const session = { fromId: from, isSession: true, isKey: false };
    const twin = await objects.copyObject(alice, nothing, session, newCall());
    const [found] = await find(alice, [twin]);
    expect(hasFlag(found?.object.flags ?? 0, 'token')).toBe(false);
    const token = { fromId: twin, isKey: false };
    const back = await objects.copyObject(alice, nothing, token, newCall());
    contents.set(back, value);
    expect(Buffer.from(await objects.reveal(alice, back, newCall()))).toEqual(value);
    await objects.delete(alice, twin, newCall());
    await expectOnAllHsms(fixture.own, alice);
  });
});

describe('a listener', () => {
  test('is called after a key became live, changed or was deleted', async () => {
    const { objects } = fixture.own;
    const heard: { id: HsmKeyId; info: Promise<readonly KeyInfo[]> }[] = [];
    const end = objects.onChange((id) => heard.push({ id, info: find(alice, [id]) }));
    const id = await create({ kind: 'data', value: Buffer.from('x') });
    const labels = async (): Promise<unknown[]> =>
      await Promise.all(heard.map(async ({ info }) => (await info)[0]?.label));
    expect(new Set(heard.map((one) => one.id))).toEqual(new Set([id]));
    expect(new Set(await labels())).toEqual(new Set(['object']));
    heard.splice(0);
    await objects.change(
      alice,
      id,
      { change: { label: 'new', extra: { '16': Buffer.of(1) } } },
      newCall(),
    );
    expect(heard.map((one) => one.id)).toEqual([id]);
    expect(await labels()).toEqual(['new']);
    heard.splice(0);
    await objects.delete(alice, id, newCall());
    contents.delete(id);
    expect(new Set(heard.map((one) => one.id))).toEqual(new Set([id]));
    expect(new Set(await labels())).toEqual(new Set([undefined]));
    heard.splice(0);
    end();
    await create({ kind: 'data', value: Buffer.from('y') });
    expect(heard).toEqual([]);
  });
});

describe('an HSM', () => {
  beforeEach(createPublicAndShared);

  test('that is killed while it stores a certificate has it after a restart', async () => {
    const { own } = fixture;
    const [first, second] = own.members;
    if (!first || !second || !own.faults) expect.unreachable();
    for (const [member, when] of [
      [first, 'before'],
      [second, 'after'],
    ] as const) {
      const rule = {
        operation: 'insert',
        when,
        nth: 1,
        times: 1,
        action: { do: 'crash' },
      } as const;
      await own.faults.add(member.id, rule);
      await create({ kind: 'certificate', value: randomBytes(900) });
      await fixture.serving(own, own.members.length);
    }
    await eventually(async () => ((await own.check(false)).clean ? true : undefined), 'clean');
    await expectOnAllHsms(own, alice);
  });

  test('that is killed while it creates one does not block the others', async () => {
    const { own } = fixture;
    if (!own.faults) expect.unreachable();
    for (const { id } of own.members) {
      const rule = {
        operation: 'object-create',
        when: 'before',
        nth: 1,
        times: 1,
        action: { do: 'crash' },
      } as const;
      await own.faults.add(id, rule);
      await create({ kind: 'certificate', value: randomBytes(900) });
      await own.faults.clear();
      await fixture.serving(own, own.members.length);
    }
    await eventually(async () => ((await own.check(false)).clean ? true : undefined), 'clean');
    await expectOnAllHsms(own, alice);
  });

  test('that lost one gets it again', async () => {
    const { own } = fixture;
    const [member] = own.members;
    if (!member) expect.unreachable();
    const ids = [...contents.keys()];
    for (const keyId of ids) {
      await member.ask('discard', { keyId }, deadlineIn(5_000));
    }
    expect((await own.check(true)).lost).toBe(0);
    await eventually(async () => ((await own.check(false)).clean ? true : undefined), 'clean');
    await expectOnAllHsms(own, alice);
  });

  test('that joins gets them', async () => {
    const { own } = fixture;
    await fixture.parts.control.createHsm(own, `${REGION}a`);
    await fixture.serving(own, 4);
    await eventually(async () => (alice.size === 4 ? true : undefined), 'a login on that HSM');
    await expectOnAllHsms(own, alice);
  });
});

test('all objects survive a restart', async () => {
  await createPublicAndShared();
  const hsms = fixture.own.members.length;
  const before = await find(alice);
  await fixture.close();
  await fixture.open();
  const { own } = fixture;
  await fixture.serving(own, hsms);
  admin = await loginAdmin();
  await loginUsers();
  expect(await find(alice)).toEqual(before);
  await expectOnAllHsms(own, alice);
  const heard: HsmKeyId[] = [];
  own.objects.onChange((id) => heard.push(id));
  const [id] = [...contents.keys()] as [HsmKeyId];
  await own.objects.change(alice, id, { change: { share: ['bob'] } }, newCall());
  expect(heard).toEqual([id]);
  expect(await findIds(bob)).toContain(id);
});

describe('a backup', () => {
  test('with more than one frame of objects can be restored', async () => {
    await createPublicAndShared();
    const most = LIMITS.p11_object_max_bytes;
    for (let at = 0; at < 40; at += 1) await create({ kind: 'data', value: randomBytes(most) });
    const relative = await fixture.cloneOwnCluster();
    const session = await relative.login('alice', PASSWORD);
    await expectOnAllHsms(relative, session);
    const digests = (info: readonly KeyInfo[]): string[] =>
      info.map((one) => createHash('sha256').update(JSON.stringify(one)).digest('hex'));
    const [here, there] = [await find(alice), await find(session, undefined, relative)];
    expect(digests(there)).toEqual(digests(here));
  });
});

test('pages of several HSMs are merged up to the end of the shortest', () => {
  const of = (...references: string[]): KeyInfo[] =>
    references.map((reference) => ({ id: reference, object: { reference } }) as unknown as KeyInfo);
  const shown = (pages: Parameters<typeof mergePages>[0], limit = 9): [string, boolean] => {
    const { objects, more } = mergePages(pages, limit);
    return [objects.map(({ object }) => object.reference).join(''), more];
  };
  const whole = { objects: of('b', 'd', 'f'), more: false };
  expect(shown([])).toEqual(['', false]);
  expect(shown([whole, { objects: of('a', 'e'), more: false }])).toEqual(['abdef', false]);
  expect(shown([whole, { objects: of('a', 'e'), more: true }])).toEqual(['abde', true]);
  expect(shown([whole, whole], 2)).toEqual(['bd', true]);
});
