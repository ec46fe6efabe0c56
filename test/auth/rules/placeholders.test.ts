import { expect, test } from 'vitest';
import {
  awsManagedDocument,
  listAwsManagedPolicies,
} from '../../../src/auth/policies/aws-managed.js';
import { parseSeededPolicy } from '../../../src/auth/policies/policy-document.js';
import { checkPlaceholders, noteUnknownVariables } from '../../../src/auth/rules/placeholders.js';
import { allow, toPolicy } from '../../support/aws/role-project.js';

function listBreaches(document): { rule: string }[] {
  const request = { call: { breaches: [] } };
  checkPlaceholders({ enforcement: { enforce: false } }, request, document, Error);
  noteUnknownVariables(request, document);
  return request.call.breaches;
}

test.each([
  ['arn:${AWS::Partition}:kms:*:*:*', 'template-placeholder'],
  ['arn:aws:kms:*:${aws:accountId}:*', 'template-placeholder'],
  ['arn:aws:kms:*:*:key/${key_id}', 'unknown-variable'],
  ['arn:aws:kms:<REGION>:*:*', 'impossible-resource'],
  ['arn:aws:kms:us-east1:*:*', 'impossible-resource'],
  ['arn:aws:kms:*:ACCOUNT_ID:*', 'impossible-resource'],
  ['arn:aws:kms:*:12345678901:*', 'impossible-resource'],
  ['arn:aws:s3:::a arn:aws:s3:::b', 'impossible-resource'],
  ['arn:aws:s3:::a/${aws:usrname}', 'unknown-condition-key'],
  ["arn:aws:s3:::a/${aws:PrincipalTags/team, 'none'}", 'unknown-condition-key'],
  ['arn:aws:s3:::a/${aws:username}/${*}', undefined],
  ['arn:aws:kms:eu-*:1234*:*', undefined],
  ['arn:aws:s3:::a/${cognito-identity.amazonaws.com:sub}', undefined],
  ["arn:aws:s3:::a/${aws:PrincipalTag/team, 'none'}", undefined],
])('the resource %s breaks %s', (Resource, rule) => {
  const text = JSON.stringify(toPolicy([allow('*', { Resource })]));
  const breaches = listBreaches(parseSeededPolicy(text, 'identity'));
  expect(breaches.map((one) => one.rule)).toEqual(rule ? [rule] : []);
});

test("a mistyped variable in a condition's value is named, and the rest of the value is not", () => {
  const Condition = { StringEquals: { 'kms:EncryptionContext:owner': 'secret-${aws:usrname}' } };
  const text = JSON.stringify(toPolicy([allow('*', { Condition })]));
  expect(listBreaches(parseSeededPolicy(text, 'identity'))).toMatchObject([
    {
      subject:
        'a policy has the variable ${aws:usrname}, but AWS has no such key; ' +
        'the nearest is aws:username',
    },
  ]);
});

test("none of AWS's managed policies breaks these rules", () => {
  expect(listAwsManagedPolicies().map(awsManagedDocument).flatMap(listBreaches)).toEqual([]);
});
