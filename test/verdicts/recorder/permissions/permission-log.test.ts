import { expect, test } from 'vitest';
import { parsePrincipal } from '../../../../src/auth/principal.js';
import { LIMITS } from '../../../../src/core/limits.js';
import { PermissionLog } from '../../../../src/verdicts/recorder/permissions/permission-log.js';

test('large entries reach a limit in bytes long before the one in entries', () => {
  const log = new PermissionLog();
  const principal = parsePrincipal('arn:aws:iam::123456789012:root');
  const keyTags = Array.from({ length: 50 }, (_, i) => ({ key: `${i}`, value: 'v'.repeat(256) }));
  for (let i = 0; i < 2_000; i++) {
    const request = {
      principal,
      action: 'kms:Encrypt',
      resource: `key/${i}`,
      context: () => new Map(),
    };
    log.note({ request, policies: { identity: [] }, link: i, keyTags });
    log.noteOutcome({ requestId: i, caller: { principal }, door: 'aws' });
  }
  expect(log.used.isTruncated).toBe(true);
  expect(JSON.stringify(log.used).length).toBeLessThan(
    1.01 * LIMITS.recorded_permissions_max_bytes,
  );
});

test('a known permission is recorded again if the log is cleared during its request', () => {
  const log = new PermissionLog();
  const principal = parsePrincipal('arn:aws:iam::123456789012:root');
  const request = { principal, action: 'kms:Encrypt', resource: 'key/1', context: () => new Map() };
  const finish = (requestId: string) =>
    log.noteOutcome({ requestId, caller: { principal }, door: 'aws' });
  for (const link of ['a', 'b', 'c']) log.note({ request, policies: { identity: [] }, link });
  expect(finish('a')?.uses).toHaveLength(1);
  expect(finish('b')).toBeUndefined();
  log.clear();
  expect(finish('c')?.uses).toHaveLength(1);
});
