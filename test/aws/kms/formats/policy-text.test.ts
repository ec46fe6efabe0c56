import { expect, test } from 'vitest';
import { formatPolicy, rewritePolicy } from '../../../../src/aws/kms/formats/policy-text.js';
import { ACCOUNT, KmsFixture } from '../../../support/kms/kms-fixture.js';

test('a policy is formatted as AWS formats its own', () => {
  const document = {
    Id: 'quo"ted',
    Statement: [{ Action: ['kms:Get*', 'kms:List*'], Principal: { AWS: '*' } }, [{ Sid: 'b' }]],
  };
  const laidOut = formatPolicy(document);
  expect(laidOut).toBe(`{
  "Id" : "quo\\"ted",
  "Statement" : [ {
    "Action" : [ "kms:Get*", "kms:List*" ],
    "Principal" : {
      "AWS" : "*"
    }
  }, [ {
    "Sid" : "b"
  } ] ]
}`);
  expect(JSON.parse(laidOut)).toEqual(document);
});

test("GetKeyPolicy and ReplicateKey return KMS's layout, not the text that was sent", async () => {
  const Policy = JSON.stringify({
    Statement: {
      Condition: { Bool: { 'aws:PrincipalIsAWSService': [false] } },
      Resource: ['*'],
      Action: ['kms:Get*', 'kms:*'],
      Principal: { AWS: [ACCOUNT] },
      Effect: 'Allow',
      Sid: '',
    },
    Id: 'mine',
    Version: '2012-10-17',
  });
  const expected = `{
  "Version" : "2012-10-17",
  "Id" : "mine",
  "Statement" : [ {
    "Sid" : "",
    "Effect" : "Allow",
    "Principal" : {
      "AWS" : "arn:aws:iam::${ACCOUNT}:root"
    },
    "Action" : [ "kms:Get*", "kms:*" ],
    "Resource" : "*",
    "Condition" : {
      "Bool" : {
        "aws:PrincipalIsAWSService" : "false"
      }
    }
  } ]
}`;
  await using at = await KmsFixture.open();
  const { KeyId } = await at.createKey({ Policy, MultiRegion: true });
  expect((await at.call('GetKeyPolicy', { KeyId })).Policy).toBe(expected);
  const replica = await at.call('ReplicateKey', { KeyId, Policy, ReplicaRegion: 'ca-central-1' });
  expect(replica.ReplicaPolicy).toBe(expected);
  expect(rewritePolicy(expected)).toBe(expected);
});

test('rewriting keeps the order of statements, negated elements and both forms of everyone', () => {
  const rest = { Effect: 'Deny', NotAction: 'kms:Get*', NotResource: 'arn:aws:kms:*' };
  const Statement = [
    { Sid: 'b', Principal: '*', ...rest },
    { Sid: 'a', Principal: { AWS: '*' }, ...rest, Condition: {} },
    { NotPrincipal: { Service: 'logs.amazonaws.com' }, ...rest },
  ];
  expect(JSON.parse(rewritePolicy(JSON.stringify({ Statement })))).toEqual({ Statement });
});
