import { describe, expect, test } from 'vitest';
import {
  awsManagedDocument,
  listAwsManagedPolicies,
} from '../../../src/auth/policies/aws-managed.js';
import {
  checkValuesForIam,
  parsePolicy,
  parseSeededPolicy,
} from '../../../src/auth/policies/policy-document.js';
import { checkConditions } from '../../../src/auth/rules/partitions.js';
import {
  ACCOUNT,
  policy,
  PrincipalsFixture,
  trusting,
} from '../../support/aws/principals-fixture.js';
import { allowing, openAccessScene } from '../../support/kms/access-scene.js';
import { ALICE, ROOT } from '../../support/kms/kms-fixture.js';

function listBreaches(document): string[] {
  const request = { caller: ROOT, call: { breaches: [] } };
  checkConditions(request, document);
  return request.call.breaches.map(({ rule }) => rule);
}

describe('a comparison without a set operator', () => {
  test.each([
    ['StringEquals', 'aws:TagKeys', ['missing-set-operator']],
    ['StringNotLikeIfExists', 'KMS:resourcealiases', ['missing-set-operator']],
    ['ForAnyValue:StringEquals', 'aws:TagKeys', []],
    ['ForAllValues:StringLike', 'kms:EncryptionContextKeys', []],
    ['Null', 'aws:TagKeys', []],
    ['StringEquals', 'kms:RequestAlias', []],
  ])('%s on %s is noted as %j', (operator, key, expected) => {
    const text = policy('kms:*', { Condition: { [operator]: { [key]: 'true' } } });
    expect(listBreaches(parsePolicy(text, 'identity'))).toEqual(expected);
  });

  test('makes a Deny void, and is named in the denial of an Allow', async () => {
    const { at, KeyId, attempt, setIdentity } = await openAccessScene();
    const Condition = { StringEquals: { 'aws:TagKeys': 'team' } };
    const tagging = { KeyId, Tags: [{ TagKey: 'team', TagValue: 'a' }] };
    const denying = allowing('kms:*', { Effect: 'Deny', Condition });
    setIdentity(ALICE, { policies: [allowing('kms:*'), denying] });
    expect(await attempt('TagResource', tagging)).toBe('done');

    setIdentity(ALICE, { policies: [allowing('kms:*', { Condition })] });
    await expect(at.call('TagResource', tagging, ALICE)).rejects.toMatchObject({
      denial: { reason: expect.stringContaining('needs ForAnyValue or ForAllValues') },
    });
  });
});

describe.each([
  ['ArnLike', 'word', true],
  ['ArnNotEquals', 'arn:aws:iam::*', true],
  ['IpAddress', '2001:db8::1/32', true],
  ['ArnLike', '*', false],
  ['ArnLike', '${aws:PrincipalArn}', false],
  ['ArnLike', 'arn:aws:iam::*:*', false],
  ['IpAddress', '2001:db8::/32', false],
  ['IpAddress', '203.0.113.7/24', false],
])('%s with %s', (operator, value, isRefused) => {
  const Condition = { [operator]: { 'aws:SourceArn': value } };
  const text = policy('kms:*', { Condition });

  test(`is ${isRefused ? 'refused' : 'saved'} by IAM, and taken by STS`, async () => {
    await using fixture = await PrincipalsFixture.open({ rootMayAssume: true });
    const role = { RoleName: 'app' };
    const { Role } = await fixture.call('CreateRole', {
      ...role,
      AssumeRolePolicyDocument: trusting(ACCOUNT),
    });
    await fixture.call('AssumeRole', { RoleArn: Role.Arn, RoleSessionName: 'job', Policy: text });
    const outcomes = await Promise.allSettled([
      fixture.call('PutRolePolicy', { ...role, PolicyName: 'p', PolicyDocument: text }),
      fixture.call('CreatePolicy', { PolicyName: 'p', PolicyDocument: text }),
      fixture.call('UpdateAssumeRolePolicy', {
        ...role,
        PolicyDocument: trusting(ACCOUNT, { Condition }),
      }),
    ]);
    const expected = isRefused ? 'MalformedPolicyDocumentException' : undefined;
    expect(outcomes.map(({ reason }) => reason?.code)).toEqual([expected, expected, expected]);
  });

  test('loads from a seed, and can be in a key policy', async () => {
    const trust = trusting(ACCOUNT, { Condition });
    expect(parseSeededPolicy(text, 'identity').statements).toHaveLength(1);
    expect(parseSeededPolicy(trust, 'trust').statements).toHaveLength(1);
    const keyPolicy = policy('kms:*', { Principal: { AWS: ACCOUNT }, Condition });
    expect(parsePolicy(keyPolicy, 'key').statements).toHaveLength(1);
  });
});

test("none of AWS's managed policies has such a flaw", () => {
  const documents = listAwsManagedPolicies().map(awsManagedDocument);
  expect(documents.flatMap(listBreaches)).not.toContain('missing-set-operator');
  expect(() => documents.forEach(checkValuesForIam)).not.toThrow();
});
