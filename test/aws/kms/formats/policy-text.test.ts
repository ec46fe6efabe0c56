import { expect, test } from 'vitest';
import { formatPolicy } from '../../../../src/aws/kms/formats/policy-text.js';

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
