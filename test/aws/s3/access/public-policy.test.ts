import { expect, test } from 'vitest';
import { parseBucketPolicy } from '../../../../src/aws/s3/access/bucket-policy.js';
import { isPublic } from '../../../../src/aws/s3/access/public-policy.js';

function allowEveryone(operator: string, key: string, value: unknown) {
  const Statement = {
    Effect: 'Allow',
    Principal: '*',
    Action: 's3:GetObject',
    Resource: 'arn:aws:s3:::letters/*',
    Condition: { [operator]: { [`aws:${key}`]: value } },
  };
  return parseBucketPolicy(JSON.stringify({ Version: '2012-10-17', Statement }), 'letters');
}

test.each([
  ['ForAllValues:StringEquals', 'PrincipalOrgID', 'o-a1b2c3d4e5'],
  ['StringEqualsIfExists', 'PrincipalOrgID', 'o-a1b2c3d4e5'],
  ['StringNotEquals', 'PrincipalOrgID', 'o-a1b2c3d4e5'],
  ['Null', 'PrincipalOrgID', 'false'],
  ['StringLike', 'PrincipalOrgID', 'o-*'],
  ['StringLike', 'SourceVpc', ['vpc-91237329', 'vpc-*']],
  ['StringEquals', 'SourceAccount', '${aws:PrincipalAccount}'],
  ['ForAnyValue:StringLike', 'PrincipalOrgPaths', 'o-*/r-ab12/*'],
  ['ArnLike', 'PrincipalArn', 'arn:aws:iam::*:role/reader'],
  ['StringLike', 'userid', 'AROA*'],
  ['IpAddress', 'SourceIp', '0.0.0.0/1'],
  ['IpAddress', 'SourceIp', '2001::/16'],
  ['Bool', 'SecureTransport', 'true'],
])('%s of %s with %j leaves a policy public', (operator, key, value) => {
  expect(isPublic(allowEveryone(operator, key, value))).toBe(true);
});

test.each([
  ['StringEquals', 'PrincipalOrgID', 'o-a1b2c3d4e5'],
  ['StringLike', 'SourceVpc', 'vpc-91237329'],
  ['ForAnyValue:StringLike', 'PrincipalOrgPaths', 'o-a1b2c3d4e5/r-ab12/*'],
  ['ArnLike', 'PrincipalArn', 'arn:aws:iam::123456789012:role/*'],
  ['ArnLike', 'SourceArn', 'arn:aws:s3:::other'],
  ['StringLike', 'userid', 'AROAEXAMPLE:*'],
  ['IpAddress', 'SourceIp', ['10.0.0.0/8', '192.0.2.1', '2001:db8::/32']],
])('%s of %s with %j makes it private', (operator, key, value) => {
  expect(isPublic(allowEveryone(operator, key, value))).toBe(false);
});
