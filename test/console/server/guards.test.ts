import type { IncomingMessage } from 'node:http';
import { expect, test } from 'vitest';
import { hasSecret, isOwnHost, isSameOrigin } from '../../../src/console/server/guards.js';

test.each([
  ['127.0.0.1:4598', true, true],
  ['[::1]:4598', true, true],
  ['LOCALHOST', true, true],
  ['203.0.113.7:80', false, true],
  ['Keyspan:4598', false, true],
  ['127.0.0.1.example', false, false],
  ['localhost.example:4598', false, false],
  ['example@localhost', false, false],
  ['localhost:80@example', false, false],
  ['', false, false],
  [undefined, false, false],
])('the host %s is accepted on loopback: %s, and on all addresses: %s', (host, local, all) => {
  expect(isOwnHost(host, undefined)).toBe(local);
  expect(isOwnHost(host, ['other', 'keySpan'])).toBe(all);
});

const request = (headers: object) => ({ headers }) as IncomingMessage;

test.each([
  [undefined, true],
  ['http://localhost:4598', true],
  ['https://localhost:4598', true],
  ['http://localhost:45980', false],
  ['http://localhost', false],
  ['http://other.example:4598', false],
  ['null', false],
  ['', false],
])("the origin %s is the console's own: %s", (origin, isSame) => {
  expect(isSameOrigin(request({ origin, host: 'localhost:4598' }))).toBe(isSame);
});

test.each([
  ['Bearer secret', true],
  ['Bearer secret2', false],
  ['Bearer SECRET', false],
  ['Bearer ', false],
  ['secret', false],
  [undefined, false],
])('the authorization %s has the secret: %s', (authorization, isAccepted) => {
  expect(hasSecret(request({ authorization }), 'secret')).toBe(isAccepted);
});
