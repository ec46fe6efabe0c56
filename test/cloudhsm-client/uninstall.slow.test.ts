import { spawnSync } from 'node:child_process';
import { copyFileSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { install, uninstall } from '../../src/cloudhsm-client/install.js';
import { CA_FILE, Layout } from '../../src/cloudhsm-client/layout.js';
import { runTool } from '../../src/cloudhsm-client/tools.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

test('an installed client works without any variable, and uninstall removes only its files', async () => {
  using _ = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await using daemon = await DaemonFixture.start({ hsms: 1 });
  const layout = new Layout(join(daemon.home.root, `it's a "préfix"`));
  const { prefix } = layout;
  await install({ prefix, home: daemon.home.root });
  copyFileSync(daemon.home.customerCa, layout.path(CA_FILE));
  const { cluster } = await daemon.status();
  expect(await runTool(prefix, 'configure-pkcs11', ['--cluster-id', cluster.id])).toBe(0);
  const args = ['--module', layout.path('lib/libcloudhsm_pkcs11.so'), '--list-slots'];
  const { stdout } = spawnSync('/usr/bin/pkcs11-tool', args, { env: {}, encoding: 'utf8' });
  expect(stdout).toMatch(/token label +: hsm1/);

  uninstall({ prefix });
  const left = readdirSync(prefix, { recursive: true, encoding: 'utf8' });
  expect(left.filter((name) => !name.startsWith('run/')).sort()).toEqual(['etc', CA_FILE, 'run']);
  expect(() => uninstall({ prefix })).toThrow('has installed no client');
});
