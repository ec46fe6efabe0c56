// The checks of a signature with two keys, two scopes and two of each header.
import { describe, expect, test } from 'vitest';
import type { AccessKeys, SigningKey } from '../../../src/auth/callers/credentials.js';
import { verifySignature } from '../../../src/auth/callers/sigv4.js';
import {
  onTheWire,
  presigned,
  received,
  signedHeaders,
  type SentRequest,
  type SigningOptions,
} from '../../support/aws/sigv4-signer.js';

type Keys = AccessKeys<SigningKey>;

const NOW = Date.parse('2026-01-02T00:00:05Z');
const DATE = '20260102T000005Z';
const KEYS = ['first', 'second'].map((id) => ({ id, secret: Buffer.from(`secret of ${id}`) }));
const STRICT: Keys = { find: (id) => KEYS.find((key) => key.id === id) };
const LENIENT: Keys = { ...STRICT, unknownKey: () => ({ id: 'anybody', secret: Buffer.of() }) };
const OPEN: Keys = {
  ...LENIENT,
  unsigned: { key: KEYS[0], region: 'eu-west-1', token: undefined },
};
const FIRST = {
  accessKeyId: 'first',
  secretAccessKey: 'secret of first',
  service: 'kms',
  date: new Date(NOW),
};
const HEADERS = { host: 'h', 'x-amz-a': '1', 'x-amz-b': '2', 'x-empty': '' };
const POST = { method: 'POST', path: '/', query: { a: '1', b: '' }, headers: HEADERS, body: '' };
const MISMATCH = /^InvalidSignatureException: The request signature we calculated/;
const INCOMPLETE = /^IncompleteSignatureException/;

/** Says who has signed for which region, or else gives the error. */
function verify(request: SentRequest, keys = STRICT, nowMs = NOW): string {
  try {
    const { key, region } = verifySignature(received(request), { keys, service: 'kms', nowMs });
    return `${key.id} in ${region}`;
  } catch (error) {
    const { code, message } = error as { code: string; message: string };
    return `${code}: ${message}`;
  }
}

const inHeader = async (options: SigningOptions = {}): Promise<SentRequest> =>
  onTheWire(POST, await signedHeaders(POST, { ...FIRST, ...options }));
const inQuery = (options = {}): Promise<SentRequest> => presigned(POST, { ...FIRST, ...options });

const adding = (request: SentRequest, ...headers: string[]): SentRequest => ({
  ...request,
  headers: [...request.headers, ...headers],
});
const withTarget = (request: SentRequest, from: string | RegExp, to: string): SentRequest => ({
  ...request,
  target: request.target.replace(from, to),
});

describe.each([
  ['a header', inHeader],
  ['the query', inQuery],
])('a signature in %s', (_, sign) => {
  test("needs its own key's secret, also after the other key was used", async () => {
    const second = { accessKeyId: 'second', secretAccessKey: 'secret of second' };
    for (const keys of [STRICT, LENIENT, OPEN]) {
      expect(verify(await sign(), keys)).toBe('first in us-east-1');
      expect(verify(await sign(second), keys)).toBe('second in us-east-1');
      expect(verify(await sign({ accessKeyId: 'second' }), keys)).toMatch(MISMATCH);
    }
  });

  test('of the same key may have a second region or day, but no other service', async () => {
    expect(verify(await sign())).toBe('first in us-east-1');
    expect(verify(await sign({ region: 'us-west-2' }))).toBe('first in us-west-2');
    expect(verify(await sign({ date: new Date(NOW - 10_000) }))).toBe('first in us-east-1');
    expect(verify(await sign({ service: 's3' }))).toContain("correct service: 'kms'");
  });

  test('covers a second value of a header or a parameter', async () => {
    const request = await sign();
    expect(verify(adding(request, 'host', 'h'))).toMatch(MISMATCH);
    expect(verify(withTarget(request, /$/, '&a=1'))).toMatch(MISMATCH);
  });

  test('must cover the last x-amz- header, also after a session token', async () => {
    const request = adding(await sign(), 'x-amz-security-token', 'token', 'x-amz-c', '3');
    expect(verify(request)).toContain("'x-amz-c' must be a 'SignedHeader'");
  });

  test('needs its last signed header, although that was empty', async () => {
    const request = await sign();
    const headers = request.headers.toSpliced(request.headers.indexOf('x-empty'), 2);
    expect(verify({ ...request, headers })).toMatch(MISMATCH);
  });

  test('allows an empty parameter without its equals sign', async () => {
    expect(verify(withTarget(await sign(), '&b=', '&&b'))).toBe('first in us-east-1');
  });
});

test('a second date, or text before the algorithm, is refused', async () => {
  const request = await inHeader();
  expect(verify(adding(request, 'x-amz-date', DATE))).toMatch(INCOMPLETE);
  const headers = request.headers.map((text) => text.replace(/^AWS4-/, 'X$&'));
  expect(verify({ ...request, headers })).toMatch(INCOMPLETE);
});

test.each([
  '2026-01-02T00:00:05Z',
  'on Fri, 02 Jan 2026 00:00:05 GMT',
  'Fri, 02 Jan 2026 00:00:05 GMT+1',
])('the date %s is refused', async (date) => {
  const request = await inHeader();
  const headers = request.headers.map((text) => (text === DATE ? date : text));
  expect(verify({ ...request, headers })).toContain("Date must be in ISO-8601 'basic format'");
});

test.each([
  ['0', 'Signature expired'],
  ['604800', 'signature we calculated'],
  ['1x', 'should be a number'],
  ['x1', 'should be a number'],
])('a second later, X-Amz-Expires=%s gets "%s"', async (seconds, words) => {
  const request = withTarget(await inQuery(), /(?<=X-Amz-Expires=)\d+/, seconds);
  expect(verify(request, STRICT, NOW + 1_000)).toContain(words);
});

test('a query without X-Amz-Expires lasts five minutes', async () => {
  const request = withTarget(await inQuery(), /&X-Amz-Expires=\d+/, '');
  expect(verify(request, STRICT, NOW + 300_001)).toMatch(/Signature expired.* 5 min/);
});

test('only UNSIGNED-PAYLOAD replaces the hash of an empty body', async () => {
  const hash = 'a'.repeat(64);
  const headers = { host: 'h', 'x-amz-content-sha256': hash };
  expect(verify(await presigned({ ...POST, headers }, FIRST))).toMatch(MISMATCH);
});

describe('where no signature is required', () => {
  const bare = { method: 'GET', target: '/', headers: [], body: Buffer.of() };

  test.each([
    ['/', /^first in eu-west-1$/],
    ['/?X-Amz-Meta=1', /^first in eu-west-1$/],
    ['/?X-Amz-Signature=1', INCOMPLETE],
    ['/?X-Amz-Algorithm=AWS4-HMAC-SHA256', INCOMPLETE],
  ])('%s gets %s', (target, expected) => {
    expect(verify({ ...bare, target }, OPEN)).toMatch(expected);
  });

  test.each([
    ['20260102/us-west-2/kms', [], /^anybody in us-west-2$/],
    ['20260102/local/kms', [], /^anybody in eu-west-1$/],
    ['20260102/us-west-2/s3', [], /correct service: 'kms'/],
    ['20260101/us-west-2/kms', ['x-amz-date', DATE], /Date in Credential scope/],
    ['20260101/us-west-2/kms', ['date', DATE], /Date in Credential scope/],
  ])("an unknown key's scope %s with the headers %j gets %s", (scope, dated, expected) => {
    const credential = `Credential=unknown/${scope}/aws4_request`;
    const authorization = `AWS4-HMAC-SHA256 ${credential}, SignedHeaders=host, Signature=1`;
    expect(verify(adding(bare, ...dated, 'authorization', authorization), OPEN)).toMatch(expected);
  });
});
