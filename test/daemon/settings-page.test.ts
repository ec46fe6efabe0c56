import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import {
  KMS_SETTINGS,
  OPTIONS,
  SETTING_OPTIONS,
  SETTING_VARIABLES,
  SETTINGS,
  readConfig,
} from '../../src/daemon/config.js';
import { object } from '../../src/protocol/schema.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const page = readFileSync(packageFile('docs/configuration.md'), 'utf8');

/** The cells of each setting's row: default, values, option or variable, and meaning. */
const rows = new Map(
  [...page.matchAll(/^\| `([\w.]+)` \| (.+) \|$/gm)].map(([, name = '', cells = '']) => [
    name,
    cells.split('|').map((cell) => cell.trim()),
  ]),
);

/** Internal options that pass between the daemon and the program that starts it. */
const INTERNAL_OPTIONS: readonly string[] = ['lifeline-fd', 'ready-fd', 'start-timeout'];

const { kms: _, ...topLevel } = SETTINGS;
const nested = Object.keys(KMS_SETTINGS).map((name) => `kms.${name}`);
const settings = [...Object.keys(topLevel), ...nested];
const { kms, ...others } = object(SETTINGS)({ kms: {} });
const defaults = [
  ...Object.entries(others),
  ...Object.entries(kms).map(([name, value]) => [`kms.${name}`, value] as const),
].filter(([, value]) => value !== undefined);

test('the page has every setting once, and no other', () => {
  expect([...rows.keys()].sort()).toEqual(settings.toSorted());
  expect(page.match(/^\| `/gm)).toHaveLength(settings.length);
});

test.each(defaults)('the default of %s', (name, value) => {
  const text = JSON.stringify(value).replaceAll('"', '');
  const shown = typeof value === 'number' ? text : `\`${text}\``;
  expect(rows.get(name)?.[0]?.split(/[ ;]+/)).toContain(shown);
});

test.each(settings)('the option or variable of %s', (name) => {
  const option = (SETTING_OPTIONS as Record<string, string>)[name];
  const variable = (SETTING_VARIABLES as Record<string, string>)[name];
  const given = option === undefined || INTERNAL_OPTIONS.includes(option) ? '' : `\`--${option}\``;
  expect(rows.get(name)?.[2]).toBe(variable === undefined ? given : `\`${variable}\``);
});

test('the page lists every startup option', () => {
  const wanted = Object.keys(OPTIONS).filter((name) => !INTERNAL_OPTIONS.includes(name));
  expect(wanted.filter((name) => !page.includes(`\`--${name}\``))).toEqual([]);
});

test('the example is a file that the daemon reads', async () => {
  const [, example = ''] = /^```yaml\n([^]*?)^```$/m.exec(page) ?? [];
  const home = temporaryDirectory();
  writeFileSync(join(home, 'keyspan.yaml'), example);
  expect(await readConfig(['--home', home])).toMatchObject({
    region: 'eu-central-1',
    account: '111122223333',
    port: 4_599,
    accessKey: { accessKeyId: 'AKIDTESTS' },
    seed: join(home, 'seed.yaml'),
    kms: { checkPrincipals: true, consistencyDelayMs: 2_000, requestQuotas: { Decrypt: 3 } },
  });
});
