import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { newHome } from '../../src/core/home-paths.js';
import { VARIABLES } from '../../src/installation/client-variables.js';
import { provideArtifact } from '../../src/native-files/lookup.js';
import { readSettings } from '../../src/settings/read-settings.js';
import { ALL_SETTINGS } from '../../src/settings/settings.js';
import { warnOfMisspelledVariables } from '../../src/settings/variables.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

afterEach(() => void vi.unstubAllEnvs());

const read = async (flags = {}) =>
  (await readSettings(newHome(temporaryDirectory()), flags)).settings;

test.each([
  ['KEYSPAN_HSMS', '1', { hsms: 1 }],
  ['KEYSPAN_ENFORCE', '1', { enforce: true }],
  ['KEYSPAN_S3_REQUIRE_TLS', 'True', { s3RequireTls: true }],
  ['KEYSPAN_NAMES', 'a.test, b.test', { names: ['a.test', 'b.test'] }],
  ['KEYSPAN_KMS', '{"newKeyDelayMs": 5}', { kms: { newKeyDelayMs: 5 } }],
  ['KEYSPAN_SEED', 'package.json', { seed: resolve('package.json') }],
  ['KEYSPAN_ZONE', 'eu-west-1b', { zone: 'b', region: 'eu-west-1' }],
  ['KEYSPAN_ACCOUNT', '000000000000', { account: '000000000000' }],
])('%s=%s is a setting', async (name, value, settings) => {
  vi.stubEnv(name, value);
  expect(await read()).toMatchObject(settings);
});

test("a flag overrides a variable, and Kubernetes' own variable is no port", async () => {
  vi.stubEnv('KEYSPAN_HSMS', '1').stubEnv('KEYSPAN_PORT', 'tcp://10.0.0.1:4599');
  const { hsms, port } = await read({ hsms: 2 });
  expect([hsms, port]).toEqual([2, undefined]);
});

test.each([
  ['KEYSPAN_PORT', 'localhost:4599'],
  ['KEYSPAN_KMS', 'http://localhost:4599'],
  ['KEYSPAN_SOFTHSM', '/usr/lib/softhsm/libsofthsm2.so'],
  ['KEYSPAN_STORE', 'cks-1234567890abcdef0'],
  ['KEYSPAN_SEED', '42'],
  ['KEYSPAN_SEED', 'test'],
  ['KEYSPAN_REPORTS', 'package.json'],
  ['KEYSPAN_KEY_STORE_CA', 'missing'],
  ['KEYSPAN_PKCS11_GROUP', 'no-such-group'],
  ['KEYSPAN_BIND', '0.0.0.0:8080'],
  ['KEYSPAN_AUTH', 'Bearer abc'],
  ['KEYSPAN_MODULE', packageFile('dist/pkcs11-module/libkeyspan_pkcs11.so')],
  ['KEYSPAN_ENFORCE', 'ture'],
])('%s=%s is an error that names the variable, and not its value', async (name, value) => {
  await provideArtifact('module');
  vi.stubEnv(name, value);
  await expect(read()).rejects.toThrow(`The variable ${name} `);
  await expect(read()).rejects.not.toThrow('abc');
});

test.each(ALL_SETTINGS.filter(({ variable, type }) => variable && type.kind !== 'path'))(
  'no value of $variable is ignored',
  async ({ variable = '' }) => {
    vi.stubEnv(variable, `{${' x'.repeat(200)}`);
    await expect(read()).rejects.toThrow(`The variable ${variable}`);
  },
);

test('a variable that a flag overrides is not read', async () => {
  vi.stubEnv('KEYSPAN_ENFORCE', 'ture');
  expect(await read({ enforce: true })).toMatchObject({ enforce: true });
});

test('a temporary installation refuses the etcd of another', async () => {
  vi.stubEnv('KEYSPAN_STORE', 'etcd://127.0.0.1:2379');
  expect(await read()).toHaveProperty('store');
  await expect(read({ ephemeral: true })).rejects.toThrow('KEYSPAN_STORE does not apply');
});

test('no setting has a variable that Keyspan exports to commands', () => {
  const exported = new Set<string>([...VARIABLES, 'KEYSPAN_CLOUDHSM_PREFIX']);
  expect(ALL_SETTINGS.filter(({ variable = '' }) => exported.has(variable))).toEqual([]);
});

test("a typo gets a warning, and none of Keyspan's other variables does", () => {
  const page = readFileSync(packageFile('docs/reference/cli.md'), 'utf8');
  for (const name of page.match(/KEYSPAN_\w+/g) ?? []) vi.stubEnv(name, '1');
  vi.stubEnv('KEYSPAN_ENFORSE', '1');
  expect(warnOfMisspelledVariables()).toEqual([expect.stringContaining('mean KEYSPAN_ENFORCE?')]);
});
