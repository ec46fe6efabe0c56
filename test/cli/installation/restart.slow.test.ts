import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { waitForExit } from '../../../src/installation/daemon-process.js';
import { HomeLock } from '../../../src/home/home-lock.js';
import { callOperator } from '../../../src/installation/operator-client.js';
import { findHome } from '../../../src/home/find-home.js';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../../support/daemon/quick-command.js';

describe('restart', () => {
  const daemon = DaemonFixture.prepare();
  const { root: home, config } = daemon.home;
  const SECRET = { KEYSPAN_PASSPHRASE: 'open sesame' };
  const run = (line: string, env: Record<string, string> = SECRET) =>
    keyspan(line.split(' '), { home, env });
  const status = () => callOperator(findHome(home), 'Status');

  beforeAll(async () => {
    writeFileSync(config, 'grantDelayMs: 1');
    const line = 'up -d --hsms 1 --port 0 --faults --auth any --token a:1234 --token b:5678';
    const { code, stderr } = await run(line, { ...SECRET, KEYSPAN_P11_USER: 'carol' });
    expect(code, stderr).toBe(0);
  });
  afterAll(async () => {
    await run('down');
    await daemon[Symbol.asyncDispose]();
  });

  test('keeps flags, variables, the port and the PIN, and takes new flags and settings', async () => {
    const before = await status();
    writeFileSync(config, 'grantDelayMs: 2');
    expect(await run('restart --auth verify')).toMatchObject({ code: 0, stderr: '' });
    const after = await status();
    expect(after.pid).not.toBe(before.pid);
    expect(after.endpoints.aws).toBe(before.endpoints.aws);
    const port = Number(new URL(before.endpoints.aws).port);
    const changed = { auth: 'verify', grantDelayMs: 2, port, hsms: 3 };
    expect(after.settings).toEqual({ ...before.settings, ...changed });
    const { token } = await callOperator(findHome(home), 'TokenDefault');
    expect(token).toMatchObject({ label: 'a', pin: '1234' });
  });

  test.each([
    ['the passphrase is missing', '', {}, 'set KEYSPAN_PASSPHRASE'],
    ['the settings are invalid', 'hsms: many', SECRET, 'The setting hsms'],
    ['a file is missing', 'keyStoreCa: absent.pem', SECRET, 'The setting keyStoreCa'],
  ])('leaves the daemon running if %s', async (_, settings, env, message) => {
    const { pid } = await status();
    writeFileSync(config, settings);
    const { code, stderr } = await run('restart', env);
    expect([code, stderr]).toEqual([1, expect.stringContaining(message)]);
    expect(await status()).toMatchObject({ pid, state: 'READY' });
  });

  test('brings the daemon back as it was if the new start fails', async () => {
    const { settings } = await status();
    const taken = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void taken.close());
    await once(taken, 'listening');
    writeFileSync(config, `metricsPort: ${(taken.address() as AddressInfo).port}`);
    const { code, stderr } = await run('restart --auth any');
    expect([code, stderr]).toEqual([1, expect.stringContaining('with its previous settings')]);
    expect((await status()).settings).toEqual(settings);
    rmSync(config);
  });

  test('keeps the options after a crash, also if two restarts run at once', async () => {
    const { pid, settings } = await status();
    process.kill(pid, 'SIGKILL');
    await waitForExit(pid, 30_000);
    const outcomes = await Promise.all([run('restart'), run('restart')]);
    expect(outcomes).toMatchObject([{ code: 0 }, { code: 0 }]);
    expect((await status()).settings).toEqual({ ...settings, grantDelayMs: 0 });
  });

  test('saves no secret, and keeps `down` waiting', async () => {
    expect(readFileSync(daemon.home.lastStart, 'utf8')).not.toMatch(/sesame|a:1234|b:5678/);
    using _ = await HomeLock.take(daemon.home, 'restarting', { timeoutMs: 1_000 });
    const { code, stderr } = await run('down --timeout 1');
    expect([code, stderr]).toEqual([1, expect.stringContaining('is still restarting')]);
    expect((await status()).state).toBe('READY');
  });
});

test('restart starts what is not running, and then keeps --no-cluster', async () => {
  const { root: home } = DaemonFixture.ofTest().home;
  const run = (line: string) => keyspan(line.split(' '), { home });
  try {
    expect((await run('restart --no-cluster --port 0')).stderr).toContain('Nothing was running');
    const { code, stdout } = await run('restart --json');
    expect([code, JSON.parse(stdout.toString()).cluster]).toEqual([0, undefined]);
  } finally {
    await run('down');
  }
});

test.each([
  [{ ephemeral: true }, 'stopping it would delete it'],
  [{}, 'runs in the foreground'],
])('restart refuses a daemon that is not its to start: %j', async (options, message) => {
  const daemon = DaemonFixture.ofTest();
  await daemon.launch({ ...options, cluster: false, port: 0 });
  const { code, stderr } = await quickKeyspan(['restart'], { home: daemon.home.root });
  expect([code, stderr]).toEqual([1, expect.stringContaining(message)]);
  expect((await callOperator(findHome(daemon.home.root), 'Status')).pid).toBe(daemon.pid);
});

test('restart refuses an ephemeral installation that has crashed', async () => {
  const daemon = DaemonFixture.ofTest();
  await daemon.launch({ ephemeral: true, cluster: false, port: 0 });
  await daemon.kill();
  const { code, stderr } = await quickKeyspan(['restart'], { home: daemon.home.root });
  expect([code, stderr]).toEqual([1, expect.stringContaining('its keys are gone')]);
});

test('restart in a mistyped home says that it created an installation', async () => {
  await using daemon = DaemonFixture.prepare();
  const home = daemon.home.root;
  const { stderr } = await keyspan(['restart', '--no-cluster', '--port', '0'], { home });
  await keyspan(['down'], { home });
  expect(stderr).toContain(`Created a new installation in ${home}`);
});
