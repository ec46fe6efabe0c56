import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { findMountPoint } from '../../../src/core/files/file-identity.js';
import { newHome } from '../../../src/core/home-paths.js';
import { DirectoryOwner } from '../../../src/daemon/s3/directory-owner.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { refused } from '../../support/refusal.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Creates another installation at the original's path. */
const NEW_HOME = 'mkdir -p home/secrets home/store; echo other > home/store/store.db';

function prepare() {
  const folder = realpathSync(temporaryDirectory());
  const shell = (script: string) => execFileSync('sh', ['-ec', script], { cwd: folder });
  shell('mkdir -p home/secrets home/inside/id outside/id; ln -s "$PWD/outside" home/link');
  const store = new MemoryStore();
  shell(`mkdir home/store; echo ${store.id} > home/store/store.db`);
  const start = async (home: string, directory: string, isNewCopy = false) => {
    const owner = new DirectoryOwner(store, newHome(join(folder, home)), join(folder, directory));
    await owner.settle({ isNewCopy });
    return owner;
  };
  return { folder, shell, start };
}

function describeOwner({ isShared, missingOwner }: DirectoryOwner): string {
  if (missingOwner !== undefined) return 'a successor';
  return isShared ? 'a guest' : 'its owner';
}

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
  ['mv home old; cp -a old home', 'outside/id', 'old', 'outside/id', 'a guest'],
  ['mkdir far; mv home far', 'outside/id', 'far/home', 'outside/id', 'its owner'],
  [`mv home moved; ${NEW_HOME}`, 'outside/id', 'moved', 'outside/id', 'its owner'],
  ['cp -a home copy; rm -r home', 'outside/id', 'copy', 'outside/id', 'a successor'],
  [`cp -a home copy; rm -r home; ${NEW_HOME}`, 'outside/id', 'copy', 'outside/id', 'a successor'],
  ['cp -a home copy; rm -r home/store', 'outside/id', 'copy', 'outside/id', 'a guest'],
  ['cp -a home copy; rm -r home; cp -a copy home', 'outside/id', 'copy', 'outside/id', 'a guest'],
  ['cp -al home copy; rm -r home; cp -al copy home', 'outside/id', 'copy', 'outside/id', 'a guest'],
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

test("a copy at the original's path is not the owner on another volume", async ({ skip }) => {
  const elsewhere = mkdtempSync('/var/tmp/keyspan-test-');
  onTestFinished(() => rmSync(elsewhere, { recursive: true }));
  skip(statSync(elsewhere).dev === statSync(temporaryDirectory()).dev, 'it needs two volumes');
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell(`cp -a home ${elsewhere}; rm -r home; ln -s ${elsewhere}/home home`);
  expect(describeOwner(await start('home', 'outside/id'))).toBe('a successor');
});

test('a link that is pointed at a copy does not make it the owner', async () => {
  const { shell, start } = prepare();
  shell('mkdir links; ln -s ../home links/current');
  await start('links/current', 'outside/id');
  shell('cp -a home copy; ln -sfn ../copy links/current');
  expect(describeOwner(await start('links/current', 'outside/id'))).toBe('a guest');
});

test('a home that was renamed while its directory was away is still found', async () => {
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell('mv outside unmounted; mkdir far; mv home far');
  await start('far/home', 'outside/id');
  shell('mv unmounted outside; cp -a far/home copy');
  expect(describeOwner(await start('copy', 'outside/id'))).toBe('a guest');
  expect(describeOwner(await start('far/home', 'outside/id'))).toBe('its owner');
});

test('a claim is refused while the original exists', async () => {
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell('cp -a home copy');
  const copy = await start('copy', 'outside/id');
  await expect(copy.claim()).rejects.toThrow(refused('KeyspanRefused'));
  expect(describeOwner(copy)).toBe('a guest');
});

test('a damaged claim makes even the owner a guest', async () => {
  const { shell, start } = prepare();
  const owner = await start('home', 'outside/id');
  shell('echo damaged > outside/id/owner.json');
  await expect(owner.settle({ isNewCopy: false })).rejects.toThrow('owner.json cannot be read');
  expect(describeOwner(owner)).toBe('a guest');
});

test('a claim does not apply to a copy of the directory', async () => {
  const { shell, start } = prepare();
  await start('home', 'outside/id');
  shell('cp -a home first; cp -a first second; rm -r home');
  await (await start('first', 'outside/id')).claim();
  shell('cp -a outside own');
  expect(describeOwner(await start('second', 'outside/id'))).toBe('a guest');
  expect(describeOwner(await start('second', 'own/id'))).toBe('its owner');
});

const SNAPSHOT =
  'mkdir upper work; mount -t overlay -o lowerdir=home,upperdir=upper,workdir=work overlay mount';
const BIND = 'mount --bind home mount';

test.for([
  ['a snapshot', SNAPSHOT, 'a guest'],
  ['a snapshot of a renamed home', `${SNAPSHOT}; mv home old`, 'a guest'],
  ['a snapshot of a missing home', `${SNAPSHOT}; mkdir far; mv home far`, 'a successor'],
  ['a bind mount', BIND, 'its owner'],
  ['a bind mount of a restored home', `cp -a home h; rm -r home; mv h home; ${BIND}`, 'its owner'],
] as const)('%s, mounted with %s, is %s', async ([, script, role], { skip }) => {
  const { folder, shell, start } = prepare();
  await start('home', 'outside/id');
  shell('mkdir mount');
  const { status } = spawnSync('sh', ['-ec', script], { cwd: folder });
  onTestFinished(() => void spawnSync('umount', [join(folder, 'mount')]));
  skip(status !== 0, 'it needs the right to mount');
  expect(describeOwner(await start('mount', 'outside/id'))).toBe(role);
  expect(describeOwner(await start('mount', 'outside/id'))).toBe(role);
});

test('a mount point is found even if it is a bind mount on the same disk', () => {
  const folder = realpathSync(temporaryDirectory());
  const mounts = `36 35 98:0 /copy ${folder}/my\\040home rw - ext4 /dev/root rw\n`;
  mkdirSync(join(folder, 'my home/secrets'), { recursive: true });
  expect(findMountPoint(join(folder, 'my home/secrets'), mounts)).toBe(join(folder, 'my home'));
});
