// What one test leaves behind must not fail the next one.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LIMITS } from '../../src/core/limits.js';
import { findHome } from '../../src/home/find-home.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { Keyspan } from '../../src/testing/keyspan.js';
import { startKeyspan } from '../../src/testing/testing.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';

let keyspan: Keyspan;
beforeAll(async () => {
  keyspan = await startKeyspan({ hsms: 2 });
});
afterAll(() => keyspan.stop());

/** A worker that can be killed, although its calls come from this process. */
function startWorker() {
  const child = spawn('sleep', ['600']);
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL');
    await once(child, 'exit');
  };
  return { runner: { pid: child.pid, owner: child.pid }, kill };
}

async function readState(installation = keyspan) {
  const home = findHome(installation.home);
  const { cluster } = await callOperator(home, 'Status');
  return {
    hsms: cluster.hsms.map(({ state }) => state),
    faults: (await installation.faults()).map(({ operation }) => operation),
    offsetMs: (await callOperator(home, 'ClockShow')).offsetMs,
    snapshots: (await callOperator(home, 'SnapshotList')).snapshots.length,
  };
}

async function logIn(installation: Keyspan, pin = installation.pkcs11.pin) {
  const [username, password] = pin.split(':');
  return await (await installation.client()).session({ username, password });
}

async function failLogins(own: Keyspan, count: number, pin = own.pkcs11.pin): Promise<void> {
  for (let failures = 0; failures < count; failures += 1) {
    await expect(logIn(own, `${pin}x`)).rejects.toMatchObject({ code: 'HsmCredentialsRefused' });
  }
}

const LOCKED = { code: 'HsmUserLocked' };
const FAILURES_MAX = LIMITS.hsm_login_failures_max;

describe("a dead test's changes are undone", () => {
  test('before the next test, unlike changes that were made outside it', async () => {
    await keyspan.clock.advance('1h');
    await keyspan.fault({ action: 'kms:Verify', drop: true });
    const before = await readState();
    const { runner, kill } = startWorker();
    const group = await keyspan.beginTestOf(runner, 'group', { isGroup: true });
    await group.clock.advance('1d');
    const dead = await keyspan.beginTestOf(runner, 'dead');
    await dead.restoreAfterTest();
    await dead.clock.advance('2d');
    await failLogins(dead, FAILURES_MAX);
    await dead.fault({ action: 'kms:Sign', drop: true });
    await dead.hsm('a').kill();
    await dead.hsm('b').pause();
    await kill();
    await using next = await keyspan.beginTest('next');
    expect(await readState()).toEqual(before);
    expect(await next.refusals()).not.toContain('died');
    await logIn(next);
    await keyspan.clearFaults();
  });

  test('for a test that is waiting for its turn', async () => {
    const before = await readState();
    const { runner, kill } = startWorker();
    const dead = await keyspan.beginTestOf(runner, 'dead');
    const waiting = await keyspan.beginTestOf({ pid: process.pid }, 'waiting', { isGroup: true });
    await dead.hsm('b').stop();
    const faulting = waiting.fault({ action: 'kms:Sign', delay: 1 });
    await kill();
    await faulting;
    expect(await readState()).toEqual({ ...before, faults: ['kms:Sign'] });
    await waiting.stop();
  });
});

describe("the default user's failed logins", () => {
  test('do not add up over tests', async () => {
    for (const name of ['first', 'second']) {
      await using own = await keyspan.beginTest(name);
      await failLogins(own, FAILURES_MAX - 1);
    }
    await logIn(keyspan);
  });

  test('are reset without a logout, while another user stays locked', async () => {
    const session = await logIn(keyspan);
    const other = await keyspan.token();
    const own = await keyspan.beginTest('own');
    for (const { pin } of [own.pkcs11, other]) await failLogins(own, FAILURES_MAX, pin);
    await expect(logIn(own)).rejects.toMatchObject(LOCKED);
    await own.stop();
    await logIn(keyspan);
    expect(await session.find({})).toMatchObject({ keys: [] });
    await expect(logIn(keyspan, other.pin)).rejects.toMatchObject(LOCKED);
  });

  test.each(['a', 'b'])('are reset on HSM %s too, which has missed the lock', async (down) => {
    const own = await keyspan.beginTest('own');
    await own.hsm(down).kill();
    await failLogins(own, FAILURES_MAX);
    await own.stop();
    await using next = await keyspan.beginTest('next');
    await next.hsm(down === 'a' ? 'b' : 'a').kill();
    await logIn(next);
  });
});

test('a persistent installation keeps its lock, and the keys from after a crash', async () => {
  await using daemon = await DaemonFixture.start({ hsms: 1 });
  await using persistent = await Keyspan.at(daemon.home);
  const { runner, kill } = startWorker();
  const dead = await persistent.beginTestOf(runner, 'dead');
  await dead.restoreAfterTest();
  await dead.clock.advance('1d');
  await kill();
  const { kms } = await persistent.client();
  const { KeyId } = await kms.createKey();
  const next = await persistent.beginTest('next');
  expect(await readState(persistent)).toMatchObject({ offsetMs: 0, snapshots: 1 });
  expect(await kms.describeKey(KeyId)).toMatchObject({ KeyState: 'Enabled' });
  await failLogins(next, FAILURES_MAX);
  await next.stop();
  await expect(logIn(persistent)).rejects.toMatchObject(LOCKED);
});
