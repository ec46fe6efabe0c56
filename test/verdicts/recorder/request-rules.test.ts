import { expect, test } from 'vitest';
import { findUncertainties } from '../../../src/verdicts/recorder/request-rules.js';

const ALIAS = 'alias/orders';
const ALIAS_ARN = `arn:aws:kms:us-east-1:123456789012:${ALIAS}`;
const KEY_ARN = 'arn:aws:kms:us-east-1:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab';

function listRules(action: string, params: object): string[] {
  const event = { action, params, caller: { region: 'us-east-1' } };
  return Array.from(findUncertainties(event as never), ({ rule }) => rule);
}

test.each([
  ['Decrypt', { KeyId: ALIAS }, { KeyId: KEY_ARN }],
  ['Decrypt', { KeyId: ALIAS_ARN }, {}],
  ['Decrypt', { KeyId: 'alias/aws-orders' }, { KeyId: 'alias/aws/s3' }],
  ['ReEncrypt', { SourceKeyId: ALIAS }, { SourceKeyId: KEY_ARN, DestinationKeyId: ALIAS }],
  ['Verify', { KeyId: ALIAS }, { KeyId: KEY_ARN }],
  ['VerifyMac', { KeyId: ALIAS }, { KeyId: KEY_ARN }],
])('a moved alias would break %s with %j, but not with %j', (action, fragile, safe) => {
  expect(listRules(action, fragile)).toEqual(['moved-alias']);
  expect(listRules(action, safe)).toEqual([]);
});

test('a request that makes new data may name an alias', () => {
  expect(listRules('Encrypt', { KeyId: ALIAS })).toEqual([]);
});
