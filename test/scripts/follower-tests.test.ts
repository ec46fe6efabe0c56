import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { listFollowerTests, PLACES, FOLLOWER_SAMPLE } from '../support/runner/follower-tests.js';
import { ImportGraph } from '../support/runner/import-graph.js';
import { readFiles } from '../support/runner/tidy.js';

test('no test drops out of the runs through a follower because its file has moved', () => {
  const files = readFiles(packageFile('.').replace(/\/$/, ''), ['test']);
  const selected = listFollowerTests(files, new ImportGraph(files)).map(({ path }) => path);
  expect(selected).toEqual(expect.arrayContaining([...FOLLOWER_SAMPLE]));
  expect(PLACES.filter((place) => !selected.some((path) => path.startsWith(place)))).toEqual([]);
});
