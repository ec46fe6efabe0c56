// seed-fields.test.ts has a layer's rule for each field.
import { expect, test } from 'vitest';
import { policy } from '../../support/aws/principals-fixture.js';
import { SeededHome } from '../../support/aws/seeded-home.js';
import { ACCOUNT, allow, makePolicy, OTHER_ACCOUNT } from '../../support/kms/kms-fixture.js';

const KeyId = '00000000-0000-4000-8000-000000000001';
const toKeyPolicy = (Sid: string): string =>
  makePolicy({ ...allow(`arn:aws:iam::${ACCOUNT}:root`), Sid });
const ORDERS = { aliases: ['orders', 'legacy'], policy: toKeyPolicy('Outer') };
const inAccount = (fields: object) => ({ accounts: { [ACCOUNT]: fields } });

test.each([
  ['its first alias', ORDERS, { aliases: ['orders'] }],
  ['another alias', ORDERS, { aliases: ['legacy'] }],
  ['an alias, although it has an id', { ...ORDERS, id: KeyId }, { aliases: ['orders'] }],
  [
    'an alias, although it has replicas',
    { ...ORDERS, replicas: ['eu-west-1'] },
    { aliases: ['orders'] },
  ],
  ['its id', { ...ORDERS, id: KeyId }, { id: KeyId }],
  ['its id, in another region', { ...ORDERS, id: KeyId, region: 'eu-west-1' }, { id: KeyId }],
])('a layer can name a key by %s', async (_how, outer, name) => {
  await using home = await SeededHome.open({ keys: [outer] });
  const revision = await home.revision();
  expect(await home.apply({ keys: [name] }, 'layer')).toBe('');
  expect(await home.revision()).toBe(revision);

  const changed = { policy: toKeyPolicy('Inner') };
  expect(await home.apply({ keys: [{ ...name, ...changed }] }, 'layer')).toContain(
    'this seed replaces the key policy of alias/',
  );
  await using expected = await SeededHome.open({ keys: [{ ...outer, ...changed }] });
  expect(await home.describe()).toEqual(await expected.describe());
});

test('a layer need not repeat the kind of a key, or the place of a bucket', async () => {
  const bucket = { name: 'letters', account: OTHER_ACCOUNT, region: 'eu-west-1' };
  await using home = await SeededHome.open({ buckets: [bucket] });
  const pair = { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY', Origin: 'EXTERNAL' } as const;
  await home.kms.createKey({ ...pair, Tags: [{ TagKey: '_custom_id_', TagValue: KeyId }] });
  await home.kms.call('CreateAlias', { AliasName: 'alias/release', TargetKeyId: KeyId });
  const layer = { keys: [{ aliases: ['release'] }], buckets: [{ name: 'letters' }] };
  expect(await home.apply(layer, 'layer')).toBe('');
  const other = { keys: [{ aliases: ['release'], keySpec: 'SYMMETRIC_DEFAULT' }] };
  await expect(home.apply(other, 'layer')).rejects.toThrow('keys[0]');
});

test("the home's own seed withdraws an alias that a layer has added", async () => {
  await using home = await SeededHome.open({ keys: [ORDERS] });
  const before = await home.describe();
  await home.apply({ keys: [{ aliases: ['added', 'legacy'] }] }, 'layer');
  const { KeyMetadata } = await home.kms.call('DescribeKey', { KeyId: 'alias/orders' });
  const { Aliases } = await home.kms.call('ListAliases', { KeyId: KeyMetadata.KeyId });
  expect(Aliases).toHaveLength(3);
  await home.apply({ keys: [ORDERS] });
  expect(await home.describe()).toEqual(before);
});

test('two entries for one key are refused', async () => {
  await using home = await SeededHome.open({ keys: [ORDERS] });
  const layer = { keys: [{ aliases: ['orders'] }, { aliases: ['legacy'] }] };
  await expect(home.apply(layer, 'layer')).rejects.toThrow('the same key as keys[0]');
});

test('a layer that moves an alias to a new key is told to give ids, and then works', async () => {
  await using home = await SeededHome.open({ keys: [{ ...ORDERS, id: KeyId }] });
  const [old, next] = [{ aliases: ['legacy'] }, { aliases: ['next', 'orders'] }];
  await expect(home.apply({ keys: [old, next] }, 'layer')).rejects.toThrow('give each an `id`');
  const nextId = KeyId.replace(/1$/, '2');
  const keys = [
    { ...old, id: KeyId },
    { ...next, id: nextId },
  ];
  await home.apply({ keys }, 'layer');
  const { KeyMetadata } = await home.kms.call('DescribeKey', { KeyId: 'alias/orders' });
  expect(KeyMetadata.KeyId).toBe(nextId);
});

test('a layer says when a user leaves a group that has policies', async () => {
  const groups = [{ name: 'limited', policies: { own: policy('kms:Sign') } }];
  await using home = await SeededHome.open(
    inAccount({ groups, users: [{ name: 'alice', groups: ['limited'] }] }),
  );
  expect(
    await home.apply(inAccount({ users: [{ name: 'alice', groups: [] }] }), 'layer'),
  ).toContain('replaces the policies from the group limited of user/alice');
});

test('a first policy, or the same one in another layout, replaces none', async () => {
  const own = policy('kms:Sign');
  await using home = await SeededHome.open({
    ...inAccount({ roles: [{ name: 'app', policies: { own } }] }),
    keys: [{ aliases: ['orders'] }],
  });
  const policies = { own: JSON.stringify(JSON.parse(own), undefined, 2), more: own };
  const layer = { ...inAccount({ roles: [{ name: 'app', policies }] }), keys: [ORDERS] };
  expect(await home.apply(layer, 'layer')).not.toContain('replaces');
});

test("an outer command's seed is applied once, so that it does not undo the layers", async () => {
  await using home = await SeededHome.open();
  const outer = { keys: [{ aliases: ['orders'] }] };
  await home.apply(outer, 'outer');
  expect((await home.kms.call('ListKeys', {})).Keys).toHaveLength(1);
  await home.apply({ keys: [ORDERS] }, 'layer');
  const revision = await home.revision();
  await home.apply(outer, 'outer');
  expect(await home.revision()).toBe(revision);
});

const SECRET = { tags: { class: 'secret' } };

test.each([
  ['a key', 'tags.class', { keys: [{ aliases: ['orders'], tags: { x: 'y' } }] }],
  ['a key', 'tags.class', { keys: [{ aliases: ['orders'], tags: { class: 'open' } }] }],
  ['a key', 'aliases.alias/legacy', { keys: [{ id: KeyId, aliases: ['orders'] }] }],
  ['a bucket', 'tags.class', { buckets: [{ name: 'letters', tags: {} }] }],
  ['a role', 'tags.class', inAccount({ roles: [{ name: 'app', tags: {} }] })],
])('a layer warns if it takes from %s its %s', async (_entry, name, layer) => {
  const outer = {
    ...inAccount({ roles: [{ name: 'app', ...SECRET }] }),
    keys: [{ ...ORDERS, id: KeyId, ...SECRET }],
    buckets: [{ name: 'letters', ...SECRET }],
  };
  await using home = await SeededHome.open(outer);
  expect(await home.apply(layer, 'layer')).toMatch(new RegExp(`a policy may test on .*: ${name}$`));
  expect(await home.apply(outer)).not.toContain('a policy may test');
  const adding = { keys: [{ aliases: ['orders', 'more'], tags: { ...SECRET.tags, x: 'y' } }] };
  expect(await home.apply(adding, 'layer')).not.toContain('Warning');
});
