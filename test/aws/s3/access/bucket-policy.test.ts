import { expect, test } from 'vitest';
import { parseBucketPolicy } from '../../../../src/aws/s3/access/bucket-policy.js';
import { formatOwner } from '../../../../src/aws/s3/actions/lookup.js';
import { evaluate } from '../../../../src/auth/policies/evaluate.js';
import { parsePolicy } from '../../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../../src/auth/principal.js';

const [BUCKET, OBJECTS] = ['arn:aws:s3:::letters', 'arn:aws:s3:::letters/*'];

function parse(fields: object, key?: string) {
  const Condition = key && { Null: { [key]: 'true' } };
  const usual = { Effect: 'Deny', Principal: '*', Resource: [BUCKET, OBJECTS], Condition };
  const document = { Version: '2012-10-17', Statement: { ...usual, ...fields } };
  return parseBucketPolicy(JSON.stringify(document), 'letters');
}

const SSE = 's3:x-amz-server-side-encryption';

test.each<[object, string | undefined, string]>([
  [{ Action: 's3:PutObjects' }, undefined, 'invalid action: s3:PutObjects'],
  [{ Action: 's3:Fetch*' }, undefined, 'invalid action'],
  [{ Action: 's3:ListAllMyBuckets' }, undefined, 'invalid action'],
  [{ Action: 'kms:*' }, undefined, 'invalid action'],
  [{ NotAction: 's3:HeadObject' }, undefined, 'invalid action'],
  [{ Action: 's3:AbortMultipartUpload', Resource: BUCKET }, undefined, 'Action does not apply'],
  [{ Action: 's3:GetBucket*', Resource: OBJECTS }, undefined, 'Action does not apply'],
  [{ Action: 's3:PutObject' }, 's3:x-amz-serverside-encryption', 'invalid condition key'],
  [{ Action: 's3:GetObject' }, 's3:ExistingObjectTag', 'invalid condition key'],
  [{ Action: 's3:PutObject' }, 'kms:ViaService', 'invalid condition key'],
  [{ Action: ['s3:GetObject', 's3:PutObject'] }, SSE, 'Conditions do not apply'],
  [{ Action: ['s3:GetObject', 's3:ListBucket'] }, 's3:prefix', 'Conditions do not apply'],
  [{ Action: 's3:PutObject' }, 's3:ExistingObjectTag/a', 'Conditions do not apply'],
  [{ Action: 's3:Get*' }, SSE, 'Conditions do not apply'],
])('%j with the key %s is malformed', (fields, key, message) => {
  expect(() => parse(fields, key)).toThrow(message);
});

test.each<[object, string | undefined]>([
  [{ Action: '*' }, 'aws:SecureTransport'],
  [{ Action: 's3:*' }, SSE],
  [{ Action: 'S3:putobject' }, SSE.toUpperCase()],
  [{ Action: ['s3:ListBucket', 's3:GetObject'] }, 's3:TlsVersion'],
  [{ Action: 's3:GetObject' }, 's3:ExistingObjectTag/a/b'],
  [{ Action: 's3:GetObject' }, 'ec2:SourceInstanceARN'],
  [{ Action: ['s3:ReplicateObject', 's3:Get*'], Resource: OBJECTS }, undefined],
  [{ NotAction: 's3:GetObject', Resource: BUCKET }, 's3:prefix'],
  [{ Action: 's3:GetObject', Resource: undefined, NotResource: BUCKET }, undefined],
])('%j with the key %s is valid', (fields, key) => {
  expect(parse(fields, key).statements).toHaveLength(1);
});

const CLOUDFRONT = 'arn:aws:iam::cloudfront:user/CloudFront Origin Access Identity EH1HDMB1FH2TC';

test.each([
  { AWS: CLOUDFRONT },
  { CanonicalUser: 'a'.repeat(64) },
  { CanonicalUser: 'a'.repeat(96) },
])('only a bucket policy can name %j', (Principal) => {
  expect(parse({ Action: 's3:GetObject', Principal }).statements).toHaveLength(1);
  const Statement = { Effect: 'Allow', Principal, Action: '*', Resource: '*' };
  expect(() => parsePolicy(JSON.stringify({ Statement }), 'key')).toThrow('invalid principals');
});

test.each([{ AWS: 'arn:aws:iam::cloudfront:user/bob' }, { CanonicalUser: '79a59d' }])(
  'the principal %j is malformed',
  (Principal) => {
    expect(() => parse({ Action: 's3:GetObject', Principal })).toThrow('invalid principals');
  },
);

test('a canonical user stands for the account that S3 shows with this id', () => {
  const Principal = { CanonicalUser: formatOwner('444455556666')['ID'] };
  const document = parse({ Effect: 'Allow', Action: 's3:ListBucket', Principal });
  const isAllowed = (account: string): boolean => {
    const principal = parsePrincipal(`arn:aws:iam::${account}:root`);
    const context = () => expect.unreachable();
    const request = { principal, action: 's3:ListBucket', resource: BUCKET, context };
    return evaluate(request, { identity: [], resource: { document, account: '123456789012' } })
      .allowed;
  };
  expect([isAllowed('444455556666'), isAllowed('777788889999')]).toEqual([true, false]);
});
