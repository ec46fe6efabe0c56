import { describe, expect, test } from 'vitest';
import { KmsFixture, OTHER_ROOT, undisclosed } from '../../../support/kms/kms-fixture.js';

const toTags = (pairs: Readonly<Record<string, string>>): object[] =>
  Object.entries(pairs).map(([TagKey, TagValue]) => ({ TagKey, TagValue }));
const many = (count: number, prefix = 't'): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [`${prefix}${n}`, String(n)]));

async function listed(at: KmsFixture, KeyId: string): Promise<Record<string, string>> {
  const { Tags, Truncated } = await at.call('ListResourceTags', { KeyId });
  expect(Truncated).toBe(false);
  return Object.fromEntries(Tags.map((tag) => [tag.TagKey, tag.TagValue]));
}

describe('TagResource and UntagResource', () => {
  test('add, replace and remove tags', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey({ Tags: toTags({ team: 'post', cost: '1' }) });
    await at.call('TagResource', { KeyId: Arn, Tags: toTags({ cost: '2', Team: 'x', empty: '' }) });
    expect(await listed(at, KeyId)).toEqual({ Team: 'x', cost: '2', empty: '', team: 'post' });
    await at.call('UntagResource', { KeyId, TagKeys: ['team', 'absent', 'team'] });
    expect(await listed(at, KeyId)).toEqual({ Team: 'x', cost: '2', empty: '' });
    await at.call('UntagResource', { KeyId, TagKeys: [] });
    await at.call('TagResource', { KeyId, Tags: [] });
    expect(await listed(at, KeyId)).toEqual({ Team: 'x', cost: '2', empty: '' });
  });

  test.each<[string, object, string]>([
    ['too many tags', many(51), 'TagException: Too many tags'],
    ['too many tags, counting the existing ones', many(49, 'u'), 'TagException: Too many tags'],
    ['a reserved tag', { 'aws:x': '1' }, 'TagException: Tags beginning with aws: are reserved'],
    ['a reserved tag', { 'AWS:x': '1' }, 'TagException: Tags beginning with aws: are reserved'],
  ])('%s: refused', async (_, pairs, refusal) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ Tags: toTags({ a: '1', b: '2' }) });
    const Tags = toTags(pairs as Record<string, string>);
    expect(await at.refused('TagResource', { KeyId, Tags })).toBe(refusal);
    expect(await listed(at, KeyId)).toEqual({ a: '1', b: '2' });
  });

  test('allow fifty tags, and replacing one of them', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ Tags: toTags(many(50)) });
    await at.call('TagResource', { KeyId, Tags: toTags({ t7: 'new' }) });
    expect((await listed(at, KeyId))['t7']).toBe('new');
  });

  test('refuse duplicate keys', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const Tags = [...toTags({ a: '1' }), ...toTags({ a: '2' })];
    expect(await at.refused('TagResource', { KeyId, Tags })).toBe(
      'TagException: Duplicate tag keys',
    );
    expect(await at.refused('UntagResource', { KeyId, TagKeys: ['aws:x'] })).toBe(
      'TagException: Tags beginning with aws: are reserved',
    );
  });

  test('work on a disabled key, accept no alias, and stay within the account', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    await at.call('DisableKey', { KeyId });
    await at.call('TagResource', { KeyId, Tags: toTags({ a: '1' }) });
    await at.call('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
    const byAlias = { KeyId: 'alias/a', TagKeys: ['a'] };
    expect(await at.refused('UntagResource', byAlias)).toMatch(/^InvalidArnException/);
    for (const [action, more] of [
      ['TagResource', { Tags: [] }],
      ['UntagResource', { TagKeys: [] }],
      ['ListResourceTags', {}],
    ] as const) {
      expect(await at.refused(action, { KeyId: Arn, ...more }, OTHER_ROOT)).toBe(
        undisclosed(OTHER_ROOT, `kms:${action}`),
      );
    }
  });
});

test('ListResourceTags returns pages by key, with stable markers', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey({
    Tags: toTags({ d: '4', a: '1', c: '3', b: '2', é: '5' }),
  });
  const keys = async (Marker?: string): Promise<[string[], string]> => {
    const page = await at.call('ListResourceTags', { KeyId, Limit: 2, Marker });
    expect(page.Truncated).toBe(page.NextMarker !== undefined);
    return [page.Tags.map((tag) => tag.TagKey), page.NextMarker];
  };
  const [first, marker] = await keys();
  expect(first).toEqual(['a', 'b']);
  await at.call('UntagResource', { KeyId, TagKeys: ['b'] });
  await at.call('TagResource', { KeyId, Tags: toTags({ bb: '0' }) });
  const [second, next] = await keys(marker);
  expect(second).toEqual(['bb', 'c']);
  const [third, last] = await keys(next);
  expect([third, last]).toEqual([['d', 'é'], undefined]);
  const wrong = { KeyId, Marker: 'no marker of ours' };
  expect(await at.refused('ListResourceTags', wrong)).toMatch(/^InvalidMarkerException/);
});

test.each(['R&D', 'a,b', 'a\n', '*', '🔑'])('no action accepts %j in a tag', async (text) => {
  await using at = await KmsFixture.open();
  const valid = [{ TagKey: 'Größe 鍵 7', TagValue: '_.:/=+-@' }];
  const { KeyId } = await at.createKey({ MultiRegion: true, Tags: valid });
  for (const action of ['CreateKey', 'TagResource', 'ReplicateKey']) {
    for (const tag of [
      { TagKey: text, TagValue: '' },
      { TagKey: 'a', TagValue: text },
    ]) {
      const request = { KeyId, ReplicaRegion: 'ca-central-1', Tags: [tag] };
      expect(await at.refused(action, request)).toBe('TagException: Invalid tag');
    }
  }
});
