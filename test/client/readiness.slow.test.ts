import { join } from 'node:path';
import { expect, test } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { freePort } from '../support/free-port.js';
import { MANY_STEPS, step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

test('the readiness of a --kms-only folder follows the cluster', MANY_STEPS, async () => {
  const settings = { hsms: 2, port: await freePort() };
  await using daemon = await DaemonFixture.start(settings);
  const run = async (...words: string[]): Promise<void> => {
    const { code, stderr } = await quickKeyspan(words, { home: daemon.home.root });
    expect(code, stderr).toBe(0);
  };
  const clientDir = join(temporaryDirectory(), 'client');
  const principal = 'arn:aws:iam::123456789012:user/service';
  const issue = ['cert', 'issue', '--kms-only', '--principal', principal, '--out', clientDir];
  await run(...issue);
  await using idle = await KeyspanClient.connect({ clientDir });
  await using busy = await KeyspanClient.connect({ clientDir });
  const waitFor = (state: object) =>
    expect
      .poll(() => [idle.readiness, busy.readiness], { timeout: 60_000 })
      .toMatchObject([state, state]);
  const ready = { isReady: true };
  const unreachable = { isReady: false, reason: 'unreachable', cause: expect.any(Error) };
  expect(idle.readiness).toEqual({ isReady: true, endpoint: idle.endpoint });

  await step('every HSM is killed, and one starts again', async () => {
    for (const hsm of ['a', 'b']) await run('hsm', 'kill', hsm);
    await waitFor(unreachable);
    await run('hsm', 'start', 'b');
    await waitFor(ready);
  });
  await step('the daemon restarts', async () => {
    await run('hsm', 'start', 'a');
    await daemon.down();
    await waitFor(unreachable);
    await daemon.launch(settings);
    await waitFor(ready);
  });
  await step('the certificate is revoked, and the folder gets a new one', async () => {
    const cause = { code: 'UnrecognizedClientException' };
    const refused = { isReady: false, reason: 'refused', cause };
    await run('cert', 'revoke', clientDir);
    await expect(busy.kms.generateRandom(1)).rejects.toMatchObject(cause);
    expect(busy.readiness).toMatchObject(refused);
    await waitFor(refused);
    await run(...issue);
    await waitFor(ready);
  });
  await idle.close();
  expect(idle.readiness).toEqual({ isReady: false, reason: 'closed' });
});
