import { expect, test } from 'vitest';
import { isChosen, listUnusedNames } from '../../../scripts/previous/selection.mjs';
import { findTier, listTests, read } from '../../../scripts/testing/test-files.mjs';

const RUNS_EXAMPLES =
  /^import \{[^}]*\b(?:blocks|expectTutorial|expectWalkthrough|readSteps)\b[^}]*\} from/m;

test("the next release will run every slow test of the manual's examples", () => {
  const tests = listTests().filter(
    (path) => findTier(path) === 'slow' && RUNS_EXAMPLES.test(read(path)),
  );
  expect(tests.length).toBeGreaterThan(20);
  expect(tests.filter((path) => !isChosen(path))).toEqual([]);
});

test('a folder that has moved is noticed', () => {
  const moved = listTests().map((path) => path.replace('test/kits/', 'test/test-kits/'));
  expect(listUnusedNames(moved)).toContain('kits/');
  expect(listUnusedNames(listTests())).not.toContain('kits/');
});
