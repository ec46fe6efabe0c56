import { expect, test } from 'vitest';
import type { FoundCluster } from '../../../src/client/address-lookup.js';
import { readConnectArguments } from '../../../src/client/calls/connect-arguments.js';

const FOUND: Required<FoundCluster> = {
  id: 'cluster-abcdefghijk',
  region: 'us-east-1',
  endpoints: ['wss://127.0.0.1:2223/v1/us-east-1'],
  addresses: ['10.42.0.10'],
};

test('connect accepts the result of findCluster', () => {
  const options = { ...FOUND, ca: '' };
  expect(readConnectArguments(options, undefined)).toEqual({ options });
});

test.each([
  [{ ...FOUND, timeout: 1 }, 'timeout'],
  [{ ...FOUND, region: 'eu-west-1' }, 'region'],
  [{ endpoints: FOUND.endpoints, id: FOUND.id }, 'id'],
])('connect refuses only what is mistaken in %j', (options, name) => {
  expect(() => readConnectArguments(options, undefined)).toThrow(`does not take ${name}.`);
});
