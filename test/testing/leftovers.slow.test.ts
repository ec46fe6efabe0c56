// What one test leaves behind must not fail the next one.
// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { CreateBucketCommand, ListBucketsCommand, S3Client } from '@aws-sdk/client-s3';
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
    const { env } = await dead.account();
    await dead.clock.advance('2d');
    await failLogins(dead, FAILURES_MAX);
    await dead.fault({ action: 'kms:Sign', drop: true });
    await dead.hsm('a').kill();
    await dead.hsm('b').pause();
    await kill();
    await using next = await keyspan.beginTest('next');
    expect(await readState()).toEqual(before);
    expect(existsSync(env['KEYSPAN_PRIVATE_KEY']!)).toBe(false);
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
    const faulting = waiting.fault({ action: 'kms:Sign', delay: 1, optional: true });
    await kill();
    await faulting;
    expect(await readState()).toEqual({ ...before, faults: ['kms:Sign'] });
    await waiting.stop();
  });
});

/** Begins and ends the test that cleans up, and returns its warnings. */
async function cleanUp(installation = keyspan): Promise<string[]> {
  const warnings: string[] = [];
  const warn = (warning: string): void => void warnings.push(warning);
  await (await installation.beginTestOf({ pid: process.pid, warn }, 'next')).stop();
  return warnings;
}

const NOT_RESTORED = [expect.stringMatching(/died during "dead".* snapshot was not restored/)];

/** Each function makes a change, and returns a function that asserts that it is still there. */
const CHANGES = {
  async 'a new KMS key'() {
    const { kms } = await keyspan.client();
    const { KeyId } = await kms.createKey();
    return () => kms.describeKey(KeyId);
  },
  async 'a new account'() {
    const { aws } = await keyspan.account();
    return async () => await (await keyspan.client(aws.credentials)).kms.createKey();
  },
  async 'a new HSM user'() {
    const { pin } = await keyspan.token();
    return () => logIn(keyspan, pin);
  },
  async "an HSM user's new key"() {
    const session = await logIn(keyspan);
    const key = { label: 'later', attributes: {} };
    await session.generateKey({ spec: { type: 'aes', length: 32 }, key });
    return async () => {
      const { keys } = await session.find({});
      expect(keys).toHaveLength(1);
      await session.deleteKey(keys[0]['key-reference']);
    };
  },
  async 'a new bucket'() {
    const s3 = new S3Client({ ...keyspan.aws, forcePathStyle: true });
    await s3.send(new CreateBucketCommand({ Bucket: 'later' }));
    return async () => expect((await s3.send(new ListBucketsCommand())).Buckets).toHaveLength(1);
  },
  async 'a move of the clock'() {
    await keyspan.clock.advance('1h');
    const { offsetMs } = await readState();
    return async () => expect(await readState()).toMatchObject({ offsetMs });
  },
};

describe("a dead test's snapshot", () => {
  test.each(Object.entries(CHANGES))('is not restored after %s', async (_, change) => {
    const { runner, kill } = startWorker();
    await (await keyspan.beginTestOf(runner, 'dead')).restoreAfterTest();
    await kill();
    const assertKept = await change();
    const warnings = await cleanUp();
    await assertKept();
    expect(warnings).toEqual(NOT_RESTORED);
    expect(await readState()).toMatchObject({ snapshots: 0 });
  });

  test('is not restored after a new token in the softhsm profile', async () => {
    await using own = await startKeyspan({ hsms: 1, pkcs11Profile: 'softhsm' });
    const { runner, kill } = startWorker();
    await (await own.beginTestOf(runner, 'dead')).restoreAfterTest();
    await kill();
    await own.token();
    expect(await cleanUp(own)).toEqual(NOT_RESTORED);
  });

  test('is restored if only the clean-up has changed something', async () => {
    const { kms } = await keyspan.client();
    const { runner, kill } = startWorker();
    const group = await keyspan.beginTestOf(runner, 'group', { isGroup: true });
    await group.restoreAfterTest();
    const first = await kms.createKey();
    const dead = await keyspan.beginTestOf(runner, 'dead');
    await dead.restoreAfterTest();
    const second = await kms.createKey();
    await dead.clock.advance('1d');
    await dead.hsm('a').kill();
    await failLogins(dead, FAILURES_MAX);
    await kill();
    await kms.describeKey(first.KeyId);
    expect(await cleanUp()).toEqual([]);
    for (const { KeyId } of [first, second]) {
      await expect(kms.describeKey(KeyId)).rejects.toMatchObject({ code: 'NotFoundException' });
    }
    await logIn(keyspan);
  });
});

describe("the default user's failed logins", () => {
  test('stay until each test that may have caused them has ended, and no longer', async () => {
    const earlier = await keyspan.beginTestOf({ pid: 1 }, 'earlier');
    await using own = await keyspan.beginTest('own');
    await failLogins(own, FAILURES_MAX - 1);
    await earlier.stop();
    await failLogins(own, 1);
    await (await keyspan.beginTestOf({ pid: 1 }, 'short')).stop();
    await using later = await keyspan.beginTestOf({ pid: 1 }, 'later');
    await expect(logIn(own)).rejects.toMatchObject(LOCKED);
    await own.stop();
    await logIn(later);
  });

  test.each([
    ['a class', { isGroup: true }, 'method'],
    ["Go's parent test", {}, 'Outer/subtest'],
  ])('are reset between the tests of %s', async (_, kind, name) => {
    await using outer = await keyspan.beginTestOf({ pid: process.pid }, 'Outer', kind);
    const inner = await keyspan.beginTest(name);
    await failLogins(inner, FAILURES_MAX);
    await inner.stop();
    await logIn(outer);
  });

  test('are reset when the test that has caused them dies', async () => {
    const { runner, kill } = startWorker();
    await failLogins(await keyspan.beginTestOf(runner, 'dead'), FAILURES_MAX);
    await kill();
    await using next = await keyspan.beginTest('next');
    await logIn(next);
  });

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
  expect(await cleanUp(persistent)).toEqual(NOT_RESTORED);
  const next = await persistent.beginTest('next');
  expect(await readState(persistent)).toMatchObject({ offsetMs: 0, snapshots: 1 });
  expect(await kms.describeKey(KeyId)).toMatchObject({ KeyState: 'Enabled' });
  await failLogins(next, FAILURES_MAX);
  await next.stop();
  await expect(logIn(persistent)).rejects.toMatchObject(LOCKED);
});
