import type { LookupAddress } from 'node:dns';
import { promisify } from 'node:util';
import { expect, test, vi } from 'vitest';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';

const IPV4 = { address: '127.0.0.1', family: 4 };
const IPV6 = { address: '::1', family: 6 };

const found = vi.hoisted(() => ({ addresses: [] as LookupAddress[] }));
vi.mock('node:dns', () => ({
  lookup: (_host: string, _options: object, done: (error: null, all: LookupAddress[]) => void) =>
    done(null, found.addresses),
}));

test.each([
  { prefersIpv4: true, addresses: [IPV6, IPV4], tried: [IPV4] },
  { prefersIpv4: true, addresses: [IPV6], tried: [IPV6] },
  { prefersIpv4: false, addresses: [IPV6, IPV4], tried: [IPV6, IPV4] },
])('the addresses that are tried: %j', async ({ prefersIpv4, addresses, tried }) => {
  found.addresses = addresses;
  const { lookup } = new AllowedAddresses(undefined, { prefersIpv4 });
  expect(await promisify(lookup)('proxy.test', { all: true })).toEqual(tried);
});
