// @module-tag long
// @module-tag jq
import { afterAll, beforeAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { condaPackages, INSTALL_TIMEOUT_MS } from '../../support/programs/installed-programs.js';
import { OfflineShell } from '../../support/programs/offline-shell.js';
import { loadRecipes } from '../../support/manual/recipes.js';

const recipe = loadRecipes('docs/guides/aws-endpoint.md');
const example = (name: string): string => `bash '${packageFile(`examples/tools/${name}.sh`)}'`;

let prefix: string;
let daemon: DaemonFixture;
beforeAll(async () => {
  prefix = condaPackages('vault', 'cosign=3', 'go-sops', 'opentofu');
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
}, INSTALL_TIMEOUT_MS);
afterAll(() => daemon?.[Symbol.asyncDispose]());

async function runRecipe(script: string): Promise<{ shell: OfflineShell; output: string }> {
  const shell = await OfflineShell.open({ prefix, home: daemon.home.root });
  return { shell, output: await shell.run(script) };
}

test('Vault unseals itself after a restart', async () => {
  const { output } = await runRecipe(example('vault'));
  expect(output).toMatch(/^Seal Type +awskms$/m);
  expect(output).toMatch(/^Sealed +false$/m);
});

test('cosign signs a file and verifies it', async () => {
  const { output } = await runRecipe(example('cosign'));
  expect(output).toMatch(/^Verified OK$/m);
});

test('sops encrypts a file and decrypts it', async () => {
  const { shell, output } = await runRecipe(recipe('Use sops, Vault and other tools'));
  expect(output).toBe('password: swordfish\n');
  expect(await shell.run('cat secrets.yaml')).toMatch(/^password: ENC\[/);
});

test("OpenTofu reads the state that it encrypted, and leaves the folder's own alone", async () => {
  const ownState = `echo '{"version": 4, "lineage": "own"}' | tee saved > terraform.tfstate`;
  const { shell, output } = await runRecipe(`${ownState}\n${example('opentofu')}`);
  await shell.run('cmp saved terraform.tfstate');
  expect(output).toMatch(/^"swordfish"$/m);
  const state = await shell.run('cat encrypted-state/terraform.tfstate');
  expect(state).toContain('encrypted_data');
  expect(state).not.toContain('swordfish');
});
