import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join, normalize } from 'node:path';
import { expect, test } from 'vitest';
import { VARIABLES } from '../../src/installation/client-variables.js';
import { packageFile } from '../../src/core/package-file.js';
import { ALL_SETTINGS } from '../../src/settings/settings.js';
import { anchorsIn, readFiles } from '../support/tidy.js';

const read = (path: string): string => readFileSync(packageFile(path), 'utf8');
const docs = readdirSync(packageFile('docs'), { recursive: true, encoding: 'utf8' }).map(
  (name) => `docs/${name}`,
);
const pages = ['README.md', 'CHANGELOG.md', ...docs.filter((path) => path.endsWith('.md'))];

/** The package's list of the files that npm packs. */
const { files } = JSON.parse(read('package.json')) as { files: readonly string[] };
const isPacked = (path: string): boolean =>
  existsSync(packageFile(path)) &&
  files.some((packed) => path === packed || path.startsWith(`${packed}/`));

test.each(pages)('each link in %s resolves, in the installed package too', (page) => {
  const links = [...read(page).matchAll(/\]\((?!https?:)([^)#\s]*)(?:#([^)\s]+))?\)/g)];
  const lost = links.filter(([, path = '', anchor]) => {
    const target = path === '' ? page : normalize(join(dirname(page), path));
    if (!isPacked(target)) return true;
    return anchor !== undefined && !anchorsIn(read(target)).includes(anchor);
  });
  expect(lost.map(([link]) => link)).toEqual([]);
});

test('one page lists all environment variables', () => {
  const [, section = ''] = read('docs/reference/cli.md').split('## Environment variables\n');
  const [text = ''] = section.split('\n## ');
  const told = new Set([...text.matchAll(/`([A-Z][A-Z0-9_]{3,})`/g)].map(([, name]) => name));
  const sources = readFiles(packageFile('.').replace(/\/$/, ''), [
    'src',
    'scripts',
    'docs',
    'kits',
  ]);
  const source = sources
    .filter(({ path }) => !path.endsWith('.md'))
    .map((file) => file.text)
    .join('\n');
  // find ours by their prefix, however they are read, and others where they are read by name
  const ours = /(?<![\w$])(?:KEYSPAN|P11_KIT|XDG)_[A-Z0-9_]+\b/g;
  const others = /\benv\['([A-Z][A-Z0-9_]+)'\]/g;
  const found = [
    ...[...source.matchAll(ours)].map(([name]) => name),
    ...[...source.matchAll(others)].map(([, name = '']) => name),
    ...VARIABLES,
  ];
  expect(found.length).toBeGreaterThan(20);
  expect([...new Set(found)].filter((name) => name !== 'PATH' && !told.has(name))).toEqual([]);
  const derived = ALL_SETTINGS.map(({ variable }) => variable).join(' ');
  expect([...told].filter((name) => !`${derived} ${source}`.includes(name ?? ''))).toEqual([]);
});

test('messages point to headings that the page on troubleshooting has', () => {
  const headings = readFiles(packageFile('.').replace(/\/$/, ''), ['src']).flatMap(({ text }) => [
    ...text.matchAll(/referToTroubleshooting\('(.+?)'\)/g),
  ]);
  expect(headings.length).toBeGreaterThanOrEqual(4);
  for (const [, heading] of headings)
    expect(read('docs/troubleshooting.md')).toContain(`\n## ${heading}\n`);
});

test('the index links to every page', () => {
  const index = read('docs/README.md');
  const names = pages.filter((page) => page.startsWith('docs/')).map((page) => page.slice(5));
  expect(names.filter((name) => !index.includes(`](${name})`))).toEqual(['README.md']);
});

test('a test runs each tutorial beside an installation whose key must survive', () => {
  const tests = readFiles(packageFile('.').replace(/\/$/, ''), ['test'])
    .filter(({ path, text }) => path.endsWith('.slow.test.ts') && text.includes('expectTutorial('))
    .map(({ text }) => text);
  const tutorials = pages.filter((page) => page.startsWith('docs/tutorials/'));
  expect(tutorials.length).toBeGreaterThan(5);
  expect(tutorials.filter((page) => !tests.some((text) => text.includes(page)))).toEqual([]);
});
