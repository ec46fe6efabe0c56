// Requests that need several permissions, callers whose name is reused, and what is reported.
import { describe, expect, test } from 'vitest';
import { allowing, DENIED, openAccessScene } from '../../../support/kms/access-scene.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  makeCaller,
  OTHER_ACCOUNT,
  OTHER_ROOT,
  REGION,
  undisclosed,
} from '../../../support/kms/kms-fixture.js';

const ANY_KEY = `arn:aws:kms:${REGION}:${ACCOUNT}:key/*`;
const ALIAS = `arn:aws:kms:${REGION}:${ACCOUNT}:alias/a`;
const STRANGER = makeCaller(`arn:aws:iam::${OTHER_ACCOUNT}:user/bob`);
const Tags = [{ TagKey: 'team', TagValue: 'blue' }];

/** The actions in the statements that a denial advises adding. */
async function listAdvised(request: Promise<unknown>): Promise<string[]> {
  const error = await request.catch((reason) => reason);
  expect(error).toMatchObject({ code: DENIED });
  return [...new Set(JSON.stringify(error.denial.fixes).match(/kms:[A-Z]\w+/g))].sort();
}

describe('a user who was deleted and created again', () => {
  test.each([
    ['key policy', false, 'done, recreated-principal'],
    ['key policy', true, DENIED],
    ['grant', false, 'done, recreated-principal'],
    ['grant', true, DENIED],
  ])('with an older %s and enforcement %s: %s', async (place, enforce, outcome) => {
    const { setIdentity, setKeyPolicy, grant, describeKey } = await openAccessScene({ enforce });
    setIdentity(ALICE, { userId: 'AIDAFIRST' });
    await (place === 'grant' ? grant() : setKeyPolicy(allow(ALICE.principal.arn)));
    expect(await describeKey()).toBe('done');
    setIdentity(ALICE, { userId: 'AIDASECOND' });
    expect(await describeKey()).toBe(outcome);
    await grant();
    expect(await describeKey()).toBe('done');
  });
});

test.each([
  ['CreateAlias', ['alias', 'new key']],
  ['UpdateAlias', ['alias', 'old key', 'new key']],
  ['DeleteAlias', ['alias', 'old key']],
] as const)('%s needs its permission on each of %j', async (action, places) => {
  const { at, KeyId, attempt, observed, setIdentity } = await openAccessScene();
  const arns = { alias: ALIAS, 'old key': KeyId, 'new key': (await at.createKey()).Arn };
  const needed = places.map((place) => arns[place]);
  const params = { AliasName: 'alias/a', TargetKeyId: arns['new key'] };
  if (action !== 'CreateAlias') await at.call('CreateAlias', { ...params, TargetKeyId: KeyId });

  for (const missing of needed) {
    const Resource = needed.filter((arn) => arn !== missing);
    setIdentity(ALICE, { policies: [allowing(`kms:${action}`, { Resource })] });
    expect(await attempt(action, params), missing).toBe(DENIED);
  }
  setIdentity(ALICE, { policies: [allowing(`kms:${action}`, { Resource: needed })] });
  expect(await attempt(action, params)).toBe('done');
  expect(new Set(observed.map(({ request }) => request.resource))).toEqual(new Set(needed));
});

test.each([
  ['kms:ListKeys', undefined, ['kms:CreateKey']],
  ['kms:ListKeys', Tags, ['kms:CreateKey', 'kms:TagResource']],
  ['kms:CreateKey', Tags, ['kms:TagResource']],
])('with only %s, CreateKey with the tags %j lacks %j', async (allowed, tags, missing) => {
  const { at, setIdentity } = await openAccessScene();
  setIdentity(ALICE, { policies: [allowing(allowed)] });
  const params = { Tags: tags, BypassPolicyLockoutSafetyCheck: true };
  expect(await listAdvised(at.createKey(params, ALICE))).toEqual(missing);
});

test.each([
  [['DescribeKey'], ['kms:ReEncryptFrom', 'kms:ReEncryptTo']],
  [['ReEncryptTo'], ['kms:ReEncryptFrom']],
  [['ReEncryptFrom'], ['kms:ReEncryptTo']],
])('with a grant for %j, ReEncrypt lacks %j', async (Operations, missing) => {
  const { at, KeyId, grant } = await openAccessScene();
  await grant({ Operations });
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(1) });
  const params = { CiphertextBlob, DestinationKeyId: KeyId };
  expect(await listAdvised(at.call('ReEncrypt', params, ALICE))).toEqual(missing);
});

test("a denial gives another account no key's ARN that it did not know", async () => {
  const { at, KeyId, setKeyPolicy } = await openAccessScene();
  const { CiphertextBlob } = await at.call('Encrypt', { KeyId, Plaintext: Buffer.of(1) });
  const describeKey = () => at.refused('DescribeKey', { KeyId }, STRANGER);
  expect(await describeKey()).toBe(undisclosed(STRANGER, 'kms:DescribeKey'));

  await setKeyPolicy(allow(OTHER_ROOT.principal.arn));
  expect(await describeKey()).toContain(`on resource: ${KeyId} because no identity-based policy`);
  expect(await at.refused('Decrypt', { CiphertextBlob }, STRANGER)).toContain(
    'on the resource associated with this ciphertext because no identity-based policy',
  );
});

test('only the first multi-Region key needs a permission in IAM, by the simulated clock', async () => {
  const { at, attempt, setIdentity } = await openAccessScene({ enforce: true });
  const name = 'mrk.kms.amazonaws.com/AWSServiceRoleForKeyManagementServiceMultiRegionKeys';
  const role = makeCaller(`arn:aws:iam::${ACCOUNT}:role/aws-service-role/${name}`);
  setIdentity(role, { arn: undefined });
  const start = new Date(at.time.simulated + 60_000).toISOString();
  const Condition = { DateGreaterThan: { 'aws:CurrentTime': start } };
  setIdentity(ALICE, { policies: [allowing('kms:*'), allowing('iam:*', { Condition })] });
  expect(await attempt('CreateKey', { MultiRegion: true })).toBe(DENIED);
  at.time.simulated += 120_000;
  expect(await attempt('CreateKey', { MultiRegion: true })).toBe('done');

  setIdentity(role, {});
  setIdentity(ALICE, { policies: [allowing('kms:*'), allowing('iam:*', { Effect: 'Deny' })] });
  expect(await attempt('CreateKey', { MultiRegion: true })).toBe('done');
});

test("a denial's audit record names the key or alias that was asked for", async () => {
  const { at, KeyId, attempt, describeKey } = await openAccessScene();
  await describeKey();
  await attempt('CreateAlias', { AliasName: 'alias/a', TargetKeyId: KeyId });
  await attempt('ListKeys', {});
  const denials = (await at.auditLines()).filter(({ errorCode }) => errorCode);
  expect(denials.map(({ resources }) => resources?.[0]?.ARN)).toEqual([KeyId, ALIAS, undefined]);
});

describe('the recorder of permissions', () => {
  test("learns that a new key's tags need a permission on any key", async () => {
    const { attempt, observed, setIdentity } = await openAccessScene();
    setIdentity(ALICE, { policies: [allowing('kms:*')] });
    expect(await attempt('CreateKey', { Tags })).toBe('done');
    expect(observed.find(({ request }) => request.action === 'kms:TagResource')).toMatchObject({
      resourcePattern: ANY_KEY,
      requestTags: [{ key: 'team', value: 'blue' }],
    });
  });

  test("does not count a grant to the account if the other policies lack the caller's Allow", async () => {
    const { describeKey, grant, observed, setIdentity } = await openAccessScene();
    await grant({ GranteePrincipal: OTHER_ROOT.principal.arn });
    setIdentity(STRANGER, { policies: [allowing('kms:*')] });
    expect(await describeKey(STRANGER)).toBe('done');
    const [{ allows, policies }] = observed;
    expect(allows?.(policies)).toBe(true);
    expect(allows?.({ ...policies, identity: [] })).toBe(false);
  });

  test('can decide a request again under other policies, and counts grants', async () => {
    const { describeKey, grant, observed } = await openAccessScene();
    await describeKey();
    const [{ allows, policies }] = observed;
    expect(allows?.(policies)).toBe(false);
    expect(allows?.({ ...policies, identity: [allowing('kms:*')] })).toBe(true);
    await grant();
    expect(allows?.(policies)).toBe(true);
  });
});
