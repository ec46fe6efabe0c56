import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { newHome } from '../../src/core/system/home.js';
import { readConfig } from '../../src/daemon/config.js';
import { readSettings } from '../../src/settings/read-settings.js';
import { ALL_SETTINGS, KMS_SETTINGS } from '../../src/settings/settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const page = readFileSync(packageFile('docs/configuration.md'), 'utf8');

/** The cells of each setting's row: default, values, option or variable, and meaning. */
const rows = new Map(
  [...page.matchAll(/^\| `([\w.]+)` \| (.+) \|$/gm)].map(([, name = '', cells = '']) => [
    name,
    cells.split('|').map((cell) => cell.trim()),
  ]),
);

const settings = ALL_SETTINGS.filter(({ name, flagOnly }) => name !== 'kms' && !flagOnly);
const quote = (text: string): string => `\`${text}\``;

test('the page has every setting once, and no other', () => {
  const nested = Object.keys(KMS_SETTINGS).map((name) => `kms.${name}`);
  const names = [...settings.map(({ name }) => name), ...nested];
  expect([...rows.keys()].sort()).toEqual(names.toSorted());
  expect(page.match(/^\| `\w/gm)).toHaveLength(names.length);
});

test.each(settings)('the row of $name agrees with the table', (setting) => {
  const { name, type, flag, help, variable } = setting;
  const [shownDefault = '', values, given] = rows.get(name) ?? [];
  if (setting.default !== undefined) {
    const text = JSON.stringify(setting.default).replaceAll('"', '');
    const shown = typeof setting.default === 'number' ? text : quote(text);
    expect(shownDefault.split(/[ ;]+/)).toContain(shown);
  }
  const range = type.range?.map((bound) => bound.toLocaleString('en-US')).join(' to ');
  const choices = type.kind === 'switch' ? ['true', 'false'] : type.choices;
  expect(values).toContain(range ?? choices?.map(quote).join(', ') ?? '');
  const names = [help && flag?.split(' ')[0], variable].filter((one) => one !== undefined);
  expect(given).toBe(names.map(quote).join(', '));
});

test('the page lists the flags that have no key in keyspan.yaml', () => {
  for (const { flag = '', flagOnly } of ALL_SETTINGS) {
    if (flagOnly) expect(page).toContain(quote(flag));
  }
});

test('each value is reported with its source', async () => {
  const home = newHome(temporaryDirectory());
  writeFileSync(home.config, 'hsms: 2\nport: invalid\n');
  expect(await readSettings(home, { port: '1' })).toMatchObject({
    settings: { hsms: 2, port: 1, auth: 'verify' },
    sources: { hsms: 'file', port: 'flag', auth: 'default' },
  });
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
    checkPrincipals: true,
    kms: { consistencyDelayMs: 2_000, requestQuotas: { Decrypt: 3 } },
  });
});
