import { expect, test } from 'vitest';
import { AllowedAddresses } from '../../../src/protocol/xks/allowed-addresses.js';

test('only this machine is allowed unless other addresses are named', () => {
  const own = new AllowedAddresses();
  for (const address of ['127.0.0.1', '127.8.9.1', '::1']) expect(own.has(address)).toBe(true);
  for (const address of ['10.0.0.1', '0.0.0.0', '::', 'fe80::1', 'localhost']) {
    expect(own.has(address), address).toBe(false);
  }
  const named = new AllowedAddresses(['10.1.0.0/16', '192.168.0.7', 'fd00::/8']);
  for (const address of ['10.1.2.3', '192.168.0.7', 'fd12::1']) {
    expect(named.has(address), address).toBe(true);
  }
  for (const address of ['10.2.0.1', '192.168.0.8', '127.0.0.1', '::1']) {
    expect(named.has(address), address).toBe(false);
  }
});
