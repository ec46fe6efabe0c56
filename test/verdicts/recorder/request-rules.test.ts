import { expect, test } from 'vitest';
import type { ApiCallEvent } from '../../../src/audit/api-call.js';
import { findUncertainties } from '../../../src/verdicts/recorder/request-rules.js';
import { ROOT } from '../../support/kms/kms-fixture.js';

const EVENT: ApiCallEvent = {
  requestId: 'request',
  service: 'kms',
  door: 'test',
  caller: ROOT,
  action: 'Unknown',
  isReadOnly: false,
  latencyMs: 0,
};

test.each([
  [{ ReplicaRegion: 'af-south-1' }, ['replica-region']],
  [{ ReplicaRegion: 'eu-west-1' }, []],
  // a certain rule refuses this one
  [{ ReplicaRegion: 'us-esat-1' }, []],
  [{ KeySpec: 'ML_DSA_65' }, []],
  [{ KeySpec: 'RSA_2048', Origin: 'EXTERNAL' }, []],
])('a request with %j meets the uncertain rules %j', (params, rules) => {
  expect([...findUncertainties({ ...EVENT, params })].map(({ rule }) => rule)).toEqual(rules);
});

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
