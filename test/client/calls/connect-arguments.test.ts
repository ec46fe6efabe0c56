import { expect, test } from 'vitest';
import type { FoundCluster } from '../../../src/client/address-lookup.js';
import { listUnknownOptions } from '../../../src/client/calls/connect-arguments.js';

const FOUND: Required<FoundCluster> = {
  id: 'cluster-abcdefghijk',
  region: 'us-east-1',
  endpoints: ['wss://127.0.0.1:2223/v1/us-east-1'],
  addresses: ['10.42.0.10'],
};

test.each([
  ['a found cluster', FOUND, []],
  ['a found cluster with a misspelled option', { ...FOUND, timeout: 1 }, ['timeout']],
  ['a found cluster with another region', { ...FOUND, region: 'eu-west-1' }, ['region']],
  ['options with an id of their own', { endpoints: FOUND.endpoints, id: FOUND.id }, ['id']],
])('connect warns only about what is mistaken in %s', (_, options, unknown) => {
  expect(listUnknownOptions({ ...options, ca: '' })).toEqual(unknown);
});
