import { expect, test } from 'vitest';
import { XKS_RESPONSES } from '../../../src/protocol/xks/responses.js';

const base64 = (length: number): string => Buffer.alloc(length).toString('base64');
const parts = {
  ciphertext: base64(8),
  initializationVector: base64(12),
  authenticationTag: base64(16),
};

test('null counts as absent, which only an optional field may be', () => {
  const nulls = { ciphertextMetadata: null, ciphertextDataIntegrityValue: null };
  expect(XKS_RESPONSES.Encrypt({ ...parts, ...nulls })).toEqual(XKS_RESPONSES.Encrypt(parts));
  expect(() => XKS_RESPONSES.Encrypt({ ...parts, ciphertext: null })).toThrow('ciphertext');
});
