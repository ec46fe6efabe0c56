// An override's special cases. override-fields.test.ts has its rule for each field.
import { describe, expect, test } from 'vitest';
import { SeededHome } from '../../support/aws/seeded-home.js';
import { ACCOUNT, inRegion, OTHER_ACCOUNT, ROOT } from '../../support/kms/kms-fixture.js';
import { iamPrincipal } from '../../support/aws/principals-fixture.js';

const KeyId = '00000000-0000-4000-8000-000000000001';
const OTHER_ID = '00000000-0000-4000-8000-000000000002';

const withKey = (fields: object = {}) => ({ keys: [{ id: KeyId, ...fields }] });
const describeKey = async ({ kms }: SeededHome, id = KeyId, caller = ROOT) =>
  (await kms.call('DescribeKey', { KeyId: id }, caller)).KeyMetadata;

test('sets the values of a key from the API', async () => {
  await using home = await SeededHome.open();
  await home.kms.createKey({ Tags: [{ TagKey: '_custom_id_', TagValue: KeyId }] });
  expect(await home.apply(withKey({ enabled: false }), 'override')).not.toContain('Warning');
  expect(await describeKey(home)).toMatchObject({ KeyState: 'Disabled' });
});

test.each([true, false])('names enabled: %s for a key pending deletion', async (enabled) => {
  await using home = await SeededHome.open(withKey({ enabled }));
  await home.kms.call('ScheduleKeyDeletion', { KeyId });
  expect(await home.apply(withKey({ enabled }), 'override')).toMatch(/pending deletion.*: enabled/);
  expect(await describeKey(home)).toMatchObject({ KeyState: 'PendingDeletion' });
});

test("withdraws a seed's tag that a test has changed, and keeps the test's own", async () => {
  await using home = await SeededHome.open(withKey({ tags: { seeded: 'first' } }));
  const Tags = ['seeded', 'own'].map((TagKey) => ({ TagKey, TagValue: 'second' }));
  await home.kms.call('TagResource', { KeyId, Tags });
  await home.apply(withKey({ tags: {} }), 'override');
  expect((await home.kms.call('ListResourceTags', { KeyId })).Tags).toEqual(Tags.slice(1));
});

test('ends if the key has more namesakes of its grants than a commit has changes', async () => {
  const grantee = iamPrincipal('user/bob').arn;
  const names = Array.from({ length: 25 }, (_, at) => `grant-${at}`);
  await using home = await SeededHome.open(withKey());
  for (const Name of names) {
    const params = { KeyId, Name, GranteePrincipal: grantee, Operations: ['Decrypt'] };
    await home.kms.call('CreateGrant', params);
  }
  const grants = names.map((name) => ({ name, grantee, operations: ['Decrypt'] }));
  await home.apply(withKey({ grants }), 'override');
  expect((await home.kms.call('ListGrants', { KeyId })).Grants).toHaveLength(names.length);
});

describe('material', () => {
  const id = 'mrk-1234abcd12ab34cd56ef1234567890ab';
  const [earlier, material] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64'));
  const seed = { keys: [{ id, material, materials: [earlier], replicas: ['eu-west-1'] }] };

  test('is current again in each region, and the rotated one still decrypts', async () => {
    await using home = await SeededHome.open(seed);
    const listCurrent = () =>
      Array.fromAsync(
        [ROOT, inRegion(ROOT, 'eu-west-1')],
        async (caller) => (await describeKey(home, id, caller)).CurrentKeyMaterialId,
      );
    const seeded = await listCurrent();
    await home.kms.call('RotateKeyOnDemand', { KeyId: id });
    const Plaintext = Buffer.from('hello');
    const { CiphertextBlob } = await home.kms.call('Encrypt', { KeyId: id, Plaintext });
    await home.apply(seed, 'layer');
    await home.apply({ keys: [{ id }] }, 'override');
    expect(await listCurrent()).not.toContain(seeded[0]);

    expect(await home.apply(seed, 'override')).toContain(`changed key/${id}: material`);
    expect(await listCurrent()).toEqual(seeded);
    const decrypted = await home.kms.call('Decrypt', { CiphertextBlob });
    expect(Buffer.from(decrypted.Plaintext).toString()).toBe('hello');
    expect(await home.apply(seed)).toBe('');
  });

  test('cannot be another than the last seed gave', async () => {
    await using home = await SeededHome.open(seed);
    const other = { keys: [{ id, material: earlier }] };
    await expect(home.apply(other, 'override')).rejects.toThrow('material cannot follow');
  });
});

describe('an alias', () => {
  const FIRST = { id: KeyId, aliases: ['orders'] };
  const TAKING = { keys: [{ id: OTHER_ID, aliases: ['orders'] }] };
  const findTarget = async (home: SeededHome) => (await describeKey(home, 'alias/orders')).KeyId;

  test.each([
    ['an id', FIRST],
    ['the alias', { aliases: ['orders'] }],
  ])('that a test has moved returns to the key with %s', async (_name, key) => {
    await using home = await SeededHome.open({ keys: [key, { id: OTHER_ID }] });
    const seeded = await findTarget(home);
    await home.kms.call('UpdateAlias', { AliasName: 'alias/orders', TargetKeyId: OTHER_ID });
    expect(await home.apply({ keys: [key] }, 'override')).not.toContain('Warning');
    expect(await findTarget(home)).toBe(seeded);
  });

  test("is taken from another seed's key with a warning, and that seed still applies", async () => {
    await using home = await SeededHome.open({ keys: [FIRST] });
    await expect(home.apply(TAKING, 'layer')).rejects.toThrow('aliases cannot follow');
    expect(await home.apply(TAKING, 'override')).toContain(
      `a policy may test on key/${KeyId}: aliases.alias/orders`,
    );
    await home.apply({ keys: [FIRST] }, 'layer');
    await home.apply({ keys: [FIRST] });
    expect(await findTarget(home)).toBe(OTHER_ID);
  });

  test("is not lost when the home's own seed lists both keys", async () => {
    const own = { keys: [FIRST, { id: OTHER_ID }] };
    await using home = await SeededHome.open(own);
    await home.apply(TAKING, 'override');
    await home.apply(own);
    expect(await findTarget(home)).toBe(KeyId);
  });
});

describe("a root's access keys", () => {
  const withRootKey = (account: string, id: string) => ({
    accounts: { [account]: { accessKeys: [{ id, secret: 'guessable' }] } },
  });

  test("stay in the installation's account, until the home's own seed comes again", async () => {
    const own = withRootKey(ACCOUNT, 'AKIDOWN');
    await using home = await SeededHome.open(own);
    const listIds = () => home.iam.keys.listIds(ROOT.principal.arn).toSorted();
    expect(await home.apply(withRootKey(ACCOUNT, 'AKIDFIRST'), 'override')).toContain(
      'keeps the access keys that running programs may use: accessKeys.AKIDOWN',
    );
    await home.apply(withRootKey(ACCOUNT, 'AKIDSECOND'), 'override');
    expect(listIds()).toEqual(['AKIDFIRST', 'AKIDOWN', 'AKIDSECOND', 'test']);
    await home.apply(own);
    expect(listIds()).toEqual(['AKIDOWN', 'test']);
  });

  test('are withdrawn in another account', async () => {
    await using home = await SeededHome.open(withRootKey(OTHER_ACCOUNT, 'AKIDOWN'));
    await home.apply(withRootKey(OTHER_ACCOUNT, 'AKIDFIRST'), 'override');
    expect(home.iam.keys.listIds(`arn:aws:iam::${OTHER_ACCOUNT}:root`)).toEqual(['AKIDFIRST']);
  });
});
