// @module-tag packaging
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { findLastRelease } from '../../../scripts/previous/release.mjs';
import { git } from '../../support/programs/git.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** Creates a repository with a commit for each version. */
function createRepository(versions: readonly string[]) {
  const checkout = temporaryDirectory();
  git(checkout, 'init');
  const commits = versions.map((version, index) => {
    writeFileSync(join(checkout, 'package.json'), JSON.stringify({ version }, undefined, 2));
    git(checkout, 'add', '.');
    git(checkout, 'commit', '--allow-empty', '-m', `Step ${index}`);
    return git(checkout, 'rev-parse', 'HEAD');
  });
  return { checkout, commits };
}

test.each([
  ['the last commit of the earlier version', ['0.8.0', '0.9.0', '0.9.0', '1.0.0', '1.0.0'], 2],
  ['HEAD while the new version is not committed', ['0.8.0', '0.9.0'], 1],
  ['not a prerelease', ['0.9.0', '1.0.0-rc.1', '1.0.0'], 0],
])('the last release is %s', (_what, versions, index) => {
  const { checkout, commits } = createRepository(versions);
  const release = findLastRelease({ checkout, version: '1.0.0' });
  expect(release).toEqual({ commit: commits[index], version: '0.9.0' });
});

test('a shallow clone is told what to fetch, and that is enough', () => {
  const { checkout, commits } = createRepository(['0.9.0', '1.0.0', '1.0.0']);
  const clone = { checkout: temporaryDirectory(), version: '1.0.0' };
  git(clone.checkout, 'clone', '--depth=2', `file://${checkout}`, '.');
  expect(() => findLastRelease(clone)).toThrow('git fetch --unshallow');
  git(clone.checkout, 'fetch', '--unshallow');
  expect(findLastRelease(clone).commit).toBe(commits[0]);
});

test('a copy without any history is told to use a clone', () => {
  const copy = { checkout: temporaryDirectory(), version: '1.0.0' };
  expect(() => findLastRelease(copy)).toThrow('Run this in a clone');
});
