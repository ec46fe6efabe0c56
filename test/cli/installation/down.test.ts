import { spawnSync } from 'node:child_process';
import { expect, onTestFinished, test, vi } from 'vitest';
import { useFakeInstallation } from '../../support/daemon/fake-installation.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

const installation = useFakeInstallation();

test('down succeeds if a daemon that is stopping can no longer report its status', async () => {
  const error = { code: 'StoreClosed', message: 'The cache is closed.' };
  const status = vi.spyOn(installation, 'status').mockReturnValue({ error } as never);
  onTestFinished(() => status.mockRestore());
  const { pid: exited } = spawnSync('true');
  installation.admin = () => ({ pid: exited });
  const { code, stderr } = await quickKeyspan(['down'], { home: installation.home.root });
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' });
});
