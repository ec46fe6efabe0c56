import { expect, test } from 'vitest';
import {
  formatDenial,
  formatRefusal,
  formatUndisclosedDenial,
} from '../../../src/auth/policies/denial.js';

/** IAM user guide, "Access denied error message examples". */
test.each([
  [
    'implicit-deny',
    'identity-based policy',
    'because no identity-based policy allows the kms:Decrypt action',
  ],
  [
    'implicit-deny',
    'resource-based policy',
    'because no resource-based policy allows the kms:Decrypt action',
  ],
  [
    'implicit-deny',
    'permissions boundary',
    'because no permissions boundary allows the kms:Decrypt action',
  ],
  ['implicit-deny', 'session policy', 'because no session policy allows the kms:Decrypt action'],
  ['explicit-deny', 'resource-based policy', 'with an explicit deny in a resource-based policy'],
  ['explicit-deny', 'identity-based policy', 'with an explicit deny in an identity-based policy'],
  ['explicit-deny', 'permissions boundary', 'with an explicit deny in a permissions boundary'],
  ['explicit-deny', 'session policy', 'with an explicit deny in a session policy'],
])('%s in the %s', (kind, policy, end) => {
  const request = { principal: { arn: 'arn:x' }, action: 'kms:Decrypt', resource: 'arn:y' };
  expect(formatDenial(request, { kind, policy })).toBe(
    `User: arn:x is not authorized to perform: kms:Decrypt on resource: arn:y ${end}`,
  );
});

test('the message for a request without a resource, and for a resource whose existence is not revealed', () => {
  const request = { principal: { arn: 'arn:x' }, action: 'kms:TagResource' };
  const who = 'User: arn:x is not authorized to perform: kms:TagResource';
  expect(
    formatRefusal(request, '', { kind: 'implicit-deny', policy: 'identity-based policy' }),
  ).toBe(`${who} because no identity-based policy allows the kms:TagResource action`);
  expect(formatUndisclosedDenial(request)).toBe(
    `${who} on this resource because the resource does not exist in this Region, no ` +
      'resource-based policies allow access, or a resource-based policy explicitly denies access',
  );
});
