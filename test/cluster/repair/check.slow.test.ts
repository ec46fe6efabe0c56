import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openScene } from '../../support/daemon/recovery-scene.js';

test('cluster check fails for an HSM whose token is gone, unless it was stopped', async () => {
  const { daemon, home, run, text } = await openScene({ hsms: 3 });
  const [{ id }] = await daemon.allActive();
  await daemon.down();
  rmSync(join(home.hsms, id, 'tokens'), { recursive: true });
  await daemon.up({ port: 0 });
  for (const hsm of await daemon.hsms()) {
    await daemon.hsm(hsm.id, hsm.id === id ? 'FAILED' : 'ACTIVE');
  }

  const advice = expect.stringContaining('keyspan hsm list');
  expect(await run('cluster check')).toMatchObject({ code: 1, stdout: advice });
  expect(JSON.parse((await run('cluster check --json')).stdout).clean).toBe(false);
  await text(`hsm stop ${id}`);
  expect(await run('cluster check')).toMatchObject({ code: 0 });
});
