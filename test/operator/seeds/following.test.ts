import { createHash } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { newTestAccountKeyId } from '../../../src/core/ids.js';
import { defaultPolicy } from '../../../src/aws/kms/actions/policies.js';
import { decodeCborItem } from '../../../src/core/cbor/decode.js';
import { digestPolicy } from '../../../src/protocol/seed-rule.js';
import { encodeValue } from '../../../src/store/value.js';
import { iamPrincipal } from '../../support/aws/principals-fixture.js';
import { editSeed, SeededHome } from '../../support/aws/seeded-home.js';
import { ACCOUNT, allow, makePolicy } from '../../support/kms/kms-fixture.js';
import { refused } from '../../support/refusal.js';

const KeyId = '00000000-0000-4000-8000-000000000001';
const OTHER_ID = '00000000-0000-4000-8000-000000000002';
const BOB = iamPrincipal('user/bob');
const GRANT = { grantee: BOB.arn, operations: ['Decrypt'] };
const ACCESS_KEY = { id: 'AKIDALICE', secret: 'guessable' };

const withKey = (fields: object = {}) => ({ keys: [{ id: KeyId, ...fields }] });
const inAccount = (fields: object) => ({ accounts: { [ACCOUNT]: fields } });
const withAlice = (...accessKeys: object[]) =>
  inAccount({ users: [{ name: 'alice', accessKeys }] });

const describeKey = async ({ kms }: SeededHome, id = KeyId) =>
  (await kms.call('DescribeKey', { KeyId: id })).KeyMetadata;
const listGrants = async ({ kms }: SeededHome) => (await kms.call('ListGrants', { KeyId })).Grants;

describe('an alias', () => {
  const withAliases = (first: string[], second: string[]) => ({
    keys: [
      { id: KeyId, aliases: first },
      { id: OTHER_ID, aliases: second },
    ],
  });

  test('moves to a new key, is swapped, and moves back', async () => {
    await using home = await SeededHome.open(withKey({ aliases: ['a', 'b'] }));
    const findTargets = () =>
      Promise.all(
        ['alias/a', 'alias/b'].map(async (name) => (await describeKey(home, name)).KeyId),
      );
    await home.apply(withAliases(['a'], ['b']));
    expect(await findTargets()).toEqual([KeyId, OTHER_ID]);
    await home.apply(withAliases(['b'], ['a']));
    expect(await findTargets()).toEqual([OTHER_ID, KeyId]);
    await home.apply(withAliases(['a', 'b'], []));
    expect(await findTargets()).toEqual([KeyId, KeyId]);
    const actions = (await home.kms.auditLines()).map(({ eventName }) => eventName);
    expect(actions).not.toContain('DeleteAlias');
  });

  test('stays where the user has moved it', async () => {
    await using home = await SeededHome.open(withAliases(['a'], []));
    await home.kms.call('UpdateAlias', { AliasName: 'alias/a', TargetKeyId: OTHER_ID });
    for (const seed of [withAliases(['a'], []), withAliases([], [])]) await home.apply(seed);
    expect((await describeKey(home, 'alias/a')).KeyId).toBe(OTHER_ID);
  });

  test('is not taken from a key that the seed does not list', async () => {
    await using home = await SeededHome.open(withAliases([], ['a']));
    await expect(home.apply(withKey({ aliases: ['a'] }))).rejects.toThrow(
      'another key. The field aliases',
    );
  });

  test.each([[['a2', 'a1']], [['a2']], [['a0', 'a1', 'a2']]])(
    'that no longer comes first in %j is refused with the id to write',
    async (aliases) => {
      await using home = await SeededHome.open({ keys: [{ aliases: ['a1', 'a2'] }] });
      const before = await describeKey(home, 'alias/a1');
      const refusal = await home.apply({ keys: [{ aliases }] }).catch(String);
      expect(refusal).toContain('first alias determine');
      const id = /"id: ([^"]+)"/.exec(refusal)?.[1];
      await home.apply({ keys: [{ id, aliases }] });
      const { Aliases } = await home.kms.call('ListAliases', { KeyId: before.KeyId });
      expect(Aliases.map(({ AliasName }) => AliasName)).toEqual(
        aliases.map((name) => `alias/${name}`).sort(),
      );
      expect((await home.kms.call('ListKeys', {})).Keys).toHaveLength(1);
    },
  );
});

test('an edit takes effect although the name has a dot', async () => {
  const toSeed = (value: string, operation: string) => {
    const tags = { 'app.kubernetes.io/name': value, [`${value}.example.com`]: '' };
    const grants = [{ grantee: iamPrincipal('user/jane.doe').arn, operations: [operation] }];
    return { ...withKey({ tags, grants }), buckets: [{ name: 'letters', tags }] };
  };
  await using edited = await SeededHome.open(toSeed('first', 'Decrypt'), toSeed('next', 'Encrypt'));
  await using fresh = await SeededHome.open(toSeed('next', 'Encrypt'));
  expect(await edited.describe()).toEqual(await fresh.describe());
});

test('a public policy from the API keeps working when the seed loses its own', async () => {
  const toPolicy = (folder: string): string =>
    makePolicy({ ...allow('*', 's3:GetObject'), Resource: `arn:aws:s3:::site/${folder}/*` });
  await using home = await SeededHome.open({ buckets: [{ name: 'site', policy: toPolicy('a') }] });
  await home.changeBucket('site', () => ({ policy: toPolicy('own') }));
  const before = await home.describe();
  expect(await home.apply({ buckets: [{ name: 'site' }] })).toBe('');
  expect(await home.describe()).toEqual(before);
});

describe('a key', () => {
  test('that is pending deletion follows only once that is cancelled', async () => {
    await using home = await SeededHome.open(withKey({ enabled: false }));
    await home.kms.call('ScheduleKeyDeletion', { KeyId });
    expect(await home.apply(withKey({ description: 'new' }))).toContain('is pending deletion');
    expect(await describeKey(home)).toMatchObject({ KeyState: 'PendingDeletion', Description: '' });
    await home.kms.call('CancelKeyDeletion', { KeyId });
    await home.apply(withKey({ description: 'new' }));
    expect(await describeKey(home)).toMatchObject({ KeyState: 'Enabled', Description: 'new' });
  });

  test('cannot go back to an earlier material', async () => {
    const [older, newer] = ['ab', 'cd'].map((byte) => byte.repeat(32));
    await using home = await SeededHome.open(withKey({ materials: [older], material: newer }));
    await expect(home.apply(withKey({ material: older }))).rejects.toThrow('The field material');
  });

  test('keeps a revoked grant revoked, and an equal one of the user', async () => {
    const seed = withKey({ grants: [GRANT] });
    await using home = await SeededHome.open(seed);
    const [seeded] = await listGrants(home);
    await home.kms.call('RevokeGrant', { KeyId, GrantId: seeded?.GrantId });
    await home.apply(seed);
    expect(await listGrants(home)).toEqual([]);
    const own = { KeyId, Name: 'own', GranteePrincipal: BOB.arn, Operations: ['Decrypt'] };
    const { GrantId } = await home.kms.call('CreateGrant', own);
    await home.apply(withKey({ grants: [{ ...GRANT, name: 'own' }] }));
    await home.apply(withKey());
    expect(await listGrants(home)).toMatchObject([{ GrantId }]);
  });

  test('is audited with the actions that would have made its changes', async () => {
    const first = { tags: { a: '' }, aliases: ['a'], grants: [GRANT], rotation: 90 };
    const grants = [{ ...GRANT, encryptionContextEquals: { to: 'carol' } }];
    const second = { description: 'new', enabled: false, tags: { b: '' }, aliases: ['b'], grants };
    await using home = await SeededHome.open(withKey(first), withKey(second));
    const lines = await home.kms.auditLines();
    expect(lines.map(({ eventName }) => eventName).join(' ')).toBe(
      'CreateKey DeleteAlias RevokeGrant DisableKeyRotation UntagResource ' +
        'UpdateKeyDescription DisableKey TagResource CreateAlias CreateGrant',
    );
    expect(lines.at(-1)).toMatchObject({
      requestParameters: { constraints: { encryptionContextEquals: { to: 'carol' } } },
    });
  });

  test('from a seed of local-kms follows too', async () => {
    const toSeed = (Description: string, NextKeyRotation: string) => ({
      Keys: [{ Metadata: { KeyId, Description }, BackingKeys: ['ab'.repeat(32)], NextKeyRotation }],
      unrecorded: 'keep',
    });
    await using home = await SeededHome.open(toSeed('a', '2040-01-01'), toSeed('b', '2041-01-01'));
    expect((await describeKey(home)).Description).toBe('b');
    const { NextRotationDate } = await home.kms.call('GetKeyRotationStatus', { KeyId });
    expect(NextRotationDate).toBe(Date.UTC(2041, 0) / 1_000);
  });
});

describe('a default that is written out', () => {
  const SEED = { ...withKey(), buckets: [{ name: 'letters' }] };
  const Policy = makePolicy({ ...allow(iamPrincipal('root').arn), Sid: 'Own' });
  const encrypt = (home: SeededHome, fields: object) =>
    home.changeBucket('letters', ({ encryption }) => ({
      encryption: { ...encryption, ...fields },
    }));

  test.each<[string, unknown, (home: SeededHome) => Promise<unknown>]>([
    ['keys.0.enabled', true, ({ kms }) => kms.call('DisableKey', { KeyId })],
    [
      'keys.0.description',
      '',
      ({ kms }) => kms.call('UpdateKeyDescription', { KeyId, Description: 'own' }),
    ],
    [
      'keys.0.policy',
      defaultPolicy(ACCOUNT),
      ({ kms }) => kms.call('PutKeyPolicy', { KeyId, Policy }),
    ],
    ['buckets.0.bucketKey', false, (home) => encrypt(home, { bucketKey: true })],
    ['buckets.0.allowSseC', false, (home) => encrypt(home, { blocksCustomerKeys: false })],
    [
      'buckets.0.versioning',
      false,
      (home) => home.changeBucket('letters', () => ({ versioning: 'Enabled' })),
    ],
  ])('for %s takes effect once', async (path, value, changeByUser) => {
    const written = editSeed(SEED, path, value);
    await using home = await SeededHome.open(SEED);
    const before = await home.describe();
    for (const seed of [written, SEED]) expect(await home.apply(seed)).toBe('');
    await changeByUser(home);
    expect(await home.apply(written)).toContain('The seed has changed');
    expect(await home.describe()).toEqual(before);
    await changeByUser(home);
    for (const seed of [written, SEED]) expect(await home.apply(seed)).toBe('');
    expect(await home.describe()).not.toEqual(before);
  });
});

describe('an access key', () => {
  const named = { UserName: 'alice', AccessKeyId: ACCESS_KEY.id };

  test('with a short id is revoked through IAM, until the file gives it a new secret', async () => {
    await using home = await SeededHome.open(withAlice(ACCESS_KEY));
    await home.iam.call('UpdateAccessKey', { ...named, Status: 'Inactive' });
    await home.apply(withAlice(ACCESS_KEY));
    expect(home.iam.keys.stored(ACCESS_KEY.id)?.value.active).toBe(false);
    await home.iam.call('DeleteAccessKey', named);
    await home.apply(withAlice(ACCESS_KEY));
    expect(home.iam.keys.stored(ACCESS_KEY.id)).toBeUndefined();
    await home.apply(withAlice({ ...ACCESS_KEY, secret: 'new' }));
    expect(home.iam.keys.find(ACCESS_KEY.id)).toBeDefined();
  });

  test("is given again to a deleted user's namesake", async () => {
    await using home = await SeededHome.open(withAlice(ACCESS_KEY));
    await home.iam.call('DeleteAccessKey', named);
    await home.iam.call('DeleteUser', { UserName: 'alice' });
    await home.iam.call('CreateUser', { UserName: 'alice' });
    await home.iam.call('CreateAccessKey', { UserName: 'alice' });
    expect(await home.apply(withAlice(ACCESS_KEY))).not.toContain('Warning');
    expect(home.iam.directory.user(ACCOUNT, 'alice')?.accessKeys).toHaveLength(2);
  });

  test('moves to a user who comes earlier in the file', async () => {
    const users = [{ name: 'bob', accessKeys: [ACCESS_KEY] }, { name: 'alice' }];
    await using home = await SeededHome.open(withAlice(ACCESS_KEY), inAccount({ users }));
    expect(home.iam.keys.find(ACCESS_KEY.id)?.principal.arn).toBe(BOB.arn);
  });

  test("of a test's account, or of the installation, is not withdrawn", async () => {
    const id = newTestAccountKeyId();
    const seeds = [[{ id, secret: 's' }], []].map((accessKeys) => inAccount({ accessKeys }));
    await using home = await SeededHome.open(...seeds);
    expect(home.iam.keys.listIds(iamPrincipal('root').arn)).toEqual([id, 'test']);
  });

  test("is not withdrawn if it is the last one of the installation's root", async () => {
    await using home = await SeededHome.open(
      inAccount({ accessKeys: [{ id: 'test', secret: 's' }] }),
    );
    await expect(home.apply(inAccount({ accessKeys: [] }))).rejects.toThrow(
      refused('KeyspanConfig'),
    );
  });

  test('is remembered differently in each home, so that its secret cannot be guessed', async () => {
    await using first = await SeededHome.open(withAlice(ACCESS_KEY));
    await using second = await SeededHome.open(withAlice(ACCESS_KEY));
    const [a, b] = [first, second].map(({ iam }) => iam.directory.user(ACCOUNT, 'alice')?.seeded);
    expect(a).not.toEqual(b);
  });

  test("beyond AWS's two is accepted with a warning", async () => {
    await using home = await SeededHome.open();
    const three = ['AAA', 'BBB', 'CCC'].map((id) => ({ id, secret: 's' }));
    expect(await home.apply(withAlice(...three))).toContain('only 2 access keys, unlike alice');
  });
});

describe('a home without a record of an earlier seed', () => {
  const policy = makePolicy({ ...allow(BOB.arn, 's3:*'), Resource: 'arn:aws:s3:::letters' });
  const EARLIER = {
    ...inAccount({
      accessKeys: [{ id: 'AKIDROOT', secret: 's' }],
      users: [{ name: 'alice', accessKeys: [ACCESS_KEY] }],
    }),
    ...withKey({ grants: [GRANT], tags: { same: '' } }),
    buckets: [{ name: 'letters' }],
  };
  const EDITED = {
    ...inAccount({ accessKeys: [], users: [{ name: 'alice' }] }),
    ...withKey({ enabled: false, tags: { same: '' } }),
    buckets: [{ name: 'letters', policy }],
  };

  /** Rewrites the records in the versions that have no memory. */
  async function openOld(seed: object, keyFields: object = {}): Promise<SeededHome> {
    const home = await SeededHome.open(seed);
    const { store } = home.iam;
    const versions = { 'kms/key/': 6, 'iam/user/': 1, 's3/bucket/': 4 };
    for (const [prefix, version] of Object.entries(versions)) {
      for (const { key, value } of (await store.range(prefix)).entries) {
        const {
          v: _v,
          seeded: _seeded,
          ...fields
        } = decodeCborItem(value) as Record<string, unknown>;
        const old = encodeValue(version, { ...fields, ...(version === 6 && keyFields) });
        await store.commit({ compares: [], writes: [{ op: 'put', key, value: old }] });
      }
    }
    await store.commit({
      compares: [],
      writes: [{ op: 'delete', key: `iam/root-seed/${ACCOUNT}` }],
    });
    return home;
  }

  test('withdraws nothing, and names the differences until it is told to follow', async () => {
    await using home = await openOld(EARLIER);
    const before = await home.describe();
    const told = await home.apply(EDITED);
    for (const name of ['AKIDROOT', 'AKIDALICE', 'enabled', 'grants', 'in: policy']) {
      expect(told).toContain(name);
    }
    expect(await home.apply(EDITED)).toBe(told);
    expect(await home.describe()).toEqual(before);
    expect(told).toContain('"unrecorded: overwrite"');
    await home.apply({ ...EDITED, unrecorded: 'overwrite' });
    await using fresh = await SeededHome.open(EDITED);
    expect(await home.describe()).toEqual(await fresh.describe());
    expect(await home.apply(EDITED)).toBe('');
  });

  test('can accept the differences', async () => {
    await using home = await openOld(EARLIER);
    const before = await home.describe();
    await home.apply(EDITED);
    await home.apply({ ...EDITED, unrecorded: 'keep' });
    expect(await home.apply({ ...EDITED, unrecorded: 'overwrite' })).toBe('');
    expect(await home.describe()).toEqual(before);
  });

  test('makes a kept field follow after a seed that has the value of the home', async () => {
    await using home = await openOld(EARLIER);
    await home.apply({ ...EDITED, unrecorded: 'keep' });
    await home.apply(EARLIER);
    await home.apply(EDITED);
    await using fresh = await SeededHome.open(EDITED);
    expect(await home.describe()).toEqual(await fresh.describe());
  });

  test("takes an access key's edited secret", async () => {
    const edited = withAlice({ ...ACCESS_KEY, secret: 'new' });
    await using home = await openOld(withAlice(ACCESS_KEY));
    await home.apply(edited);
    await using fresh = await SeededHome.open(edited);
    expect(await home.describe()).toEqual(await fresh.describe());
  });

  test('is quiet if it matches the file, and follows the next edit', async () => {
    await using home = await openOld(EARLIER);
    expect(await home.apply(EARLIER)).toBe('');
    await home.apply(EDITED);
    await using fresh = await SeededHome.open(EDITED);
    expect(await home.describe()).toEqual(await fresh.describe());
  });

  test("knows a key's last policy from a record of version 6", async () => {
    const statement = { Action: 'kms:*', Effect: 'Allow', Principal: '*', Resource: '*' };
    const toText = (Sid: string): string => JSON.stringify({ Statement: [{ ...statement, Sid }] });
    const seedPolicy = createHash('sha256').update(toText('First')).digest('hex');
    await using home = await openOld(withKey({ policy: toText('Own') }), { seedPolicy });
    expect(await home.apply(withKey({ policy: toText('First') }))).toBe('');
    expect(await home.apply(withKey({ policy: toText('Second') }))).toMatch(/changed .*: policy$/);
  });

  test('does not withdraw a policy that left the file while the record had version 6', async () => {
    const Policy = makePolicy({ ...allow(iamPrincipal('root').arn), Sid: 'Earlier' });
    await using home = await openOld(withKey({ policy: Policy }), {
      seedPolicy: digestPolicy(Policy),
    });
    expect(await home.apply(withKey())).toContain('differs from the seed in: policy');
    expect((await home.kms.call('GetKeyPolicy', { KeyId })).Policy).toContain('Earlier');
  });
});
