import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { KeyspanClient } from '../../src/client/client.js';
import { pause } from '../../src/core/deadline.js';
import { DaemonFixture, eventually, signal } from '../support/daemon/daemon-fixture.js';
import { FaultScene, PLAINTEXT } from '../support/faults/fault-scene.js';
import { killDice } from '../support/faults/kill-moments.js';
import type { Dice } from '../support/faults/mutation.js';

/** How many times the daemon is killed. Raise it for longer runs. */
const ROUNDS = Number(process.env['FAULT_ROUNDS'] ?? 5);
/** each kill comes after at most this many acknowledged keys, plus a short random delay */
const ACKNOWLEDGED_MAX = 12;
const AFTER_MS_MAX = 40;
const KEYS = 5;

let scene: FaultScene;
let daemon: DaemonFixture;
/** keys that were acknowledged and not yet used */
const fresh: string[] = [];

beforeAll(async () => {
  scene = await FaultScene.start(KEYS);
  ({ daemon } = scene);
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

/** Creates and uses keys until the daemon is gone. Records only what the daemon acknowledged. */
async function work(client: KeyspanClient): Promise<void> {
  const options = { retries: false };
  try {
    for (;;) {
      const { KeyId } = await client.kms.createKey({}, options);
      fresh.push(KeyId);
      const request = { KeyId, Plaintext: PLAINTEXT };
      const { CiphertextBlob } = await client.kms.encrypt(request, options);
      scene.kept.push({ KeyId, CiphertextBlob });
    }
  } catch {
    // the daemon was killed: an unanswered request may or may not have taken effect
  }
}

/** Checks that the keys that were acknowledged but not yet used can be used. */
async function useFresh(): Promise<void> {
  await using client = await daemon.client();
  const unused = fresh.splice(0).filter((id) => !scene.kept.some(({ KeyId }) => KeyId === id));
  for (const KeyId of unused) {
    const { CiphertextBlob } = await client.kms.encrypt({ KeyId, Plaintext: PLAINTEXT });
    scene.kept.push({ KeyId, CiphertextBlob });
  }
}

const listed = (pids: readonly number[]): string => [...pids].sort((a, b) => a - b).join(', ');

/** Checks that no process is running except those of the current HSMs. */
async function expectNoOrphans(): Promise<void> {
  const pids = listed((await daemon.allActive()).map(({ pid }) => pid ?? 0));
  await eventually(
    async () => (listed(daemon.processes()) === pids ? true : undefined),
    `only the processes ${pids} are left`,
  );
}

/**
 * Checks that no create is unfinished, no deleted key is waiting to be destroyed, and no HSM has a
 * stray copy.
 */
async function expectConsistent(): Promise<void> {
  await daemon.allActive();
  const check = await eventually(async () => {
    const now = await scene.repaired();
    // an HSM that is briefly too busy to respond must not be counted as holding no keys
    const isWhole = now.hsms.every(({ answered }) => answered);
    return now.clean && isWhole && now.intents === 0 ? now : undefined;
  }, 'a clean check');
  expect(check).toMatchObject({ intents: 0, destroyed: 0, underReplicated: 0, lost: 0 });
  const [held = 0] = check.hsms.map((hsm) => hsm.held);
  expect(check.hsms.map((hsm) => hsm.held)).toEqual([held, held, held]);
  expect(check.live).toBe(held);
  // the keys that were being created carry watermarks of commits that never happened
  expect((await daemon.status()).cluster.storeBehind).not.toBe(true);
}

/**
 * Waits for a random number of keys and then a random moment in the next create, which also works
 * on a slow machine.
 */
async function waitRandomMoment(dice: Dice): Promise<void> {
  const enough = fresh.length + dice.below(ACKNOWLEDGED_MAX + 1);
  // poll frequently, because every extra key is read again in each later round
  await expect.poll(() => fresh.length, { interval: 5 }).toBeGreaterThanOrEqual(enough);
  await pause(dice.roll() * AFTER_MS_MAX);
}

describe('the daemon is killed under load', () => {
  test(`${ROUNDS} times, at any instant`, { timeout: 120_000 + ROUNDS * 60_000 }, async () => {
    const dice = killDice();
    let seen = 0;
    for (let round = 0; round < ROUNDS; round += 1) {
      const clients = await Promise.all([0, 1].map(() => daemon.client()));
      const workers = clients.flatMap((client) => [work(client), work(client), work(client)]);
      await waitRandomMoment(dice);
      await daemon.kill();
      await Promise.all(clients.map((client) => client.close()));
      await Promise.all(workers);
      await daemon.up();
      await useFresh();
      await expectConsistent();
      await expectNoOrphans();
      // each round checks only the new keys; all keys are checked at the end
      await scene.expectDecryptsEverywhere(scene.kept.slice(seen));
      seen = scene.kept.length;
    }
    // the load created keys in addition to the initial ones
    expect(scene.kept.length).toBeGreaterThan(KEYS);
    await scene.expectHealthy();
  });

  test('while one of its HSMs hangs', async () => {
    const stopped = await scene.hsm(1);
    signal(stopped.pid, 'SIGSTOP');
    await daemon.kill();
    // a stopped process cannot notice that the daemon is gone
    await eventually(
      async () => (daemon.processes().join() === String(stopped.pid) ? true : undefined),
      'the other HSMs have exited',
    );
    await daemon.up();
    await expectNoOrphans();
    expect(daemon.processes()).not.toContain(stopped.pid);
    expect((await scene.hsm(1)).pid).not.toBe(stopped.pid);
    await scene.expectHealthy();
  });

  test('while one of its HSMs is paused by the operator', async () => {
    const { id, pid } = await scene.hsm(2);
    await callOperator(daemon.home, 'HsmPause', { id });
    await daemon.hsm(id, 'PAUSED');
    await daemon.kill();
    await daemon.up();
    // the HSM must stay paused, but its old process must not keep the token
    await eventually(
      async () => (daemon.processes().includes(pid ?? 0) ? undefined : true),
      'the old process is gone',
    );
    await callOperator(daemon.home, 'HsmResume', { id });
    await expectNoOrphans();
    await scene.expectHealthy();
  });
});

test('a second daemon on the same home is refused, and the first keeps working', async () => {
  const second = DaemonFixture.on(daemon.home);
  const pids = listed(daemon.processes());
  await expect(second.up()).rejects.toMatchObject({ code: 'StoreInUse' });
  await expect(second.up()).rejects.toThrow(/keyspan down/);
  await eventually(
    async () => (listed(daemon.processes()) === pids ? true : undefined),
    'no process of the second daemon is left',
  );
  await scene.expectHealthy();
});
