import { expect, test } from 'vitest';
import { hsmAddressesSchema, isPrivate } from '../../../src/protocol/keyspan/hsm-addresses.js';

const HSM = {
  id: 'hsm-aaaaaaaaaaa',
  cluster: 'cluster-aaaaaaaaaaa',
  account: '111122223333',
  region: 'us-east-1',
  eniIp: '10.42.0.10',
  host: '127.64.0.10',
  port: 2225,
};

test('a client reads the addresses of a newer daemon that adds fields', () => {
  const newer = { version: 1, hsms: [{ ...HSM, more: 1 }], retired: [], more: 1 };
  expect(hsmAddressesSchema(newer)).toEqual({ version: 1, hsms: [HSM], retired: [] });
});

test('an address is private if the HSM listens elsewhere', () => {
  expect([HSM, { ...HSM, eniIp: HSM.host }].map(isPrivate)).toEqual([true, false]);
});
