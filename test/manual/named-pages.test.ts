// Users follow these names from messages, logs or a search, so they must
// keep leading to the right place when the manual is rearranged.
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { anchorsIn, readFiles } from '../support/tidy.js';

/** What the messages, help texts and console of 0.9.0 name. They quote a heading by its text. */
const IN_MESSAGES = [
  'guides/external-key-stores.md',
  'guides/hsm-users.md#require-approvals',
  'guides/kms.md#nitro-enclaves',
  'guides/seeds.md',
  'guides/several-machines.md',
  'guides/test-kits.md',
  'guides/verdicts-without-wrapping.md#wrapping-containers',
  'reference/configuration.md',
  'reference/errors.md',
  'troubleshooting.md#a-client-calls-the-real-aws',
  'troubleshooting.md#a-client-refuses-the-certificate',
  'troubleshooting.md#a-slow-start',
  'troubleshooting.md#accessdenied',
  'troubleshooting.md#no-call-arrives',
];

const hasTarget = (link: string): boolean => {
  const [page = '', anchor] = link.split('#');
  const path = packageFile(`docs/${page}`);
  if (!existsSync(path)) return false;
  return anchor === undefined || anchorsIn(readFileSync(path, 'utf8')).includes(anchor);
};

test('the manual has what the messages of 0.9.0 name', () => {
  expect(IN_MESSAGES.filter((link) => !hasTarget(link))).toEqual([]);
});

const FOLDERS = ['src', 'scripts', 'kits', 'jce', 'native-config', 'container', 'examples', 'docs'];
const PAGE = /\bdocs\/((?:guides|reference|tutorials)\/[\w.-]+\.md(?:#[\w-]+)?)(?:, "(.+?)")?/g;

test("it has every page and heading that today's messages, comments and examples name", () => {
  const named = readFiles(packageFile('.').replace(/\/$/, ''), FOLDERS).flatMap(({ text }) =>
    [...text.matchAll(PAGE)].map(([, link, heading]) =>
      heading === undefined ? link : `${link}#${anchorsIn(`# ${heading}`)[0]}`,
    ),
  );
  expect(named.length).toBeGreaterThan(50);
  expect(named.filter((link) => !hasTarget(link))).toEqual([]);
});
