import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { newHome } from '../../src/core/home-paths.js';
import { readConfig } from '../../src/daemon/config.js';
import { readSettings } from '../../src/settings/read-settings.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const page = readFileSync(packageFile('docs/reference/configuration.md'), 'utf8');

test('each value is reported with its source', async () => {
  const home = newHome(temporaryDirectory());
  writeFileSync(home.config, 'hsms: 2\nport: 2\n');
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

function readFile(content: string) {
  const home = newHome(temporaryDirectory());
  writeFileSync(home.config, content);
  return readSettings(home, {});
}

test.each([
  ['bind', '::', ''],
  ['bind', 'fd00::', ''],
  ['secretAccessKey', '0123456789', 'accessKeyId: AKIDTEAM'],
  ['secretAccessKey', '@secret', 'accessKeyId: AKIDTEAM'],
  ...['true', '*abc', '!abc', '&abc', '#abc', '{abc}'].map((value) => ['pkcs11Secret', value, '']),
])('%s: %s needs quotes, and the error says so', async (name, value, other) => {
  const error = await readFile(`${name}: ${value}\n${other}`).catch(String);
  expect(error).toContain('add quotes');
  expect(error.replace(/\/\S+/, '')).not.toContain(value);
  expect((await readFile(`${name}: "${value}"\n${other}`)).settings[name]).toBe(value);
});

test.each(['hsms: many', 'auth: 1', 'names: [a, b'])(
  'quotes would not help in %s',
  async (line) => {
    await expect(readFile(line)).rejects.not.toThrow('quotes');
  },
);

test('the name of a service in Compose may have an underscore', async () => {
  expect((await readFile('names: [my_service]')).settings.names).toEqual(['my_service']);
});
