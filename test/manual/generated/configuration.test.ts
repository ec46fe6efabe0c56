import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { SettingType } from '../../../src/settings/setting-types.js';
import { ALL_SETTINGS, nameVariable } from '../../../src/settings/settings.js';
import { KMS_SETTINGS } from '../../../src/settings/groups/kms-and-s3.js';
import type { Setting } from '../../../src/settings/setting.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  formatHelpText,
} from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/configuration.md';
const SOURCE = readdirSync(packageFile('src/settings/groups'))
  .map((name) => readFileSync(packageFile(`src/settings/groups/${name}`), 'utf8'))
  .join('\n');

type Row = Setting & { readonly name: string };

const ROWS = ALL_SETTINGS.flatMap((setting): Row[] =>
  setting.name === 'kms'
    ? Object.entries(KMS_SETTINGS).map(([name, one]) => ({ ...one, name: `kms.${name}` }))
    : [setting],
);

const quote = (text: string): string => `\`${text}\``;

const isSwitchedOffByFlag = ({ flag }: Row): boolean => flag?.startsWith('--no-') === true;

/** The line comment above a setting's part of the table. */
function findSection({ name }: Row): string | undefined {
  const before = SOURCE.slice(0, SOURCE.lastIndexOf(`\n  ${name.split('.')[0]}: {`));
  return before.match(/(?<=^ {2}\/\/ ).+/gm)?.at(-1);
}

function findDocComment({ name }: Row): string | undefined {
  const pattern = String.raw`/\*\*((?:(?!\*/)[^])*)\*/\n {2}${name.split('.').at(-1)}: `;
  const comment = new RegExp(pattern).exec(SOURCE)?.[1];
  return comment
    ?.replaceAll(/\n +\*?/g, '')
    .replaceAll('](docs/', '](../')
    .trim();
}

function formatValues({ kind, range, choices, expected, values }: SettingType): string | undefined {
  if (kind === 'switch') return '`true`, `false`';
  if (kind === 'path') return 'a path';
  if (kind === 'list') return `a list; each is ${values}`;
  const bounds = range?.map((bound) => bound.toLocaleString('en-US')).join(' to ');
  return bounds ?? choices?.map(quote).join(', ') ?? expected ?? values;
}

function formatRow(row: Row): string {
  const { name, type, flag, help, variable, pairedWith } = row;
  // the help of a flag such as --no-closing-line says the opposite of its setting
  const isNegated = isSwitchedOffByFlag(row);
  const meaning = [!isNegated && help && capitalize(formatHelpText(help)), findDocComment(row)];
  expect(meaning.filter(Boolean), `${name} needs a doc comment`).not.toEqual([]);
  const description = [
    ...meaning,
    isNegated && 'The flag sets this to `false`.',
    pairedWith && `Requires ${quote(pairedWith)}.`,
  ].filter(Boolean);
  // the page says how the other variables are named
  const shown = row.secret || variable !== nameVariable(name) ? variable : undefined;
  const given = [help && flag?.split(' ')[0], shown].filter((one) => one !== undefined);
  const cells = [
    [name, ...given].map(quote).join(', '),
    row.default === undefined ? '' : quote(JSON.stringify(row.default).replaceAll('"', '')),
    formatValues(type),
    description.join(' '),
  ];
  return `| ${cells.join(' | ')} |`;
}

test('the page of settings is generated from their table', async () => {
  const rows = ROWS.filter(({ flagOnly }) => !flagOnly);
  const page = fillSections(PAGE, (section) => [
    '| setting, flag, variable | default | values | description |',
    '|---|---|---|---|',
    ...rows.filter((row) => findSection(row) === section).map(formatRow),
  ]);
  expect(rows.filter(({ name }) => !page.includes(`\n| ${quote(name)}`))).toEqual([]);
  await expectCurrentPage(PAGE, page);
});

test('no setting is described by the help of a flag that switches it off', () => {
  const page = readFileSync(packageFile(PAGE), 'utf8').toLowerCase();
  const negated = ROWS.filter(isSwitchedOffByFlag);
  expect(negated.map(({ name }) => name)).toContain('closingLine');
  expect(negated.filter(({ help }) => help && page.includes(help.toLowerCase()))).toEqual([]);
});
