import { expect, test } from 'vitest';
import { rewritePolicy } from '../../../../src/aws/kms/formats/policy-text.js';
import type { KmsKeyId } from '../../../../src/core/ids.js';
import {
  ACCOUNT,
  allow,
  KmsFixture,
  makePolicy,
  newCall,
  REGION,
} from '../../../support/kms/kms-fixture.js';

const KeyId = '1234abcd-12ab-34cd-56ef-1234567890ab' as KmsKeyId;
const ROOT = allow(`arn:aws:iam::${ACCOUNT}:root`);
const toPolicy = (Sid: string): string => makePolicy({ ...ROOT, Sid });

/** `a` is the policy `A` in another layout, and `-` is none. */
function readPolicy(name: string): string | undefined {
  if (name === '-') return undefined;
  if (name !== 'a') return toPolicy(name);
  const fields = Object.entries(JSON.parse(toPolicy('A')) as object);
  return JSON.stringify(Object.fromEntries(fields.toReversed()), null, 2);
}

function applySeed(at: KmsFixture, Policy: string | undefined): Promise<string> {
  const key = { id: KeyId, account: ACCOUNT, region: REGION, isEnabled: true };
  const params = Policy === undefined ? {} : { Policy };
  return at.kms.seeder.seedKey(
    { ...key, materials: [], aliases: [], grants: [], params },
    newCall(),
  );
}

// each step applies a seed with that policy, except K, which is put through KMS
test.each([
  ['A B', 'B', 'updated'],
  ['A B A', 'A', 'updated'],
  ['- A', 'A', 'updated'],
  ['A K A', 'K', 'present'],
  ['A K a', 'K', 'present'],
  ['A K -', 'K', 'present'],
  ['A K - A', 'A', 'updated'],
  ['A K B', 'B', 'updated'],
  ['A B K B', 'K', 'present'],
])('after the steps %s, the key has the policy %s', async (steps, expected, outcome) => {
  await using at = await KmsFixture.open();
  let last: string | undefined;
  for (const name of steps.split(' ')) {
    if (name === 'K') await at.call('PutKeyPolicy', { KeyId, Policy: toPolicy(name) });
    else last = await applySeed(at, readPolicy(name));
  }
  const { Policy } = await at.call('GetKeyPolicy', { KeyId });
  expect([Policy, last]).toEqual([rewritePolicy(toPolicy(expected)), outcome]);
});

test('a seed replaces a policy that locks out the root, and the change is audited', async () => {
  await using at = await KmsFixture.open();
  await applySeed(at, makePolicy({ ...ROOT, Effect: 'Deny' }));
  await applySeed(at, toPolicy('A'));
  expect((await at.call('GetKeyPolicy', { KeyId })).Policy).toBe(rewritePolicy(toPolicy('A')));
  expect(await at.auditLines()).toMatchObject([
    { eventName: 'CreateKey' },
    { eventName: 'PutKeyPolicy', resources: [{ ARN: expect.stringContaining(KeyId) }] },
    { eventName: 'GetKeyPolicy' },
  ]);
});
