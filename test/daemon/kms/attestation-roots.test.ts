import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeRoot } from '../../../src/cli/kms/attestation.js';
import { readAttestationRoots } from '../../../src/daemon/kms/attestation-roots.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('every certificate in the file is a root, and the file may change at any time', async () => {
  const path = join(temporaryDirectory(), 'roots.pem');
  expect(readAttestationRoots(path)).toEqual([]);
  const [one, other] = [await makeRoot(), await makeRoot()];
  writeFileSync(path, one);
  expect(readAttestationRoots(path)).toHaveLength(1);
  writeFileSync(path, one + other);
  const subjects = readAttestationRoots(path).map(({ subject, ca }) => [subject, ca]);
  const subject = 'O=Keyspan (emulated)\nCN=keyspan.nitro-enclaves';
  expect(subjects).toEqual([
    [subject, true],
    [subject, true],
  ]);
});

test.each([
  ['', /roots.pem cannot be read: it is empty/],
  ['-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----', /CERTIFICATE block is damaged/],
])('a file with %j is refused', (text, why) => {
  const path = join(temporaryDirectory(), 'roots.pem');
  writeFileSync(path, text);
  expect(() => readAttestationRoots(path)).toThrow(why);
});

test('a folder is refused', () => {
  expect(() => readAttestationRoots(temporaryDirectory())).toThrow(
    /cannot be read: it is a folder/,
  );
});
