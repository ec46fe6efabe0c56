import { describe, expect, test } from 'vitest';
import { newGrantId, newKmsKeyId } from '../../../../src/core/ids.js';
import { GrantTokens } from '../../../../src/aws/kms/tokens/grant-tokens.js';
import { KEYSPACE } from '../../../../src/store/keyspace.js';
import { InstallationKey, Sealer } from '../../../../src/store/sealed.js';

const sealer = (fill: number): Sealer => new Sealer(new InstallationKey(Buffer.alloc(32, fill)));
const path = KEYSPACE.kmsGrant('111122223333', 'us-east-1', newKmsKeyId(), newGrantId());
const tokens = new GrantTokens(sealer(1));

test('a token identifies its grant, and is different each time', () => {
  const token = tokens.issue(path);
  expect(token).toMatch(/^[\w-]+$/);
  expect(tokens.issue(path)).not.toBe(token);
  expect(tokens.read(token)).toBe(path);
  expect(tokens.read(tokens.issue(path))).toBe(path);
  expect(new GrantTokens(sealer(1)).read(token)).toBe(path);
  expect(Buffer.from(token, 'base64').toString('latin1')).not.toContain('grant');
});

test('a token in the standard alphabet of base64, as 0.17.0 issued it, still works', () => {
  const older = Array.from({ length: 20 }, () =>
    Buffer.from(tokens.issue(path), 'base64url').toString('base64'),
  );
  expect(older.join('')).toMatch(/[+/]/);
  expect(new Set(older.map((token) => tokens.read(token)))).toEqual(new Set([path]));
});

describe('an invalid token is refused', () => {
  const token = tokens.issue(path);
  const bytes = Buffer.from(token, 'base64');
  const damaged = bytes.map((byte, index) => (index === 40 ? byte ^ 1 : byte));
  test.each<[string, string]>([
    ['a string that is not a token', 'not-a-token'],
    ['invalid base64', '!'],
    ['a damaged token', Buffer.from(damaged).toString('base64')],
    ['a truncated token', bytes.subarray(0, 60).toString('base64')],
    ["another installation's token", new GrantTokens(sealer(2)).issue(path)],
    [
      'data encrypted for another purpose',
      Buffer.from(sealer(1).seal(Buffer.from(`\u0001${path}`), 'access-key/A')).toString('base64'),
    ],
    [
      'an unknown version',
      Buffer.from(sealer(1).seal(Buffer.of(2, 1), 'kms/grant-token')).toString('base64'),
    ],
  ])('%s', (_, given) => {
    expect(() => tokens.read(given)).toThrow(
      expect.objectContaining({ code: 'InvalidGrantTokenException' }),
    );
  });
});
