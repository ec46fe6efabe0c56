import { expect, test } from 'vitest';
import { readVersion } from '../../src/core/package-file.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { FakeInstallation } from '../support/daemon/fake-installation.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';

const DETACHED = { flags: {}, file: {}, variables: {}, isDetached: true };

async function startFake(version: string, started: object = DETACHED, status = {}) {
  const fake = new FakeInstallation();
  const ordinary = fake.status.bind(fake);
  fake.version = version;
  fake.status = () => ({ ...ordinary(), ...status });
  fake.admin = (action) => (action === 'StartSettings' ? started : {});
  return Object.assign(await fake.start(), { [Symbol.asyncDispose]: () => fake.stop() });
}

test.each([
  ['a detached daemon', '0.9.0', DETACHED, {}, 'Run: keyspan restart'],
  ['a prerelease', `${readVersion()}-rc.1`, DETACHED, {}, 'Run: keyspan restart'],
  ['a service', '0.9.0', { isDetached: false, service: 'a' }, {}, 'systemctl restart a'],
  ['a container', '0.9.0', { isDetached: false }, {}, 'Restart it there'],
  ['a run', '0.9.0', { hasOwner: true }, { ephemeral: true }, 'Use the same Keyspan in both'],
  ['an ephemeral daemon', '0.9.0', DETACHED, { ephemeral: true }, 'start a new one'],
  ['one of several machines', '0.9.0', DETACHED, { machine: 'a' }, 'all machines'],
  ['a newer daemon', '0.100.0', DETACHED, {}, 'kits of Keyspan 0.100.0'],
])('%s gets no request, and its remedy is named', async (_, version, started, status, remedy) => {
  await using fake = await startFake(version, started, status);
  await expect(callOperator(fake.home, 'SnapshotList')).rejects.toMatchObject({
    code: 'KeyspanRefused',
    message: expect.stringContaining(remedy),
  });
  expect(fake.calls.map(({ action }) => action)).not.toContain('SnapshotList');
  const { code, stdout } = await quickKeyspan(['status'], { home: fake.home.root });
  expect([code, String(stdout)]).toEqual([0, expect.stringContaining(remedy)]);
});

test('a process asks each daemon once, and asks again after a restart', async () => {
  await using fake = await startFake(readVersion());
  await callOperator(fake.home, 'SnapshotList');
  fake.version = '0.9.0';
  expect(await callOperator(fake.home, 'SnapshotList')).toEqual({});
  await fake.stop();
  await fake.start();
  await expect(callOperator(fake.home, 'SnapshotList')).rejects.toMatchObject({
    code: 'KeyspanRefused',
  });
});
