import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { newHsmId, newHsmKeyId } from '../../../src/core/ids.js';
import {
  readManifest,
  writeManifest,
  type Manifest,
  type KeyNote,
  type ManifestLocation,
} from '../../../src/hsm/state/manifest.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const userPin = Buffer.from('a pin of the token');
let location: ManifestLocation;
let path: string;
const noted = (revision: number): KeyNote => ({
  revision,
  proof: Buffer.alloc(16, revision),
  digest: Buffer.alloc(revision > 1 ? 32 : 0, revision),
});
const keys = new Map([1, 2, 7].map((revision) => [newHsmKeyId(), noted(revision)]));
const manifest: Manifest = {
  fingerprint: 'c1',
  stamp: 2 ** 40 + 3,
  keys,
  dataObjects: { facts: [{ id: 'epoch', revision: 4, body: Buffer.from([1, 2]) }], users: [] },
};
beforeEach(() => {
  location = { directory: temporaryDirectory(), hsm: newHsmId(), userPin };
  path = join(location.directory, 'manifest');
  writeManifest(location, manifest);
});

test('a manifest can be read back', () => {
  const read = readManifest(location, 'c1');
  expect(read).toMatchObject({ fingerprint: 'c1', stamp: manifest.stamp });
  const notes = [...(read?.keys ?? [])].map(([id, { revision, proof, digest }]) => [
    id,
    { revision, proof: Buffer.from(proof), digest: Buffer.from(digest) },
  ]);
  expect(notes).toEqual([...keys]);
  expect(read?.dataObjects['users']).toEqual([]);
  expect(read?.dataObjects['facts']).toMatchObject([{ id: 'epoch', revision: 4 }]);
});

test("a manifest is ignored after the token's files change", () => {
  expect(readManifest(location, 'c2')).toBeUndefined();
});

test('a manifest is ignored if it is missing, modified, or from another HSM or PIN', () => {
  expect(readManifest({ ...location, hsm: newHsmId() }, 'c1')).toBeUndefined();
  expect(readManifest({ ...location, userPin: Buffer.from('another') }, 'c1')).toBeUndefined();
  expect(readManifest({ ...location, directory: temporaryDirectory() }, 'c1')).toBeUndefined();
  const file = readFileSync(path);
  for (const at of [0, 1, 13, 29, file.length - 1]) {
    const changed = Buffer.from(file);
    changed[at] = (changed[at] ?? 0) ^ 1;
    writeFileSync(path, changed);
    expect(readManifest(location, 'c1'), `byte ${at}`).toBeUndefined();
  }
  writeFileSync(path, file.subarray(0, 20));
  expect(readManifest(location, 'c1')).toBeUndefined();
  writeFileSync(path, file);
  expect(readManifest(location, 'c1')).toBeDefined();
});

test('a manifest is encrypted, and only its owner can read it', () => {
  expect(readFileSync(path).includes('epoch')).toBe(false);
});
