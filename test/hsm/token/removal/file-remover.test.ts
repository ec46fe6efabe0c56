import { copyFileSync, existsSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { newMaskingKeyId } from '../../../../src/core/ids.js';
import { createMaskingKeys } from '../../../../src/hsm/token/keys/masking-keys.js';
import {
  generateSessionKey,
  unwrapToToken,
  wrapKey,
} from '../../../../src/hsm/token/keys/wrapping.js';
import { createData, destroyStored } from '../../../../src/hsm/token/objects.js';
import { FileRemover } from '../../../../src/hsm/token/removal/file-remover.js';
import { toLockFile } from '../../../../src/hsm/token/softhsm.js';
import { TokenFiles } from '../../../../src/hsm/token/token-files.js';
import type { Handle } from '../../../../src/hsm/token/token.js';
import { objectFiles, tokenFolder } from '../../../support/hsm/object-files.js';
import { TokenFixture } from '../../../support/hsm/token-fixture.js';
import { listData, listKeys } from '../../../support/hsm/token-state.js';

const SMALL = 250;

let fixture: TokenFixture;
let remover: FileRemover;
beforeEach(() => {
  fixture = TokenFixture.ready();
  remover = new FileRemover(fixture.token, fixture.userPin);
  fixture.token.remover = remover;
  for (let count = 0; count < SMALL; count += 1) {
    createData(fixture.token, { application: 'filler', label: 'a', value: Buffer.of(count) });
  }
});
afterEach(() => fixture[Symbol.dispose]());

interface Stored {
  readonly handle: Handle;
  readonly path: string;
}

function track(write: () => Handle): Stored {
  const before = new Set(objectFiles(fixture.directory));
  const handle = write();
  return { handle, path: objectFiles(fixture.directory).find((path) => !before.has(path)) ?? '' };
}

const storeData = (value: string, application = 'test'): Stored =>
  track(() => createData(fixture.token, { application, label: 'a', value: Buffer.from(value) }));

function storeKeys(records: string[]): Stored[] {
  const { token } = fixture;
  const { wrap } = createMaskingKeys(token, fixture, newMaskingKeyId());
  const blob = wrapKey(token, wrap, generateSessionKey(token));
  return records.map((record) =>
    track(() => unwrapToToken(token, wrap, blob, { recordBytes: Buffer.from(record), label: 'a' })),
  );
}

function listFiles(): string[] {
  const folder = tokenFolder(fixture.directory);
  return readdirSync(folder).map((name) => join(folder, name));
}

const listFilesWithout = ({ path }: Stored): string[] =>
  listFiles().filter((file) => file !== path && file !== toLockFile(path));

test('exactly the files of the object are removed, which is no damage', () => {
  const keys = storeKeys(['first', 'second']);
  const data = [storeData('first'), storeData('first', 'other'), storeData('x'.repeat(70_000))];
  const files = new TokenFiles(fixture.directory);
  for (const object of [...keys, ...data]) {
    const expected = listFilesWithout(object);
    expect(remover.remove(object.handle)).toBe(true);
    expect(listFiles()).toEqual(expected);
  }
  expect([...listKeys(fixture.token), ...listData(fixture.token, 'test')]).toEqual([]);
  expect(files.findDamage(SMALL)).toEqual([]);
  expect(fixture.restart()).toEqual([]);
  expect(listData(fixture.token, 'filler')).toHaveLength(SMALL);
});

test('files are removed only while the token has more than 250 objects', () => {
  const fillers = listData(fixture.token, 'filler').slice(0, 2);
  storeData('one more');
  expect(fillers.map(({ handle }) => remover.remove(handle))).toEqual([true, false]);
  expect(remover.remove(storeData('one more again').handle)).toBe(true);
});

test('an object can be stored and removed again and again', () => {
  for (let round = 0; round < 3; round += 1) {
    expect(remover.remove(storeData('same').handle)).toBe(true);
  }
});

test.each([
  { doomed: 'older', isOlderIndexed: false },
  { doomed: 'newer', isOlderIndexed: false },
  { doomed: 'older', isOlderIndexed: true },
  { doomed: 'newer', isOlderIndexed: true },
] as const)('the other copy of an object stays: %o', ({ doomed, isOlderIndexed }) => {
  const older = storeData('same');
  // after a removal the folder is watched, so the index learns of the newer file too late
  if (isOlderIndexed) destroyStored(fixture.token, storeData('other').handle);
  const object = { older, newer: storeData('same') }[doomed];
  const files = new TokenFiles(fixture.directory);
  const expected = listFilesWithout(object);
  destroyStored(fixture.token, object.handle);
  expect(listFiles()).toEqual(expected);
  expect(listData(fixture.token, 'test')).toHaveLength(1);
  expect(files.findDamage(SMALL + 1)).toEqual([]);
});

test('a file that has got other content since it was indexed is left to the module', () => {
  const [first, second] = [storeData('first'), storeData('second')];
  while (remover.indexSome(100));
  copyFileSync(second.path, first.path);
  expect(remover.remove(first.handle)).toBe(false);
  expect(existsSync(first.path)).toBe(true);
});

test('the module destroys the objects of a token whose files we cannot decrypt', () => {
  const object = storeData('value');
  fixture.token.remover = new FileRemover(fixture.token, Buffer.from('another-pin'));
  expect(fixture.token.remover.remove(object.handle)).toBe(false);
  destroyStored(fixture.token, object.handle);
  expect(existsSync(object.path)).toBe(false);
});

test('the next start deletes a file that a killed process had set aside', () => {
  const aside = join(tokenFolder(fixture.directory), 'removed');
  renameSync(storeData('value').path, aside);
  fixture.restart();
  fixture.token.remover = new FileRemover(fixture.token, fixture.userPin);
  expect(existsSync(aside)).toBe(false);
});
