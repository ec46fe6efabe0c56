// Users follow these names from messages, logs or a search, so they must
// keep leading to the right place when the manual is rearranged.
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { anchorsIn, readFiles } from '../support/tidy.js';

const hasTarget = (link: string): boolean => {
  const [page = '', anchor] = link.split('#');
  const path = packageFile(`docs/${page}`);
  if (!existsSync(path)) return false;
  return anchor === undefined || anchorsIn(readFileSync(path, 'utf8')).includes(anchor);
};

const FOLDERS = ['src', 'scripts', 'kits', 'jce', 'native-config', 'container', 'examples', 'docs'];
const PAGE = /\bdocs\/((?:guides|reference|tutorials)\/[\w.-]+\.md(?:#[\w-]+)?)(?:, "(.+?)")?/g;

test('the manual has every page and heading that messages, comments and examples name', () => {
  const named = readFiles(packageFile('.').replace(/\/$/, ''), FOLDERS).flatMap(({ text }) =>
    [...text.matchAll(PAGE)].map(([, link, heading]) =>
      heading === undefined ? link : `${link}#${anchorsIn(`# ${heading}`)[0]}`,
    ),
  );
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter((link) => !hasTarget(link))).toEqual([]);
});
