import { expect, test } from 'vitest';
import { parseIpAddress } from '../../../src/core/text/addresses.js';

test.each([
  ['192.0.2.1', 'c0000201'],
  ['::', '0'.repeat(32)],
  ['2001:DB8::1', '20010db8000000000000000000000001'],
  ['1:2:3:4:5:6:7:8', '00010002000300040005000600070008'],
  ['64:ff9b::192.0.2.1', '0064ff9b0000000000000000c0000201'],
  ['fe80::1%eth0', 'fe800000000000000000000000000001'],
])('converts %s to bytes', (address, hex) => {
  expect(parseIpAddress(address).toString('hex')).toBe(hex);
});
