import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { expect, test } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { freePort } from '../support/free-port.js';
import { blocks } from '../support/manual/manual-examples.js';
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

test("the guide's probe fails while the cluster of a key store is down", MANY_STEPS, async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1, port: await freePort() });
  const run = async (...words: string[]): Promise<string> => {
    const { code, stdout, stderr } = await quickKeyspan(words, { home: daemon.home.root });
    expect(code, stderr).toBe(0);
    return String(stdout).trim();
  };
  const cluster = await run('cluster', 'create', '--initialize', '--hsms', '2');
  await run('key-store', 'create', 'shop', '--cluster', cluster);
  const key = await run('key', 'create', '--key-store', 'shop');
  const guide = blocks('docs/guides/client-library.md', 'js').join('\n');
  const probe = runInThisContext(`(${/^async function probe[^]*?^}/m.exec(guide)?.[0]})`);
  const clientDir = join(temporaryDirectory(), 'client');
  await run('cert', 'issue', '--principal', 'arn:aws:iam::123456789012:root', '--out', clientDir);
  await using client = await KeyspanClient.connect({ clientDir });
  expect(await probe(client, key)).toBe('200 ready');

  for (const hsm of ['a', 'b']) await run('hsm', 'kill', hsm, '--cluster', cluster);
  expect(client.readiness.isReady).toBe(true);
  expect(await probe(client, key)).toMatch(/^503 \w+$/);
});
