import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findMountPoint } from '../../../src/core/files/file-identity.js';
import { newHome } from '../../../src/core/home-paths.js';
import { DirectoryOwner } from '../../../src/daemon/s3/directory-owner.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

function prepare() {
  const folder = temporaryDirectory();
  const shell = (script: string) => execFileSync('sh', ['-ec', script], { cwd: folder });
  shell('mkdir -p home/secrets home/inside/id outside/id; ln -s "$PWD/outside" home/link');
  const store = new MemoryStore();
  const start = async (home: string, directory: string, isNewCopy = false) => {
    const owner = new DirectoryOwner(store, newHome(join(folder, home)), join(folder, directory));
    await owner.settle({ isNewCopy });
    return owner;
  };
  return { shell, start };
}

const describeOwner = ({ isShared }: DirectoryOwner): string =>
  isShared ? 'a guest' : 'its owner';

test.each([
  ['true', 'outside/id', 'home', 'outside/id', 'its owner'],
  ['mv home moved', 'outside/id', 'moved', 'outside/id', 'its owner'],
  ['ln -s home alias', 'outside/id', 'alias', 'outside/id', 'its owner'],
  ['cp -a home copy', 'outside/id', 'copy', 'outside/id', 'a guest'],
  ['cp -a home copy; mkdir -p later/id', 'later/id', 'copy', 'later/id', 'a guest'],
  ['cp -a home copy; mv home moved', 'outside/id', 'copy', 'outside/id', 'a guest'],
  ['cp -a home copy', 'home/link/id', 'copy', 'copy/link/id', 'a guest'],
  ['cp -a home copy', 'home/objects/id', 'copy', 'copy/objects/id', 'its owner'],
  ['cp -a home copy', 'home/inside/id', 'copy', 'copy/inside/id', 'its owner'],
  ['cp -a home copy', 'home/inside/id', 'copy', 'home/inside/id', 'a guest'],
  ['cp -a home copy; cp -a outside own', 'outside/id', 'copy', 'own/id', 'its owner'],
  ['mv home old; cp -a old home', 'outside/id', 'home', 'outside/id', 'a guest'],
  ['tar cf h.tar home; rm -r home; tar xf h.tar', 'outside/id', 'home', 'outside/id', 'its owner'],
])('after %s and a start with %s, %s with %s is %s', async (script, first, home, next, role) => {
  const { shell, start } = prepare();
  await start('home', first);
  shell(script);
  expect(describeOwner(await start(home, next))).toBe(role);
  expect(describeOwner(await start(home, next))).toBe(role);
});

test('a copy of an older home stays a guest after its first start', async () => {
  const { start } = prepare();
  expect(describeOwner(await start('home', 'outside/id', true))).toBe('a guest');
  expect(describeOwner(await start('home', 'outside/id'))).toBe('a guest');
});

test('a copy is still a guest after a start with another directory, or none', async () => {
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell('cp -a home copy');
  expect(describeOwner(await start('copy', 'other/id'))).toBe('its owner');
  shell('mv outside unmounted');
  await start('copy', 'outside/id');
  shell('mv unmounted outside');
  expect(describeOwner(await start('copy', 'outside/id'))).toBe('a guest');
});

test('a restored home owns the directory once the original beside it is gone', async () => {
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell('mv home old; cp -a old home');
  expect(describeOwner(await start('home', 'outside/id'))).toBe('a guest');
  shell('rm -r old');
  expect(describeOwner(await start('home', 'outside/id'))).toBe('its owner');
});

test("a copy at the original's path is a guest if it is on another volume", async ({ skip }) => {
  const elsewhere = mkdtempSync('/var/tmp/keyspan-test-');
  onTestFinished(() => rmSync(elsewhere, { recursive: true }));
  skip(statSync(elsewhere).dev === statSync(temporaryDirectory()).dev, 'it needs two volumes');
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell(`cp -a home ${elsewhere}; rm -r home; ln -s ${elsewhere}/home home`);
  expect(describeOwner(await start('home', 'outside/id'))).toBe('a guest');
});

test('a mount point is found even if it is a bind mount on the same disk', () => {
  const folder = realpathSync(temporaryDirectory());
  const mounts = `36 35 98:0 /copy ${folder}/my\\040home rw - ext4 /dev/root rw\n`;
  mkdirSync(join(folder, 'my home/secrets'), { recursive: true });
  expect(findMountPoint(join(folder, 'my home/secrets'), mounts)).toBe(join(folder, 'my home'));
});
