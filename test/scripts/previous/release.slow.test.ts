// @module-tag packaging
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findRelease } from '../../../scripts/previous/release.mjs';
import { git } from '../../support/programs/git.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const setVersion = (root: string, version: string) =>
  writeFileSync(join(root, 'package.json'), JSON.stringify({ version }, undefined, 2));

/** @param history a version for each commit, which may be followed by a tag */
function createRepository(history: readonly string[]) {
  const root = temporaryDirectory();
  git(root, 'init');
  const commits = history.map((step, index) => {
    const [version, tag] = step.split(' ');
    setVersion(root, version);
    git(root, 'add', '.');
    git(root, 'commit', '--allow-empty', '-m', `Step ${index}`);
    if (tag) git(root, 'tag', tag);
    return git(root, 'rev-parse', 'HEAD');
  });
  return { root, commits };
}

test.each([
  ['the last commit of the earlier version', ['0.8.0', '0.9.0', '0.9.0', '0.10.0', '0.10.0'], 2],
  ['a tag, and not a later commit of its version', ['0.9.0 v0.9.0', '0.9.0', '0.10.0'], 0],
  ['a tag of the current version', ['0.8.0', '0.9.0 v0.9.0', '0.9.0'], 1],
  ['not the tag that is being released', ['0.9.0 v0.9.0', '0.10.0 v0.10.0'], 0],
  ['not a tag from before an untagged version', ['0.8.0 v0.8.0', '0.9.0', '0.10.0'], 1],
  ['not a prerelease', ['0.9.0', '1.0.0-rc.1 v1.0.0-rc.1', '1.0.0'], 0],
])('the last release is %s', (_what, history, index) => {
  const { root, commits } = createRepository(history);
  expect(findRelease(root, '')).toMatchObject({ commit: commits[index], isLast: true });
});

test('HEAD is the last release once the working tree has a new version', () => {
  const { root, commits } = createRepository(['0.8.0', '0.9.0']);
  setVersion(root, '0.10.0');
  expect(findRelease(root, '').commit).toBe(commits[1]);
});

test('a revision names another release', () => {
  const { root, commits } = createRepository(['0.8.0', '0.9.0', '0.10.0']);
  expect(findRelease(root, 'HEAD~2')).toEqual({
    commit: commits[0],
    version: '0.8.0',
    isLast: false,
  });
  expect(() => findRelease(root, 'v0.1.0')).toThrow('Fetch it with: git fetch --tags');
});

test('a shallow clone is told what to fetch, and that is enough', () => {
  const { root, commits } = createRepository(['0.9.0', '0.10.0', '0.10.0']);
  const clone = temporaryDirectory();
  git(clone, 'clone', '--depth=2', `file://${root}`, '.');
  const command = 'git fetch --unshallow --tags';
  expect(() => findRelease(clone, '')).toThrow(`Fetch it with: ${command}`);
  execFileSync('sh', ['-c', command], { cwd: clone, stdio: 'ignore' });
  expect(findRelease(clone, '').commit).toBe(commits[0]);
});

test('a copy without any history is told to use a clone', () => {
  const root = temporaryDirectory();
  setVersion(root, '0.10.0');
  expect(() => findRelease(root, '')).toThrow('Run this in a clone');
});
