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
  [{ KeySpec: 'ML_DSA_65', Origin: 'EXTERNAL' }, ['ml-dsa-import']],
  [{ KeySpec: 'ML_DSA_65' }, []],
  [{ KeySpec: 'RSA_2048', Origin: 'EXTERNAL' }, []],
])('a request with %j meets the uncertain rules %j', (params, rules) => {
  expect([...findUncertainties({ ...EVENT, params })].map(({ rule }) => rule)).toEqual(rules);
});
