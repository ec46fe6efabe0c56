// @module-tag release
// The one test of the tarball that the slow tier runs. package.slow.test.ts has the others.
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { packageFile } from '../../src/core/package-file.js';
import { blocks } from '../support/manual/manual-examples.js';
import { outputIn } from '../support/programs/installed-project.js';
import { isExcusedOutage } from '../support/programs/registry.js';
import { PACK_TIMEOUT_MS, packRelease } from '../support/programs/release-files.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const USERS_TEST = `
  import { KMS } from '@aws-sdk/client-kms';
  import { expect, test } from 'vitest';

  test('creates a key', async () => {
    const { KeyMetadata } = await new KMS().createKey({});
    expect(KeyMetadata.KeyState).toBe('Enabled');
  });`;

const NPM = {
  NODE_EXTRA_CA_CERTS: inject('caCertificates'),
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_fund: 'false',
  npm_config_update_notifier: 'false',
};

test(
  'the tarball installs and serves vitest, as the README says',
  { timeout: PACK_TIMEOUT_MS },
  async ({ skip }) => {
    const { folder } = await packRelease();
    const project = temporaryDirectory();
    writeFileSync(join(project, 'package.json'), '{"private": true}');
    const readme = readFileSync(packageFile('README.md'), 'utf8');
    const [install] = /npm install .+/.exec(readme);
    const command = install.replace('PATH/TO/CLONE/out', folder);
    await outputIn(project, ['sh', '-c', command], NPM).catch((error) => {
      skip(isExcusedOutage(error.message), 'the registry cannot be reached');
      throw error;
    });

    for (const name of ['vitest', '@aws-sdk']) {
      symlinkSync(packageFile(`node_modules/${name}`), join(project, 'node_modules', name));
    }
    writeFileSync(join(project, 'vitest.config.mts'), blocks('README.md', 'ts').join(''));
    writeFileSync(join(project, 'key.test.js'), USERS_TEST);
    const vitest = [process.execPath, 'node_modules/vitest/vitest.mjs', 'run'];
    expect(await outputIn(project, vitest, { KEYSPAN_HOME: '' })).toMatch(/Tests +1 passed/);
  },
);
