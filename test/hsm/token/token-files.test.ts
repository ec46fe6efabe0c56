import { rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { createData, destroyObject } from '../../../src/hsm/token/objects.js';
import type { Handle } from '../../../src/hsm/token/token.js';
import { TokenFiles } from '../../../src/hsm/token/token-files.js';
import { flip, objectFiles, tokenFolder, truncate } from '../../support/hsm/object-files.js';
import { TokenFixture } from '../../support/hsm/token-fixture.js';

const write = ({ token }: TokenFixture): Handle =>
  createData(token, { application: 'test', label: 'a', value: Buffer.from('value') });

test('objects that the HSM writes and destroys are no damage, and neither is a login', () => {
  using fixture = TokenFixture.ready();
  const first = write(fixture);
  const files = new TokenFiles(fixture.directory);
  write(fixture);
  files.noteWrite();
  destroyObject(fixture.token, first);
  fixture.restart();
  expect(files.findDamage(1)).toEqual([]);
});

test('changed and missing files are named', () => {
  using fixture = TokenFixture.ready();
  write(fixture);
  const [old = ''] = objectFiles(fixture.directory);
  const files = new TokenFiles(fixture.directory);
  write(fixture);
  files.noteWrite();
  const added = objectFiles(fixture.directory).find((path) => path !== old) ?? '';
  truncate(added, 0.9);
  rmSync(old);
  flip(join(tokenFolder(fixture.directory), 'token.object'), 0.5);
  const expected = [
    `file ${basename(added)} was changed`,
    `file ${basename(old)} is missing`,
    'file token.object was changed',
  ];
  expect(files.findDamage(2).sort()).toEqual(expected.sort());
});

test('other work goes on during a scan, and is not taken for damage', async () => {
  const { token_check_batch_files } = LIMITS;
  Object.assign(LIMITS, { token_check_batch_files: 1 });
  onTestFinished(() => void Object.assign(LIMITS, { token_check_batch_files }));
  using fixture = TokenFixture.ready();
  write(fixture);
  const [damaged = ''] = objectFiles(fixture.directory);
  const doomed = write(fixture);
  const files = new TokenFiles(fixture.directory);
  truncate(damaged, 0.9);

  setImmediate(() => destroyObject(fixture.token, doomed));
  const suspects = await files.findSuspects();
  expect(objectFiles(fixture.directory)).toEqual([damaged]);
  expect(files.findDamage(1, suspects)).toEqual([`file ${basename(damaged)} was changed`]);
});

test('an object that is lost together with its lock file is found by counting', () => {
  using fixture = TokenFixture.ready();
  write(fixture);
  const files = new TokenFiles(fixture.directory);
  const [path = ''] = objectFiles(fixture.directory);
  for (const file of [path, path.replace(/object$/, 'lock')]) rmSync(file);
  expect(files.findDamage(1)).toEqual(['object files are missing']);
});

test('a new file is judged only after another thread has finished writing it', async () => {
  using fixture = TokenFixture.ready();
  const files = new TokenFiles(fixture.directory);
  await files.whileWriting(async () => {
    write(fixture);
    for (const path of objectFiles(fixture.directory)) truncate(path, 0.5);
    expect(files.findDamage(0)).toEqual([]);
  });
  expect(files.findDamage(1)).toEqual([expect.stringContaining('is torn')]);
});
