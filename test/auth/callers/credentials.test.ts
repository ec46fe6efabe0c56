import { describe, expect, test } from 'vitest';
import { isAccessKeyId, isSecretAccessKey } from '../../../src/core/ids.js';
import {
  decodeAccessKey,
  encodeAccessKey,
  signerFor,
  type AccessKey,
} from '../../../src/auth/callers/credentials.js';
import { parsePrincipal } from '../../../src/auth/principal.js';

const principal = parsePrincipal('arn:aws:iam::123456789012:root');
const key: AccessKey = {
  id: 'AKIDEXAMPLE',
  secret: Buffer.from('wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY'),
  principal,
};

test('the signing key changes with the date, region, service or secret', () => {
  const scope = { date: '20150830', region: 'us-east-1', service: 'iam' };
  const others = [
    signerFor(key, scope),
    signerFor(key, { ...scope, date: '20150831' }),
    signerFor(key, { ...scope, region: 'us-east-2' }),
    signerFor(key, { ...scope, service: 'kms' }),
    signerFor({ ...key, secret: Buffer.from('other') }, scope),
  ].map(({ sign }) => sign(''));
  expect(new Set(others).size).toBe(others.length);
  for (let day = 0; day < 100; day += 1) signerFor(key, { ...scope, date: String(day) });
  expect(signerFor(key, scope).sign('')).toBe(others[0]);
});

describe('a stored access key', () => {
  test('can be read back', () => {
    const stored = { ...key, active: false, createdAt: 1_800_000_000 };
    const read = decodeAccessKey(key.id, encodeAccessKey(stored));
    expect({ ...read, secret: Buffer.from(read.secret) }).toEqual(stored);
  });

  test('in the first format version is active', async () => {
    const { encodeCborItem } = await import('../../../src/core/cbor/encode.js');
    const first = { v: 1, principal: principal.arn, secret: Buffer.from('x') };
    expect(decodeAccessKey('AKID', encodeCborItem(first))).toMatchObject({ active: true });
  });

  test.each([
    ['another version', { v: 3, principal: principal.arn, secret: Buffer.from('x') }],
    ['no principal', { v: 1, principal: 'root', secret: Buffer.from('x') }],
    ['no secret', { v: 1, principal: principal.arn }],
  ])('is refused with %s', async (_, fields) => {
    const { encodeCborItem } = await import('../../../src/core/cbor/encode.js');
    expect(() => decodeAccessKey('AKID', encodeCborItem(fields))).toThrow(
      expect.objectContaining({ code: 'StoreCorrupt' }),
    );
  });
});

test('the format of access key ids and secrets is validated', () => {
  expect(['test', 'AKIAIOSFODNN7EXAMPLE', 'a_b'].every(isAccessKeyId)).toBe(true);
  expect(['', 'ab', 'a b c', 'a/bc', 'x'.repeat(129)].some(isAccessKeyId)).toBe(false);
  expect(['test', 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY'].every(isSecretAccessKey)).toBe(true);
  expect(['', 'a b', 'ä', 'x'.repeat(129)].some(isSecretAccessKey)).toBe(false);
});
