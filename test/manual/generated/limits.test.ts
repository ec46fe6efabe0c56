import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { UNSCALED_LIMITS } from '../../../src/core/limits.js';
import { packageFile } from '../../../src/core/package-file.js';
import { expectCurrentPage } from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/limits.md';

/** A limit's name in a comment, after the value that was generated from it, if any. */
const VALUE = /(?:\d[\d,]*(?: \w+)? )?<!-- (\w+) -->/g;

type Unit = readonly [name: string, size: number, from: number];

/** The page's units, from the largest, for each unit that the names of limits end in. */
const UNITS: Readonly<Record<string, readonly Unit[]>> = {
  bytes: [
    ['GiB', 2 ** 30, 0],
    ['MiB', 2 ** 20, 0],
    ['KiB', 2 ** 10, 2 ** 16],
    ['bytes', 1, 0],
  ],
  ms: [
    ['minutes', 60_000, 120_000],
    ['s', 1_000, 0],
    ['ms', 1, 0],
  ],
  chars: [['characters', 1, 0]],
};

function formatLimit(name: string): string {
  expect(UNSCALED_LIMITS).toHaveProperty(name);
  const value = UNSCALED_LIMITS[name as keyof typeof UNSCALED_LIMITS];
  const units = UNITS[name.split('_').at(-1) ?? ''] ?? [];
  const [unit, size] = units.find(([, one, from]) => value % one === 0 && value >= from) ?? ['', 1];
  return `${(value / size).toLocaleString('en-US')} ${unit}`.trim();
}

test('every value on the page of limits is generated from the source', async () => {
  const page = readFileSync(packageFile(PAGE), 'utf8');
  const cells = [...page.replaceAll(VALUE, '').matchAll(/^\| .*? ?\| (.*?) ?\|/gm)];
  expect(cells.length).toBeGreaterThan(50);
  expect(cells.map(([, cell = '']) => cell).filter((cell) => /\d/.test(cell))).toEqual([]);
  await expectCurrentPage(
    PAGE,
    page.replaceAll(VALUE, (_, name: string) => `${formatLimit(name)} <!-- ${name} -->`),
  );
});
