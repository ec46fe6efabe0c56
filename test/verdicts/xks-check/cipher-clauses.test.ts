import { expect, test } from 'vitest';
import { sharesIv } from '../../../src/verdicts/xks-check/clauses/cipher-clauses.js';

const createSample = (length: number, version: string) => ({
  plaintext: Buffer.alloc(length),
  ciphertext: Buffer.alloc(length, 7),
  initializationVector: Buffer.alloc(12),
  authenticationTag: Buffer.alloc(16),
  ciphertextMetadata: Buffer.from(version),
});

test.each([
  [1, 'v1', true],
  [1, 'v2', false],
  [32, 'v2', true],
])('%i equal bytes of key stream under v1 and %s show a repeated IV: %s', (length, version, is) => {
  expect(sharesIv(createSample(32, 'v1'), createSample(length, version))).toBe(is);
});
