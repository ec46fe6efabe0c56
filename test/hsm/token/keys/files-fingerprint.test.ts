// @module-tag disk
import { mkdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import {
  computeFingerprint,
  hasTornFiles,
} from '../../../../src/hsm/token/keys/files-fingerprint.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

let directory: string;
const file = (name: string): string => join(directory, 'tokens', 'one', name);
beforeEach(() => {
  directory = temporaryDirectory();
  mkdirSync(join(directory, 'tokens', 'one'), { recursive: true });
  for (const name of ['a.object', 'b.object', 'token.object', 'a.lock']) {
    writeFileSync(file(name), `content of ${name}`);
  }
});

test('the fingerprint is the same until an object file changes', () => {
  const fingerprint = computeFingerprint(directory);
  readFileSync(file('a.object'));
  writeFileSync(file('token.object'), 'logins are counted here');
  writeFileSync(file('a.lock'), '');
  writeFileSync(file('generation'), '1');
  expect(computeFingerprint(directory)).toBe(fingerprint);
  expect(computeFingerprint(temporaryDirectory())).not.toBe(fingerprint);
});

test.each<[string, () => void]>([
  ['cut', () => truncateSync(file('a.object'), 3)],
  ['deleted', () => rmSync(file('b.object'))],
  ['added', () => writeFileSync(file('c.object'), '')],
  [
    'replaced by an identical file',
    () => {
      writeFileSync(file('x'), readFileSync(file('a.object')));
      renameSync(file('x'), file('a.object'));
    },
  ],
  ['renamed', () => renameSync(file('a.object'), file('d.object'))],
])('the fingerprint changes when a file is %s', (_, touch) => {
  const fingerprint = computeFingerprint(directory);
  touch();
  expect(computeFingerprint(directory)).not.toBe(fingerprint);
});

test('only files that changed after the given time are checked for damage', () => {
  expect(hasTornFiles(directory, Date.now() - 60_000)).toBe(true);
  expect(hasTornFiles(directory, Date.now() + 60_000)).toBe(false);
});
