import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { replicateKey, type ClusterLogin } from '../../../src/cluster/users/key-transfer.js';
import { USERS } from '../../../src/cluster/records/new-cluster.js';
import type { RunningCluster } from '../../../src/cluster/running-cluster.js';
import { createUser, deleteUser } from '../../../src/cluster/users/user-changes.js';
import { UserKeys } from '../../../src/cluster/users/user-keys.js';
import type { KeyView } from '../../../src/cluster/keys/key-views.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { holdNextCall } from '../../support/faults/hold-point.js';
import { holdAnswer } from '../../support/cluster/held-requests.js';
import { refusedWith } from '../../support/refusal.js';
import { PartsFixture, newCall } from '../../support/cluster/parts-fixture.js';

const DATA = Buffer.from('data');
const user = (username: string): { username: string; role: 'crypto-user'; password: string } => ({
  username,
  role: 'crypto-user',
  password: 'a-password-of-it',
});

let fixture: PartsFixture;
let relative: RunningCluster;
let from: ClusterLogin;
let to: ClusterLogin;
/** private keys that existed when the backup was taken */
const before = new Map<string, KeyView>();
let secret: KeyView;
/** more of them, for tests that lose one */
const spare: KeyView[] = [];
const SPECS = {
  rsa: { type: 'rsa', bits: 2_048 },
  ec: { type: 'ec', curve: 'secp256r1' },
  ed25519: { type: 'ec', curve: 'ed25519' },
} as const;
type Spec = (typeof SPECS)[keyof typeof SPECS];
const MECHANISMS = {
  rsa: { name: 'rsa-pkcs', hash: 'sha256' },
  ec: { name: 'ecdsa', hash: 'sha256' },
  ed25519: { name: 'ed25519' },
} as const;
type Mechanism = (typeof MECHANISMS)[keyof typeof MECHANISMS];

const end = async (cluster: RunningCluster, name = 'alice'): Promise<ClusterLogin> => ({
  cluster,
  session: await cluster.login(name, user(name).password),
});

beforeAll(async () => {
  fixture = await PartsFixture.start(['--hsms', '2']);
  const { own } = fixture;
  const password = await fixture.secrets.getPassword(own.id, USERS.admin);
  const admin = await own.login(USERS.admin, password);
  for (const name of ['alice', 'bob']) await createUser(admin, user(name));
  const alice = { cluster: own, session: await own.login('alice', user('alice').password) };
  for (const [kind, spec] of Object.entries(SPECS)) before.set(kind, await newPair(alice, spec));
  secret = await own.keys.create(
    alice.session,
    'key-generate',
    {
      key: { label: 'a secret', given: {} },
      fields: { spec: { type: 'generic-secret', length: 11 } },
    },
    newCall(),
  );
  while (spare.length < 3) spare.push(await newPair(alice));
  relative = await fixture.cloneOwnCluster();
  await createUser(admin, user('carol'));
  [from, to] = await Promise.all([end(own), end(relative)]);
});
afterAll(async () => {
  await fixture?.[Symbol.asyncDispose]();
});

async function newPair(
  end_: ClusterLogin,
  spec: Spec = SPECS.ec,
  share?: readonly string[],
): Promise<KeyView> {
  const { privateKey } = await end_.cluster.keys.generatePair(
    end_.session,
    {
      publicKey: { label: 'public', given: { verify: true } },
      privateKey: { label: 'private', given: { sign: true } },
    },
    { spec, ...(share && { share }) },
    newCall(),
  );
  return privateKey;
}

const getReference = ({ described }: KeyView): string => described['key-reference'];
const sign = async (
  { cluster, session }: ClusterLogin,
  reference: string,
  mechanism: Mechanism = MECHANISMS.ec,
): Promise<Uint8Array> => {
  const names = [reference] as const;
  const answer = await cluster.keys.use(session, 'sign', names, newCall(), ([keyId]) => ({
    keyId,
    mechanism,
    data: DATA,
    digested: false,
  }));
  return answer.signature;
};

test('a cluster from a backup has keys of all kinds', async () => {
  for (const [kind, key] of before) {
    const there = await to.cluster.keys.describe(to.session, getReference(key));
    expect(there.described).toEqual(key.described);
    const mechanism = MECHANISMS[kind as keyof typeof MECHANISMS];
    const signatures = [
      await sign(from, getReference(key), mechanism),
      await sign(to, getReference(key), mechanism),
    ];
    // these mechanisms produce deterministic signatures
    if (kind !== 'ec') expect(signatures[0]).toEqual(signatures[1]);
  }
  const there = await to.cluster.keys.describe(to.session, getReference(secret));
  expect(there.described).toEqual(secret.described);
});

describe('a key that the destination has lost', () => {
  const takeSpare = (): KeyView => spare.pop() ?? expect.unreachable();
  const relabel = ({ cluster, session }: ClusterLogin, key: KeyView, label: string) =>
    cluster.keys.change(session, getReference(key), { change: { label } }, newCall());
  const replicate = (key: KeyView) => replicateKey(from, to, getReference(key), newCall());

  async function lose({ id: keyId }: KeyView): Promise<void> {
    for (const member of relative.members)
      await member.ask('discard', { keyId }, deadlineIn(20_000));
    await relative.repair();
  }

  async function copyNewKey(): Promise<KeyView> {
    const key = await newPair(from);
    await replicate(key);
    return key;
  }

  /** Gives the key up, so that the cluster is clean for the other tests. */
  const forget = ({ id }: KeyView) => fixture.store.commit(relative.ledger.tombstone(id));

  test.each<[string, (key: KeyView) => unknown]>([
    ['neither cluster', () => undefined],
    ['the source', (key) => relabel(from, key, 'of the source')],
    ['the destination', (key) => relabel(to, key, 'of the destination')],
  ])('returns as it was there, after a change in %s', async (_, change) => {
    const key = takeSpare();
    await change(key);
    const { described } = await relative.keys.describe(to.session, getReference(key));
    await lose(key);
    expect((await replicate(key)).described).toEqual(described);
    expect(await sign(to, getReference(key))).toHaveLength(64);
    expect(await relative.check(false)).toMatchObject({ clean: true, lost: 0, underReplicated: 0 });
  });

  test('is not shared with a user whom only the source has', async () => {
    const key = await copyNewKey();
    await relabel(to, key, 'kept');
    const change = { share: ['carol'] };
    await from.cluster.keys.change(from.session, getReference(key), { change }, newCall());
    await lose(key);
    expect((await replicate(key)).described).toMatchObject({
      attributes: { label: 'kept' },
      'key-info': { 'shared-users': [] },
    });
  });

  test("is refused if only the source's changed record is left", async () => {
    const key = await copyNewKey();
    await relabel(from, key, 'of the source');
    await lose(key);
    await expect(replicate(key)).rejects.toThrow('changed in the source cluster');
    await forget(key);
  });

  test('is refused if it is discarded meanwhile', async () => {
    const key = await copyNewKey();
    await lose(key);
    const hold = holdNextCall(relative, 'requireCurrentStore');
    const copying = replicate(key);
    await Promise.race([hold.reached, copying]);
    await forget(key);
    await relative.ledger.refresh();
    hold.release();
    await expect(copying).rejects.toThrow('deleted in the destination');
  });
});

describe('a key of a related cluster', () => {
  test('is copied with its id, attributes and users', async () => {
    const key = await newPair(from, SPECS.ec, ['bob']);
    const change = { set: { name: 'derive', value: true } } as const;
    await from.cluster.keys.change(from.session, getReference(key), { change }, newCall());
    const there = await replicateKey(from, to, getReference(key), newCall());
    const here = await from.cluster.keys.describe(from.session, getReference(key));
    expect(there.described).toEqual(here.described);
    expect(there.described.attributes['derive']).toBe(true);
    expect(await sign(to, getReference(key))).toHaveLength(64);
    expect(await sign(await end(relative, 'bob'), getReference(key))).toHaveLength(64);
    // repeating the copy is not an error
    expect((await replicateKey(from, to, getReference(key), newCall())).id).toBe(key.id);
    expect(await relative.check(false)).toMatchObject({ clean: true, lost: 0, underReplicated: 0 });
  });

  test('has a reference that this cluster never allocates', async () => {
    const [one, other] = [await newPair(from), await newPair(to)];
    expect(getReference(one).slice(0, 8)).toBe('0x000000');
    expect(getReference(other).slice(0, 8)).not.toBe('0x000000');
  });

  test('is refused if it was changed since the last copy', async () => {
    const key = await newPair(from);
    await replicateKey(from, to, getReference(key), newCall());
    await to.cluster.keys.change(
      to.session,
      getReference(key),
      { change: { label: 'changed' } },
      newCall(),
    );
    await expect(replicateKey(from, to, getReference(key), newCall())).rejects.toMatchObject({
      message: 'Key replicate failed on 2 of 2 connections',
    });
  });

  test('is refused if it was deleted in the destination', async () => {
    const key = await newPair(from);
    await replicateKey(from, to, getReference(key), newCall());
    // while a member is down, the key's tombstone stays in the ledger
    await relative.setIntent(relative.members[0]?.id ?? '', 'stop');
    await to.cluster.keys.delete(to.session, getReference(key), newCall());
    await expect(replicateKey(from, to, getReference(key), newCall())).rejects.toMatchObject({
      code: expect.stringMatching(/^(KeyspanRefused|VaultNotDurable)$/),
    });
    await relative.setIntent(relative.members[0]?.id ?? '', 'run');
    await fixture.serving(relative, 2);
    await expect.poll(() => to.session.size).toBe(2);
  });

  test('can be copied only by its owner, if its users exist', async () => {
    const shared = await newPair(from, SPECS.ec, ['carol']);
    await expect(replicateKey(from, to, getReference(shared), newCall())).rejects.toMatchObject({
      message: 'Specified user does not exist',
    });
    const key = await newPair(from);
    const bob = { cluster: from.cluster, session: (await end(fixture.own, 'bob')).session };
    await expect(replicateKey(bob, to, getReference(key), newCall())).rejects.toMatchObject({
      code: 'HsmKeyNotFound',
    });
  });

  test('is returned even if the login in the destination ends meanwhile', async () => {
    const key = await newPair(from);
    const leaving = await end(relative);
    const hold = holdAnswer(relative.members, 'insert');
    const copying = replicateKey(from, leaving, getReference(key), newCall());
    await hold.reached;
    relative.logout(leaving.session);
    hold.release();
    expect(await copying).toEqual(key);
  });

  test('is refused if its owner is deleted in the destination meanwhile', async () => {
    const password = await fixture.secrets.getPassword(fixture.own.id, USERS.admin);
    const logInAdmin = (cluster: RunningCluster) => cluster.login(USERS.admin, password);
    const [here, there] = [await logInAdmin(fixture.own), await logInAdmin(relative)];
    for (const admin of [here, there]) await createUser(admin, user('dave'));
    const [source, destination] = [await end(fixture.own, 'dave'), await end(relative, 'dave')];
    const reference = getReference(await newPair(source));
    const hold = holdAnswer(relative.members, 'key-acceptable');
    const copying = refusedWith(replicateKey(source, destination, reference, newCall()));
    await hold.reached;
    await deleteUser(there, { username: 'dave', role: 'crypto-user' });
    hold.release();
    expect(await copying).toBe('HsmNotLoggedIn');
    await createUser(there, user('dave'));
    const { session } = await end(relative, 'dave');
    expect(await refusedWith(relative.keys.describe(session, reference))).toBe('HsmKeyNotFound');
  });

  test('cannot be copied from an unrelated cluster', async () => {
    const key = await newPair(from);
    const { record } = relative;
    const stranger = {
      ...to,
      cluster: { keys: relative.keys, record: { ...record, family: null } },
    };
    const other = stranger as unknown as ClusterLogin;
    await expect(replicateKey(from, other, getReference(key), newCall())).rejects.toMatchObject({
      message: 'The clusters do not share a backup history',
    });
    expect(relative.keys).toBeInstanceOf(UserKeys);
  });
});
