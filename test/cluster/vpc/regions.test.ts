import { expect, test } from 'vitest';
import { listZones } from '../../../src/cluster/vpc/regions.js';

test.each([
  ['us-east-1', 'us-east-1f', 'use1-az6'],
  ['ap-northeast-1', 'ap-northeast-1d', 'apne1-az4'],
  ['eu-central-1', 'eu-central-1c', 'euc1-az3'],
  ['us-gov-west-1', 'us-gov-west-1c', 'usgw1-az3'],
])('the last zone of %s is %s, with the id %s', (region, name, id) => {
  expect(listZones(region).at(-1)).toEqual({ name, id });
});
