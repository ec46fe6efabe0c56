import { describe, expect, test } from 'vitest';
import { allow, KmsFixture, makePolicy, newCall, ROOT } from '../../../support/kms/kms-fixture.js';

describe.each([
  ['PutKeyPolicy', 'Policy', (Sid: string) => makePolicy({ ...allow(ROOT.principal.arn), Sid })],
  ['UpdateKeyDescription', 'Description', (text: string) => text],
] as const)('%s that names the text which it replaces', (action, field, write) => {
  test.each([1, 2])('succeeds for one of several editors, on %i daemons', async (daemons) => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const { KeyId } = await at.createKey({ [field]: write('first') });
    await expect.poll(() => at.call('DescribeKey', { KeyId }, ROOT, another)).toBeDefined();
    const save = (text: string, replaces: string, kms = at.kms) => {
      const call = { ...newCall(), replaces: write(replaces) };
      return kms.perform(action, { KeyId, [field]: write(text) }, 'json', ROOT, call, 'test');
    };
    const editors = ['a', 'b', 'c', 'd'];
    const outcomes = await Promise.all(
      editors.map((text, index) =>
        save(text, 'first', [at.kms, another][index % daemons]).then(
          () => 'saved',
          ({ code }: { code: string }) => code,
        ),
      ),
    );
    expect(outcomes.toSorted()).toEqual([...Array(3).fill('ConflictException'), 'saved']);
    await expect(save('next', editors[outcomes.indexOf('saved')]!)).resolves.toEqual({});
  });

  test('is not stopped by a change to something else', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ [field]: write('first') });
    const call = { ...newCall(), replaces: write('first') };
    const [, saved] = await Promise.all([
      at.call('TagResource', { KeyId, Tags: [{ TagKey: 'a', TagValue: 'b' }] }),
      at.kms.perform(action, { KeyId, [field]: write('next') }, 'json', ROOT, call, 'test'),
    ]);
    expect(saved).toEqual({});
  });
});

test('DeleteAlias that names a key spares an alias that has moved to another one', async () => {
  await using at = await KmsFixture.open();
  const [shown, other] = [await at.createKey(), await at.createKey()];
  const AliasName = 'alias/app';
  await at.call('CreateAlias', { AliasName, TargetKeyId: other.KeyId });
  const remove = (replaces: string) =>
    at.kms.perform('DeleteAlias', { AliasName }, 'json', ROOT, { ...newCall(), replaces }, 'test');
  await expect(remove(shown.KeyId)).rejects.toMatchObject({ code: 'ConflictException' });
  await expect(remove(other.KeyId)).resolves.toEqual({});
});
