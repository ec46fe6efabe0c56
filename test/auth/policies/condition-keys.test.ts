import { expect, test } from 'vitest';
import {
  awsManagedDocument,
  listAwsManagedPolicies,
} from '../../../src/auth/policies/aws-managed.js';
import { describeUnknownKey } from '../../../src/auth/policies/condition-keys.js';
import { listPublishedActions } from '../../support/aws/published-actions.js';

test.each([
  ['kms:EncryptionContextValues', 'KMS has no such key; the nearest is kms:EncryptionContextKeys'],
  ['kms:ViaServices', 'KMS has no such key; the nearest is kms:ViaService'],
  ['kms:EncryptionContext', 'KMS has no such key; the nearest is kms:EncryptionContext:NAME'],
  ['s3:x-amz-server-side-encrytion', /^S3 .* s3:x-amz-server-side-encryption$/],
  ['aws:SecureTransprt', 'AWS has no such key; the nearest is aws:SecureTransport'],
  ['aws:ResourceTags/team', 'AWS has no such key; the nearest is aws:ResourceTag/NAME'],
  ['aws:ViaService', 'the nearest is kms:ViaService'],
  ['aws:ExternalId', 'the nearest is sts:ExternalId'],
  ['kms:RequestTag/a', 'the nearest is aws:RequestTag/NAME'],
  ['kms:SourceArn', 'the nearest is aws:SourceArn'],
  ['ksm:CallerAccount', 'the nearest is kms:CallerAccount'],
  ['CallerAccount', 'the nearest is kms:CallerAccount'],
  ['aws.SourceIp', 'the nearest is aws:SourceIp'],
  ['cloudhsm:ClusterId', /^CloudHSM has no such key$/],
])('%s does not exist', (name, message) => expect(describeUnknownKey(name)).toMatch(message));

test.each([
  'KMS:VIASERVICE',
  'kms:EncryptionContext:aws:s3:arn',
  'kms:RecipientAttestation:PCR8',
  's3:ExistingObjectTag/team',
  'aws:PrincipalTag/team',
  'aws:SomethingThatAwsAddsLater',
  'dynamodb:NotEmulated',
  'secretsmanager:ResourceTag/team',
  'token.actions.githubusercontent.com:sub',
])('%s exists, or may', (name) => expect(describeUnknownKey(name)).toBeUndefined());

test("the keys of KMS's actions exist, and those of KMS and AWS in the managed policies", () => {
  const managed = listAwsManagedPolicies()
    .flatMap((arn) => awsManagedDocument(arn).statements)
    .flatMap(({ conditions }) => conditions.map(({ name }) => name))
    .filter((name) => /^(?:kms|aws):/i.test(name));
  const published = listPublishedActions('kms')
    .flatMap(({ keys }) => keys)
    .filter((key) => !/Tag$|Context$/.test(key));
  expect([...new Set([...managed, ...published])].filter(describeUnknownKey)).toEqual([]);
});
