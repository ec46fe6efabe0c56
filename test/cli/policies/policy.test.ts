import { expect, test } from 'vitest';
import { formatExplanation } from '../../../src/cli/policies/policy.js';
import type { ExplainedStatement } from '../../../src/protocol/aws/policy-explanation.js';

const applying: ExplainedStatement = {
  number: 1,
  sid: 'All',
  effect: 'Allow',
  applies: true,
  delegates: false,
  parts: [{ part: 'Action', matched: true, wanted: ['kms:*'], given: ['kms:Encrypt'] }],
};
const failing: ExplainedStatement = {
  number: 2,
  sid: null,
  effect: 'Deny',
  applies: false,
  delegates: false,
  parts: [
    { part: 'NotAction', matched: false, wanted: ['a', 'b'], given: ['a'] },
    { part: 'Bool aws:SecureTransport', matched: false, wanted: ['false'], given: null },
    { part: 'StringLike aws:TagKeys', matched: false, wanted: ['*'], given: ['a'], flaw: 'why' },
  ],
};
const explanation = { principal: 'p', action: 'a', resource: 'r', allowed: true, reason: 'why' };

test('explains a decision statement by statement', () => {
  const policies = [{ type: 'identity-based policy', statements: [applying, failing] }];
  expect(formatExplanation({ ...explanation, policies })).toBe(
    [
      'identity-based policy',
      '  1 Allow "All": applies',
      '  2 Deny: does not apply',
      '      NotAction: wanted a, b; the request has a',
      '      Bool aws:SecureTransport: wanted false; the request has no such key',
      '      StringLike aws:TagKeys: wanted *; the request has a, but why',
      '',
      'ALLOWED: why',
    ].join('\n'),
  );
});

test('reports that a principal has no identity-based policy', () => {
  const statements = [{ ...applying, delegates: true }];
  const policies = [{ type: 'resource-based policy', statements }];
  expect(formatExplanation({ ...explanation, allowed: false, policies })).toBe(
    [
      'resource-based policy',
      '  1 Allow "All": applies, and delegates to the account\'s IAM policies',
      '',
      'identity-based policy',
      '  none',
      '',
      'DENIED: why',
    ].join('\n'),
  );
});

test('names the group that a policy comes from', () => {
  const policies = [{ type: 'identity-based policy', group: 'admins', statements: [applying] }];
  expect(formatExplanation({ ...explanation, policies })).toMatch(
    /^identity-based policy of group admins\n {2}1 Allow/,
  );
});
