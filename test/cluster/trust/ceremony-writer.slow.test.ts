import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { CloudHsmAccount } from '../../support/aws/cloudhsm-account.js';
import { testedFile } from '../../support/daemon/tested-copy.js';

/** The files of the daemon's bundle that contain `@peculiar/x509`. */
function findLibraryChunks(): string[] {
  const folder = testedFile('dist/daemon');
  return readdirSync(folder)
    .filter((name) => name.endsWith('.cjs'))
    .filter((name) => readFileSync(join(folder, name), 'utf8').includes('@peculiar/x509/build'));
}

test('the daemon loads the library for the first CSR, and not to start', async () => {
  await using account = CloudHsmAccount.prepare();
  // with this variable, Node.js names each file that it loads in the daemon's log
  const options = { cluster: true, hsms: 1, env: { NODE_DEBUG: 'module' } };
  await account.up(options);
  const chunks = findLibraryChunks();
  const isLoaded = (): boolean => {
    const log = account.daemon.log();
    return chunks.some((name) => log.includes(name));
  };

  const { ClusterId } = await account.create();
  expect(isLoaded()).toBe(false);

  await account.createHsm(ClusterId);
  const { Certificates } = await account.claimable(ClusterId);
  expect(Certificates?.ClusterCsr).toContain('BEGIN CERTIFICATE REQUEST');
  expect(isLoaded()).toBe(true);
});
