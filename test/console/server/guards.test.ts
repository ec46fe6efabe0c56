import { expect, test } from 'vitest';
import { isOwnHost } from '../../../src/console/server/guards.js';

test.each([
  ['127.0.0.1:4598', true, true],
  ['[::1]:4598', true, true],
  ['LOCALHOST', true, true],
  ['203.0.113.7:80', false, true],
  ['Keyspan:4598', false, true],
  ['127.0.0.1.example', false, false],
  ['localhost.example:4598', false, false],
  ['example@localhost', false, false],
  ['', false, false],
  [undefined, false, false],
])('the host %s is accepted on loopback: %s, and on all addresses: %s', (host, local, all) => {
  expect(isOwnHost(host, undefined)).toBe(local);
  expect(isOwnHost(host, ['keyspan'])).toBe(all);
});
