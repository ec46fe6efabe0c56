// Requests about a multi-Region key that name the wrong region, or the one that it is in.
import { expect, test } from 'vitest';
import { inRegion, KmsFixture, REGION, ROOT } from '../../../support/kms/kms-fixture.js';

const OHIO = 'us-east-2';

test.each([REGION, 'us-gov-east-1', 'cn-north-1', 'us-esat-1'])(
  'a key cannot be replicated to %s',
  async (ReplicaRegion) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey({ MultiRegion: true });
    expect(await at.refused('ReplicateKey', { KeyId, ReplicaRegion })).toMatch(
      /^ValidationException/,
    );
  },
);

test('promoting the region of the primary key succeeds, and changes nothing', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey({ MultiRegion: true });
  await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
  const before = await at.call('DescribeKey', { KeyId });
  await at.call('UpdatePrimaryRegion', { KeyId, PrimaryRegion: REGION });
  expect(await at.call('DescribeKey', { KeyId })).toEqual(before);
});

test("the primary key's ARN is the incorrect key in a replica's region", async () => {
  await using at = await KmsFixture.open();
  const { KeyId, Arn } = await at.createKey({ MultiRegion: true });
  await at.call('ReplicateKey', { KeyId, ReplicaRegion: OHIO });
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(1) });
  const decrypt = (region: string): Promise<string> =>
    at.refused('Decrypt', { CiphertextBlob, KeyId: Arn }, inRegion(ROOT, region));
  expect(await decrypt(OHIO)).toMatch(/^IncorrectKeyException/);
  expect(await decrypt('eu-west-1')).toMatch(/^NotFoundException/);
});
