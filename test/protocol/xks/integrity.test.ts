import { expect, test } from 'vitest';
import { boundData, integrityValue } from '../../../src/protocol/xks/integrity.js';

const hex = (text: string): Uint8Array => Buffer.from(text, 'hex');
const additionalAuthenticatedData = Buffer.from('project=nile,department=marketing');
const ciphertextMetadata = Buffer.from('key_version=1');

test("the integrity value matches the specification's example", () => {
  const value = integrityValue({
    additionalAuthenticatedData,
    ciphertextMetadata,
    initializationVector: hex('1ccae5470f39700254779031'),
    ciphertext: hex('821c642b5b71783367deaf18'),
    authenticationTag: hex('bc1c4dda7707d6812447c5955e99b261'),
  });
  expect(Buffer.from(value).toString('base64')).toBe(
    'qHA/ImC9h5HsLRXqCyPmWgYx7tzyoTplzILbP0fPXsc=',
  );
});

test('metadata is bound together with the additional data, each prefixed with its length', () => {
  const bound = (parts: Parameters<typeof boundData>[0]): string =>
    Buffer.from(boundData(parts)).toString('latin1');
  expect(bound({ additionalAuthenticatedData, ciphertextMetadata })).toBe(
    '\0\x21project=nile,department=marketing\x0dkey_version=1',
  );
  expect(bound({ ciphertextMetadata })).toBe('\0\0\x0dkey_version=1');
  expect(bound({ additionalAuthenticatedData })).toBe('project=nile,department=marketing');
  expect(bound({})).toBe('');
});
