import { expect, test } from 'vitest';
import { chooseTests } from '../../../scripts/previous/release-tests.mjs';
import { findTier, listTests, read } from '../../../scripts/testing/test-files.mjs';
import { packageFile } from '../../../src/core/package-file.js';

const FOLLOWS_PAGE = /\bawait expect(?:Walkthrough|Tutorial)\(|\bloadRecipes\(/;
const chosen = chooseTests(packageFile('.'));

test('each slow test that follows a page will run after this version is released', () => {
  const following = listTests().filter(
    (path) => findTier(path) === 'slow' && FOLLOWS_PAGE.test(read(path)),
  );
  expect(following.length).toBeGreaterThan(20);
  expect(following.filter((path) => !chosen.includes(path))).toEqual([]);
});

test('other tests are left out', () => {
  expect(chosen.filter((path) => path.startsWith('test/hsm/'))).toEqual([]);
  expect(chosen.filter((path) => findTier(path) !== 'slow')).toEqual([]);
});
