import { mkdirSync, existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { HSM_PID_FILE } from '../../src/core/home-paths.js';
import { ownIdentity } from '../../src/core/processes/process-identity.js';
import { EphemeralInstallation } from '../../src/installation/ephemeral-installation.js';

test('the home is removed even if an HSM exits just before it is killed', async () => {
  const installation = await EphemeralInstallation.prepare();
  const folder = join(installation.home.hsms, 'hsm-exiting');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, HSM_PID_FILE), JSON.stringify(ownIdentity()));
  using kill = vi.spyOn(process, 'kill').mockImplementation(() => {
    throw Object.assign(new Error('kill ESRCH'), { code: 'ESRCH' });
  });
  await installation.stop();
  expect(kill).toHaveBeenCalledOnce();
  expect(existsSync(installation.home.root)).toBe(false);
});
