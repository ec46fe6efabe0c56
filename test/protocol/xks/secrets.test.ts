import { expect, test } from 'vitest';
import { findErrorFault } from '../../../src/protocol/xks/errors.js';
import { hideSecrets } from '../../../src/protocol/xks/secrets.js';
import type { ProxyAccess } from '../../../src/protocol/xks/signed-request.js';

const SECRET = 'FYtE5EFA5F/T0mCc3DrGU+e2sti527Bi/tkQ0Zr9MO9';
const HEX = Buffer.from(SECRET).toString('hex');
const toAccess = (secret: string) =>
  ({ secretAccessKey: new TextEncoder().encode(secret) }) as ProxyAccess;
const plan = { access: toAccess(SECRET), otherAccess: toAccess('key') };

test.each([
  ['as it is', SECRET],
  ['cut short', SECRET.slice(0, 30)],
  ['with the escapes of JSON', SECRET.replaceAll('/', '\\/').replace('+', '\\u002B')],
  ['with the escapes of a URL', encodeURIComponent(SECRET)],
  ['in Base64', Buffer.from(SECRET).toString('base64').replaceAll('=', '')],
  ['with the escapes of HTML', SECRET.replaceAll('/', '&#x2F;').replace('+', '&#43;')],
  ['with the named escapes of HTML', SECRET.replaceAll('/', '&sol;').replace('+', '&plus;')],
  ['in hex', HEX],
  ['in hex with spaces', HEX.match(/../g)!.join(' ')],
  ['in hex with colons', HEX.match(/../g)!.join(':')],
  ['in wrapped hex', HEX.match(/.{1,60}/g)!.join('\\n')],
  ['within other text in Base64', Buffer.from(`AWS4${SECRET}`).toString('base64url')],
  ['of the second credential', 'key'],
])('a secret %s is hidden', (_name, text) => {
  expect(hideSecrets(`used "${text}".`, plan)).toMatch(/^used "\[[\w ]+ hidden\]"\.$/);
});

test('a signature in Base64 is hidden', () => {
  const header = Buffer.from(`Signature=${'5d67'.repeat(16)}`).toString('base64url');
  expect(hideSecrets(`got ${header}`, plan)).toBe('got [secret hidden]');
});

const LINE_ENDS = ['\n', '\r\n', '\\n', '\\r\\n', '\n  ', '\\n  '];

test.each(LINE_ENDS)('Base64 whose lines end with %j is hidden', (end) => {
  for (const secret of [SECRET, '5d67'.repeat(16)]) {
    for (let offset = 0; offset < 120; offset++) {
      const encoded = Buffer.from('-'.repeat(offset) + secret).toString('base64url');
      const lines = encoded.match(/.{1,76}/g)!;
      const text = ['got', ...lines].join(end);
      expect(hideSecrets(text, plan)).toMatch(/^(?:got[\s\\n]+)?\[secret hidden\]$/);
    }
  }
});

test('a long errorName is not cut inside a secret', () => {
  const fault = findErrorFault(401, { errorName: `${'wrong '.repeat(9)}${SECRET}` })!;
  expect(hideSecrets(fault.text, plan)).toMatch(/wrong …$/);
});

test('other text stays', () => {
  const text = `keySpec ${Buffer.alloc(60).toString('base64')}`;
  expect(hideSecrets(text, plan)).toBe(text);
});
