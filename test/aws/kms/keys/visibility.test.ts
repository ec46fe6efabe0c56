import { expect, test } from 'vitest';
import type { KmsKeyId } from '../../../../src/core/ids.js';
import { KmsFixture, newCall, ROOT } from '../../../support/kms/kms-fixture.js';

const open = (settings: object) => KmsFixture.open(undefined, undefined, settings);

test('a new key is not found until its delay has passed', async () => {
  await using at = await open({ newKeyDelayMs: 60_000 });
  const { KeyId } = await at.createKey();
  const alias = { AliasName: 'alias/a', TargetKeyId: KeyId };
  expect(await at.refused('ListResourceTags', { KeyId })).toMatch(/^NotFoundException/);
  expect(await at.refused('CreateAlias', alias)).toMatch(/^NotFoundException/);
  at.time.ahead += 60_000;
  await at.call('CreateAlias', alias);
  await at.call('DescribeKey', { KeyId });
});

test('a list omits a new alias until its delay has passed', async () => {
  await using at = await open({ consistencyDelayMs: 60_000 });
  const { KeyId } = await at.createKey();
  await at.call('CreateAlias', { AliasName: 'alias/fresh', TargetKeyId: KeyId });
  const isListed = async (params: object) =>
    JSON.stringify(await at.call('ListAliases', params)).includes('alias/fresh');
  expect([await isListed({}), await isListed({ KeyId })]).toEqual([false, false]);
  at.time.ahead += 60_000;
  expect([await isListed({}), await isListed({ KeyId })]).toEqual([true, true]);
});

test('seeded and AWS managed keys and their aliases are never delayed', async () => {
  await using at = await open({ newKeyDelayMs: 60_000, consistencyDelayMs: 60_000 });
  const id = '1234abcd-12ab-34cd-56ef-1234567890ab' as KmsKeyId;
  const place = { id, account: ROOT.principal.account, region: ROOT.region };
  const content = { materials: [], isEnabled: true, aliases: ['alias/a'], grants: [], params: {} };
  await at.kms.seeder.seedKey({ ...place, ...content }, newCall());
  for (const KeyId of ['alias/a', 'alias/aws/s3', 'alias/aws/s3'])
    await at.call('DescribeKey', { KeyId });
  expect((await at.call('ListAliases', { KeyId: id })).Aliases).toHaveLength(1);
});
