import { describe, expect, test } from 'vitest';
import { rewritePolicy } from '../../../../src/aws/kms/formats/policy-text.js';
import { LIMITS } from '../../../../src/core/limits.js';
import type { Identities } from '../../../../src/auth/policies/identities.js';
import {
  ACCOUNT,
  ALICE,
  allow,
  makeCaller,
  KmsFixture,
  OTHER_ROOT,
  makePolicy,
  ROOT,
} from '../../../support/kms/kms-fixture.js';

const OWN = makePolicy(allow(ROOT.principal.arn));
const FOR_ALICE = makePolicy(
  allow(ROOT.principal.arn),
  allow(ALICE.principal.arn, 'kms:DescribeKey'),
);

describe('PutKeyPolicy', () => {
  test('takes effect for the next request, also on another daemon', async () => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const { KeyId, Arn } = await at.createKey();
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toMatch(/^AccessDenied/);
    await at.call('PutKeyPolicy', { KeyId: Arn, PolicyName: 'default', Policy: FOR_ALICE });
    await at.call('DescribeKey', { KeyId }, ALICE);
    await expect.poll(() => at.call('DescribeKey', { KeyId }, ALICE, another)).toBeDefined();
    expect((await at.call('GetKeyPolicy', { KeyId })).Policy).toBe(rewritePolicy(FOR_ALICE));
    await at.call('PutKeyPolicy', { KeyId, Policy: OWN });
    expect(await at.refused('DescribeKey', { KeyId }, ALICE)).toMatch(/^AccessDenied/);
  });

  test('prevents callers from locking themselves out unintentionally', async () => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const Policy = makePolicy(allow(ALICE.principal.arn));
    expect(await at.refused('PutKeyPolicy', { KeyId, Policy })).toBe(
      'MalformedPolicyDocumentException: The new key policy will not allow you to update the ' +
        'key policy in the future.',
    );
    const BypassPolicyLockoutSafetyCheck = true;
    await at.call('PutKeyPolicy', { KeyId, Policy, BypassPolicyLockoutSafetyCheck });
    expect(await at.refused('GetKeyPolicy', { KeyId })).toMatch(/^AccessDenied/);
    await at.call('PutKeyPolicy', { KeyId, Policy: OWN, BypassPolicyLockoutSafetyCheck }, ALICE);
    await at.call('GetKeyPolicy', { KeyId });
  });

  test('may delegate the key to its account', async () => {
    await using at = await KmsFixture.open();
    const Condition = { StringEquals: { 'kms:KeySpec': 'SYMMETRIC_DEFAULT' } };
    const Policy = makePolicy({ ...allow(ROOT.principal.arn), Condition });
    const { KeyId } = await at.createKey({ Policy });
    await at.call('PutKeyPolicy', { KeyId, Policy });
    const other = { StringEquals: { 'kms:KeySpec': 'RSA_2048' } };
    const closed = makePolicy({ ...allow(ROOT.principal.arn), Condition: other });
    for (const params of [{ Policy: closed }, { KeyId, Policy: closed }]) {
      const action = 'KeyId' in params ? 'PutKeyPolicy' : 'CreateKey';
      expect(await at.refused(action, params)).toMatch(
        /will not allow you to update the key policy/,
      );
    }
  });

  test.each<[string, string, string]>([
    [
      'over the size quota',
      'x'.repeat(LIMITS.kms_policy_max_chars + 1),
      'LimitExceededException: Keys support only policies up to 32768 characters long in this ' +
        'region. The supplied policy was 32769 characters long.',
    ],
    ['that is not JSON', '{', 'MalformedPolicyDocumentException: Syntax errors in policy.'],
    [
      'with an invalid principal',
      makePolicy(allow(ROOT.principal.arn), allow('alice')),
      'MalformedPolicyDocumentException: Policy contains a statement with one or more invalid ' +
        'principals.',
    ],
  ])('refuses a policy %s', async (_, Policy, refusal) => {
    await using at = await KmsFixture.open();
    const { KeyId } = await at.createKey();
    const before = await at.call('GetKeyPolicy', { KeyId });
    expect(await at.refused('PutKeyPolicy', { KeyId, Policy })).toBe(refusal);
    expect(await at.call('GetKeyPolicy', { KeyId })).toEqual(before);
  });

  test('accepts only the default policy name, works on a disabled key, and only within the account', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const named = { KeyId, PolicyName: 'other', Policy: OWN };
    expect(await at.refused('PutKeyPolicy', named)).toBe(
      'ValidationException: The only valid PolicyName is default.',
    );
    await at.call('DisableKey', { KeyId });
    const Everyone = makePolicy(allow(ROOT.principal.arn), allow(OTHER_ROOT.principal.arn));
    await at.call('PutKeyPolicy', { KeyId, Policy: Everyone });
    for (const action of ['PutKeyPolicy', 'GetKeyPolicy', 'ListKeyPolicies'] as const) {
      const params = { KeyId: Arn, ...(action === 'PutKeyPolicy' && { Policy: OWN }) };
      expect(await at.refused(action, params, OTHER_ROOT)).toMatch(
        new RegExp(`^AccessDeniedException: .*kms:${action} on this resource because the resource`),
      );
    }
  });

  test('succeeds for both of two concurrent requests on two daemons', async () => {
    await using at = await KmsFixture.open();
    await using another = await at.another();
    const { KeyId } = await at.createKey();
    await Promise.all([
      at.call('PutKeyPolicy', { KeyId, Policy: FOR_ALICE }),
      at.call('UpdateKeyDescription', { KeyId, Description: 'new' }, ROOT, another),
    ]);
    expect((await at.call('GetKeyPolicy', { KeyId })).Policy).toBe(rewritePolicy(FOR_ALICE));
    const { KeyMetadata } = await at.call('DescribeKey', { KeyId });
    expect(KeyMetadata.Description).toBe('new');
  });
});

describe('a key policy', () => {
  const bob = makeCaller(ALICE.principal.arn.replace('alice', 'bob')).principal.arn;
  const role = bob.replace('user/bob', 'role/team/Deploy');
  const session = `arn:aws:sts::${ACCOUNT}:assumed-role/Deploy/one`;
  const invalid =
    'MalformedPolicyDocumentException: Policy contains a statement with one or more invalid ' +
    'principals.';
  const known = new Set([ALICE.principal.arn, role, session]);
  const identities: Identities = {
    of: ({ arn }) => ({ policies: [], tags: new Map(), ...(known.has(arn) && { arn }) }),
  };

  test('may name unknown principals, unless they are checked', async () => {
    const Policy = makePolicy(allow(ROOT.principal.arn), allow(bob));
    await using at = await KmsFixture.open(undefined, undefined, { identities });
    await at.createKey({ Policy });
    const settings = { identities: { ...identities, enforcement: { checkPrincipals: true } } };
    await using strict = await KmsFixture.open(undefined, undefined, settings);
    const { KeyId } = await strict.createKey();
    const roots = [ROOT.principal.arn, OTHER_ROOT.principal.arn, ACCOUNT];
    const there = [...roots, ALICE.principal.arn, role, session, '*'];
    const good = makePolicy(...there.map((arn) => allow(arn)));
    await strict.call('PutKeyPolicy', { KeyId, Policy: good });
    const absent = [bob, role.replace('team/', ''), session.replace('Deploy', 'Other')];
    for (const arn of absent) {
      const Deny = { ...allow(arn), Effect: 'Deny' };
      for (const one of [allow(arn), Deny]) {
        const params = {
          Policy: makePolicy(allow(ROOT.principal.arn), one),
          BypassPolicyLockoutSafetyCheck: true,
        };
        expect(await strict.refused('CreateKey', params)).toBe(invalid);
        expect(await strict.refused('PutKeyPolicy', { KeyId, ...params })).toBe(invalid);
      }
    }
    expect((await strict.call('GetKeyPolicy', { KeyId })).Policy).toBe(rewritePolicy(good));
  });

  test('applies only to its key: other resources are refused', async () => {
    await using at = await KmsFixture.open();
    const { KeyId, Arn } = await at.createKey();
    const Policy = makePolicy({ ...allow(ROOT.principal.arn), Resource: Arn });
    const refusal = /^MalformedPolicyDocumentException: .*Resource element in a key policy is "\*"/;
    expect(await at.refused('PutKeyPolicy', { KeyId, Policy })).toMatch(refusal);
    const params = { Policy, BypassPolicyLockoutSafetyCheck: true };
    expect(await at.refused('CreateKey', params)).toMatch(refusal);
  });
});

test('the AWS_RAM policy is distinguished from the key policy', async () => {
  await using at = await KmsFixture.open();
  const Condition = { StringEquals: { 'kms:PolicyName': 'default' } };
  const Policy = makePolicy(allow(ROOT.principal.arn), {
    ...allow(ALICE.principal.arn, ['kms:GetKeyPolicy', 'kms:PutKeyPolicy']),
    Condition,
  });
  const { KeyId } = await at.createKey({ Policy });
  const PolicyName = 'AWS_RAM';
  expect(await at.refused('GetKeyPolicy', { KeyId, PolicyName })).toMatch(/^NotFoundException/);
  expect(await at.refused('PutKeyPolicy', { KeyId, PolicyName, Policy })).toBe(
    'ValidationException: The AWS_RAM policy can only be managed by the RAM service.',
  );
  await at.call('GetKeyPolicy', { KeyId }, ALICE);
  // a caller who may change the policy under that condition is not locked out by it
  await at.call('PutKeyPolicy', { KeyId, Policy }, ALICE);
  for (const action of ['GetKeyPolicy', 'PutKeyPolicy'] as const) {
    const params = { KeyId, PolicyName, ...(action === 'PutKeyPolicy' && { Policy }) };
    expect(await at.refused(action, params, ALICE)).toMatch(/^AccessDeniedException/);
  }
});

test('ListKeyPolicies returns only the default policy name', async () => {
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey();
  const all = { PolicyNames: ['default'], Truncated: false };
  expect(await at.call('ListKeyPolicies', { KeyId })).toEqual(all);
  const wrong = { KeyId, Marker: '?' };
  expect(await at.refused('ListKeyPolicies', wrong)).toMatch(/^InvalidMarkerException/);
});
