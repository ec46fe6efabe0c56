import { expect, test } from 'vitest';
import { readXksPath, writeXksPath, type XksTarget } from '../../../src/protocol/xks/operations.js';

const PATHS: [string, XksTarget][] = [
  ['/kms/xks/v1/health', { uriPath: '/kms/xks/v1', operation: 'GetHealthStatus' }],
  ['/a-b/c/kms/xks/v1/health', { uriPath: '/a-b/c/kms/xks/v1', operation: 'GetHealthStatus' }],
  [
    '/kms/xks/v1/keys/a.B_c-1/metadata',
    { uriPath: '/kms/xks/v1', operation: 'GetKeyMetadata', keyId: 'a.B_c-1' },
  ],
  ['/kms/xks/v1/keys/1/encrypt', { uriPath: '/kms/xks/v1', operation: 'Encrypt', keyId: '1' }],
  [
    '/t/kms/xks/v1/keys/health/decrypt',
    { uriPath: '/t/kms/xks/v1', operation: 'Decrypt', keyId: 'health' },
  ],
];

test.each(PATHS)('%s names its tenant, operation and key', (path, target) => {
  expect(readXksPath(path)).toEqual(target);
  expect(writeXksPath(target)).toBe(path);
});

test.each([
  '/',
  '/kms/xks/v1',
  '/kms/xks/v2/health',
  '/kms/xks/v1/health/',
  '/kms/xks/v1/health?a=b',
  'x/kms/xks/v1/health',
  '/a%20b/kms/xks/v1/health',
  '/kms/xks/v1/keys//encrypt',
  '/kms/xks/v1/keys/../encrypt',
  '/kms/xks/v1/keys/a/b/encrypt',
  '/kms/xks/v1/keys/a/sign',
  '/kms/xks/v1/keys/a/constructor',
  `/kms/xks/v1/keys/${'a'.repeat(129)}/encrypt`,
])('%s is not a path of the API', (path) => {
  expect(readXksPath(path)).toBeUndefined();
});
