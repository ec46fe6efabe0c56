import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';

const [, ...releases] = readFileSync(packageFile('CHANGELOG.md'), 'utf8').split(/^## /m);

test('each release in the changelog begins with its headlines', () => {
  // a version that has just been begun has nothing to list
  const written = releases.filter((text) => !/^\S+ \(unreleased\)\s*$/.test(text));
  expect(written).not.toEqual([]);
  const others = written.filter((text) => !/^.+\n\n### Headlines\n\n- /.test(text));
  expect(others.map((text) => text.split('\n')[0])).toEqual([]);
});

test('no release has more than five headlines', () => {
  const countHeadlines = (text: string): number =>
    text.split(/^### /m)[1]?.match(/^- /gm)?.length ?? 0;
  const crowded = releases.filter((text) => countHeadlines(text) > 5);
  expect(crowded.map((text) => text.split('\n')[0])).toEqual([]);
});
