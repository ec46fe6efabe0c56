import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { newHome } from '../../src/core/system/home.js';
import { VARIABLES } from '../../src/installation/client-variables.js';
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
  ['KEYSPAN_SEED', 'seed.yaml', { seed: resolve('seed.yaml') }],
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

test('an error names the variable', async () => {
  vi.stubEnv('KEYSPAN_AUTH', 'none');
  await expect(read()).rejects.toThrow(/^The variable KEYSPAN_AUTH /);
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
