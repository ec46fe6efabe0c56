import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { isUsedUp } from '../../src/core/faults/fault-rules.js';
import type { StepName } from '../../src/cluster/fault-injector.js';
import type { HsmKeyId } from '../../src/core/ids.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { FaultScene } from '../support/faults/fault-scene.js';
import { RecordEditor, SHAREE, WITH_RECORD_EDITOR } from '../support/daemon/record-editor.js';
import {
  armHsm,
  expectFaultsFired,
  waitForRestart,
  waitUntilSettled,
  expectRecovered,
  killDaemonAt,
  operate,
} from '../support/faults/stepped-fault.js';
import { sample } from '../support/sample.js';

let scene: FaultScene;
let recordClient: RecordEditor;
beforeAll(async () => {
  scene = await FaultScene.start(2, WITH_RECORD_EDITOR);
  recordClient = new RecordEditor(scene.daemon);
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

const MOMENTS = ['before', 'after'] as const;
const everywhere = (what: boolean): boolean[] => [what, what, what];

/** Creates a key that is shared on every HSM. */
async function sharedKey(): Promise<HsmKeyId> {
  const key = await recordClient.create();
  await recordClient.change(key, { share: [SHAREE] });
  await waitUntilSettled(scene);
  expect(await recordClient.allows(key)).toEqual(everywhere(true));
  return key;
}

const unshare = (key: HsmKeyId, entry?: string): Promise<void> =>
  recordClient.change(key, { unshare: [SHAREE] }, entry);

/**
 * Checks that all HSMs agree and that nothing needs repair, and returns whether the key is shared.
 */
async function isShared(key: HsmKeyId): Promise<boolean> {
  await expectRecovered(scene);
  const [first, ...others] = await recordClient.allows(key);
  expect(others).toEqual([first, first]);
  expect(await recordClient.works(key)).toEqual(everywhere(true));
  return first ?? expect.unreachable();
}

/** Stops an HSM, runs `work`, and arms a fault for the HSM's return. */
async function whileAway(
  work: () => Promise<void>,
  arm: (away: HsmStatus) => Promise<void> = async () => undefined,
): Promise<HsmStatus> {
  const away = (await scene.daemon.allActive())[1] ?? expect.unreachable();
  await operate(scene, 'HsmStop', { id: away.id });
  await scene.daemon.hsm(away.id, 'STOPPED');
  await work();
  await arm(away);
  return away;
}

/**
 * Another HSM's repair may reach the step first and the request may be lost, so it is sent once
 * more.
 */
async function killOnReturn(step: StepName, id: string): Promise<void> {
  await killDaemonAt(scene, step, () => operate(scene, 'HsmStart', { id }));
  await operate(scene, 'HsmStart', { id });
}

describe('an acknowledged record change takes effect on every HSM', () => {
  const cases = [0, 1, 2].flatMap((at) => MOMENTS.map((when) => ({ at, when })));

  test.each(sample(cases, 3))(
    'when HSM $at is killed $when it applies the change',
    async ({ at, when }) => {
      const key = await sharedKey();
      const hsm = (await scene.daemon.allActive())[at] ?? expect.unreachable();
      await armHsm(scene, { hsm: hsm.id, operation: 'record-apply', when });
      await unshare(key);
      // once the change is acknowledged, no HSM uses the old record, including the one that is
      // restarting
      expect(await recordClient.allows(key)).not.toContain(true);
      await waitForRestart(scene, hsm);
      expect(await isShared(key)).toBe(false);
      await expectFaultsFired(scene);
    },
  );

  test.each(MOMENTS)(
    'when the HSM that authorizes the change is killed %s it does so',
    async (when) => {
      const key = await sharedKey();
      const hsm = (await scene.daemon.allActive())[2] ?? expect.unreachable();
      await armHsm(scene, { hsm: hsm.id, operation: 'record-prepare', when });
      // an HSM that is busy with upkeep is passed over, so repeat the change until this one gets it
      await eventually(async () => {
        await unshare(key, hsm.id);
        return (await operate(scene, 'FaultList')).faults.every(isUsedUp) || undefined;
      }, 'the fault has fired');
      expect(await recordClient.allows(key)).not.toContain(true);
      await waitForRestart(scene, hsm);
      expect(await isShared(key)).toBe(false);
      await expectFaultsFired(scene);
    },
  );

  test.each(MOMENTS)(
    'when an HSM that was down is killed %s it receives the change',
    async (when) => {
      const key = await sharedKey();
      const arm = (): Promise<void> =>
        armHsm(scene, { hsm: 'next', operation: 'record-apply', when });
      const { id } = await whileAway(() => unshare(key), arm);
      await operate(scene, 'HsmStart', { id });
      await scene.daemon.hsm(id);
      expect(await isShared(key)).toBe(false);
      await expectFaultsFired(scene);
    },
  );

  test.each(sample(['rise.entered', 'catch-up.examined', 'catch-up.copied'] as const, 1))(
    'when an HSM was down and the daemon is killed at %s of its return',
    async (step) => {
      const key = await sharedKey();
      const { id } = await whileAway(() => unshare(key));
      await killOnReturn(step, id);
      expect(await isShared(key)).toBe(false);
    },
  );
});

test.each([
  ['change.prepared', 'not made'],
  ['change.committed', 'made'],
  ['change.spread', 'made'],
] as const)('a record change is atomic when the daemon is killed at %s: %s', async (step, is) => {
  const key = await sharedKey();
  await killDaemonAt(scene, step, () => unshare(key));
  expect(await isShared(key)).toBe(is === 'not made');
  await unshare(key);
  expect(await isShared(key)).toBe(false);
});

describe('a key that is destroyed is on no HSM', () => {
  const liveKeys = async (): Promise<number> => (await operate(scene, 'ClusterCheck')).live;

  async function isGone(key: HsmKeyId, before: number): Promise<void> {
    await expectRecovered(scene);
    expect(await liveKeys()).toBe(before - 1);
    expect(await recordClient.works(key)).toEqual(everywhere(false));
    await expectFaultsFired(scene);
  }

  const cases = [0, 1, 2].flatMap((at) => MOMENTS.map((when) => ({ at, when })));

  // the key was changed earlier, so its record is a separate object that must be destroyed with it
  test.each(sample(cases, 3))(
    'when HSM $at is killed $when it destroys its copy',
    async ({ at, when }) => {
      const key = await sharedKey();
      const before = await liveKeys();
      const hsm = (await scene.daemon.allActive())[at] ?? expect.unreachable();
      await armHsm(scene, { hsm: hsm.id, operation: 'discard', when });
      await recordClient.destroy(key);
      await waitForRestart(scene, hsm);
      await isGone(key, before);
    },
  );

  test('when the daemon is killed while the key is being destroyed', async () => {
    const key = await sharedKey();
    const before = await liveKeys();
    await killDaemonAt(scene, 'bury.discarded', () => recordClient.destroy(key));
    await isGone(key, before);
  });

  test.each(MOMENTS)(
    'when an HSM that was down is killed %s it destroys its copy',
    async (when) => {
      const key = await sharedKey();
      const before = await liveKeys();
      const arm = (): Promise<void> => armHsm(scene, { hsm: 'next', operation: 'discard', when });
      const { id } = await whileAway(() => recordClient.destroy(key), arm);
      await operate(scene, 'HsmStart', { id });
      await scene.daemon.hsm(id);
      await isGone(key, before);
    },
  );

  test.each(sample(['catch-up.examined', 'catch-up.copied'] as const, 1))(
    'when an HSM was down and the daemon is killed at %s of its return',
    async (step) => {
      const key = await sharedKey();
      const before = await liveKeys();
      const { id } = await whileAway(() => recordClient.destroy(key));
      await killOnReturn(step, id);
      await isGone(key, before);
    },
  );
});
