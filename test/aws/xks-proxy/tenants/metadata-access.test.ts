import { expect, test } from 'vitest';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import {
  isAllowedBy,
  type RequestMetadata,
} from '../../../../src/aws/xks-proxy/tenants/metadata-access.js';
import { METADATA } from '../../../support/xks/xks-caller.js';

const buildPolicy = (...Statement: object[]): ReturnType<typeof parsePolicy> =>
  parsePolicy(JSON.stringify({ Version: '2012-10-17', Statement }), 'identity');

const may = (
  policy: ReturnType<typeof parsePolicy>,
  change: Partial<RequestMetadata> = {},
  operation: 'Encrypt' | 'GetKeyMetadata' = 'Encrypt',
): boolean =>
  isAllowedBy(policy, { operation, keyId: 'orders', metadata: { ...METADATA, ...change } });

test('a policy is evaluated against the caller and the operation that KMS reports', () => {
  const policy = buildPolicy({
    Effect: 'Allow',
    Action: 'xks:Encrypt',
    Resource: '*',
    Condition: {
      ArnLike: { 'aws:PrincipalArn': 'arn:aws:iam::123456789012:user/*' },
      StringEquals: { 'xks:KmsOperation': ['Encrypt', 'GenerateDataKey'] },
    },
  });
  expect(may(policy)).toBe(true);
  expect(may(policy, { kmsOperation: 'GenerateDataKey' })).toBe(true);
  expect(may(policy, { kmsOperation: 'ReEncrypt' })).toBe(false);
  expect(may(policy, { awsPrincipalArn: 'arn:aws:iam::999999999999:user/Alice' })).toBe(false);
  expect(may(policy, {}, 'GetKeyMetadata')).toBe(false);
});

test('the account root has no more rights than other callers', () => {
  const nothing = buildPolicy({ Effect: 'Allow', Action: 'xks:Decrypt', Resource: '*' });
  for (const awsPrincipalArn of ['arn:aws:iam::123456789012:root', 'ec2.amazonaws.com', '']) {
    expect(may(nothing, { awsPrincipalArn })).toBe(false);
  }
});

test("a deny wins, including one based on the key or the request's origin", () => {
  const all = { Effect: 'Allow', Action: 'xks:*', Resource: '*' };
  const denied = (Condition: object): boolean =>
    !may(buildPolicy(all, { ...all, Effect: 'Deny', Condition }), {
      awsSourceVpc: 'vpc-1',
      awsSourceVpce: 'vpce-2',
      kmsViaService: 's3',
    });
  expect(denied({ StringEquals: { 'xks:ExternalKeyId': 'orders' } })).toBe(true);
  expect(denied({ StringEquals: { 'xks:ExternalKeyId': 'others' } })).toBe(false);
  expect(denied({ StringEquals: { 'aws:SourceVpc': 'vpc-1' } })).toBe(true);
  expect(denied({ StringEquals: { 'aws:SourceVpce': 'vpce-2' } })).toBe(true);
  expect(denied({ StringEquals: { 'kms:ViaService': 's3' } })).toBe(true);
  expect(denied({ Null: { 'aws:SourceVpc': 'true' } })).toBe(false);
});

test('the resource is the KMS key, or `*` before the key exists', () => {
  const one = buildPolicy({ Effect: 'Allow', Action: 'xks:*', Resource: METADATA.kmsKeyArn });
  expect(may(one)).toBe(true);
  expect(may(one, { kmsKeyArn: `${METADATA.kmsKeyArn}0` })).toBe(false);
  expect(may(one, { kmsKeyArn: undefined }, 'GetKeyMetadata')).toBe(false);
  const every = buildPolicy({ Effect: 'Allow', Action: 'xks:GetKeyMetadata', Resource: '*' });
  expect(may(every, { kmsKeyArn: undefined }, 'GetKeyMetadata')).toBe(true);
});
