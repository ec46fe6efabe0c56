import { describe, expect, test } from 'vitest';
import type { KeyspanClient } from '../../src/client/client.js';
import type { HsmStatus } from '../../src/protocol/keyspan/operator.js';
import { PLAINTEXT, useFaultScene, type FaultScene } from '../support/faults/fault-scene.js';
import {
  armHsm,
  expectFaultsFired,
  waitForRestart,
  expectRecovered,
  killDaemonAt,
  operate,
  repeatUntilFaultFires,
} from '../support/faults/stepped-fault.js';
import { sample } from '../support/sample.js';

let scene: FaultScene;
useFaultScene((made) => (scene = made), 3, { faults: true });

const MOMENTS = ['before', 'after'] as const;

async function connectThrough(
  id: string,
  others: readonly HsmStatus[] = [],
): Promise<KeyspanClient> {
  const ids = [id, ...others.map((hsm) => hsm.id).filter((one) => one !== id)];
  return await scene.daemon.client({
    endpoints: await Promise.all(ids.map((one) => scene.daemon.endpoint(one))),
  });
}

describe('a create succeeds and the key is on every HSM', () => {
  const cases = [0, 1, 2].flatMap((at) => MOMENTS.map((when) => ({ at, when })));

  test.each(sample(cases, 3))('when HSM $at is killed $when its insert', async ({ at, when }) => {
    const hsms = await scene.daemon.allActive();
    const [hsm, entry] = [hsms[at], hsms[(at + 1) % 3]];
    if (!hsm || !entry) return expect.unreachable();
    await armHsm(scene, { hsm: hsm.id, operation: 'insert', when });
    await using client = await connectThrough(entry.id);
    const { KeyId } = await client.kms.createKey({}, { retries: false });
    const { CiphertextBlob } = await client.kms.encrypt({ KeyId, Plaintext: PLAINTEXT });
    scene.kept.push({ KeyId, CiphertextBlob });
    await waitForRestart(scene, hsm);
    await expectRecovered(scene);
    await expectFaultsFired(scene);
  });

  // the creating HSM's ENI goes down with it, so its clients may have to retry through another ENI
  const creatorCases = (['generate', 'insert'] as const).flatMap((operation) =>
    MOMENTS.map((when) => ({ operation, when })),
  );
  test.each(creatorCases)(
    'when the creating HSM is killed $when $operation',
    async ({ operation, when }) => {
      const hsms = await scene.daemon.allActive();
      const creator = hsms[1] ?? expect.unreachable();
      await armHsm(scene, { hsm: creator.id, operation, when });
      await repeatUntilFaultFires(scene, async () => {
        await using client = await connectThrough(creator.id, hsms);
        await scene.keep(client);
      });
      await waitForRestart(scene, creator);
      await expectRecovered(scene);
    },
  );
});

describe('an HSM that was down gets every key', () => {
  /** Creates keys while an HSM is down, and arms a fault for its return. */
  async function rejoinWithFault(arm: (away: HsmStatus, others: HsmStatus[]) => Promise<void>) {
    const [first, ...others] = await scene.daemon.allActive();
    const away = first ?? expect.unreachable();
    await operate(scene, 'HsmStop', { id: away.id });
    await scene.daemon.hsm(away.id, 'STOPPED');
    await using client = await connectThrough(others[0]?.id ?? '');
    await scene.keep(client);
    await arm(away, others);
    await operate(scene, 'HsmStart', { id: away.id });
    await scene.daemon.hsm(away.id);
  }

  const rejoinCases = (['inventory', 'insert'] as const).flatMap((operation) =>
    MOMENTS.map((when) => ({ operation, when })),
  );
  test.each(sample(rejoinCases, 2))(
    'when it is killed $when $operation',
    async ({ operation, when }) => {
      await rejoinWithFault(() => armHsm(scene, { hsm: 'next', operation, when }));
      await expectRecovered(scene);
      await expectFaultsFired(scene);
    },
  );

  test.each(MOMENTS)('when the source HSM is killed %s extract', async (when) => {
    let source: HsmStatus | undefined;
    await rejoinWithFault(async (_, others) => {
      source = others[0] ?? expect.unreachable();
      await armHsm(scene, { hsm: source.id, operation: 'extract', when });
    });
    await waitForRestart(scene, source ?? expect.unreachable());
    await expectRecovered(scene);
    await expectFaultsFired(scene);
  });
});

describe('a create that was not acknowledged leaves no key behind', () => {
  const liveKeys = async (): Promise<number> => (await operate(scene, 'ClusterCheck')).live;

  async function fail(): Promise<unknown> {
    const [entry] = await scene.daemon.hsms();
    await using client = await connectThrough(entry?.id ?? '');
    const outcome = client.kms.createKey({}, { retries: false });
    return await outcome.then(
      () => expect.unreachable('the create was acknowledged'),
      () => undefined,
    );
  }

  test.each(sample(['create.intended', 'create.made', 'create.spread'] as const, 2))(
    'when the daemon is killed at %s',
    async (step) => {
      const before = await liveKeys();
      await killDaemonAt(scene, step, fail);
      await expectRecovered(scene);
      expect(await liveKeys()).toBe(before);
    },
  );

  /** Makes two of the three HSMs fail to store the key. */
  async function failTwo(): Promise<void> {
    const action = { do: 'error', ckr: 'CKR_DEVICE_MEMORY' } as const;
    for (const { id } of (await scene.daemon.allActive()).slice(1)) {
      await armHsm(scene, { hsm: id, operation: 'insert', when: 'before', action });
    }
  }

  test('when two of three HSMs fail to store the key', async () => {
    const before = await liveKeys();
    await failTwo();
    await fail();
    await expectRecovered(scene);
    expect(await liveKeys()).toBe(before);
    await expectFaultsFired(scene);
  });

  test('when the daemon is killed while the key is being abandoned', async () => {
    const before = await liveKeys();
    await failTwo();
    await killDaemonAt(scene, 'bury.discarded', fail);
    await expectRecovered(scene);
    expect(await liveKeys()).toBe(before);
  });
});
