import type { KMS } from '@aws-sdk/client-kms';
import { KMS as Kms } from '@aws-sdk/client-kms';
import { describe, expect, test } from 'vitest';
import type { StepName } from '../../src/cluster/fault-injector.js';
import { PLAINTEXT, useFaultScene, type FaultScene } from '../support/faults/fault-scene.js';
import {
  expectFaultsFired,
  expectRecovered,
  killDaemonAt,
} from '../support/faults/stepped-fault.js';

const [HOME, AWAY] = ['us-east-1', 'eu-west-1'] as const;

let scene: FaultScene;
useFaultScene((made) => (scene = made), 1, { faults: true, port: 0 });

/** Runs `work` with an AWS SDK client for a region, with retries disabled. */
async function inRegion<T>(region: string, work: (kms: KMS) => Promise<T>): Promise<T> {
  const { endpoints } = await scene.daemon.status();
  const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
  const kms = new Kms({ endpoint: endpoints.aws, credentials, region, maxAttempts: 1 });
  try {
    return await work(kms);
  } finally {
    kms.destroy();
  }
}

interface Seen {
  readonly type: string | undefined;
  readonly primary: string | undefined;
  readonly replicas: (string | undefined)[] | undefined;
  readonly material: string | undefined;
}
const MISSING = { name: 'NotFoundException' };

/** Describes a key as a region sees it. Returns undefined if the key does not exist there. */
const seenFrom = (region: string, KeyId: string): Promise<Seen | undefined> =>
  inRegion(region, async (kms) => {
    try {
      const { KeyMetadata } = await kms.describeKey({ KeyId });
      const { MultiRegionConfiguration: regions, CurrentKeyMaterialId } = KeyMetadata ?? {};
      return {
        type: regions?.MultiRegionKeyType,
        primary: regions?.PrimaryKey?.Region,
        replicas: regions?.ReplicaKeys?.map(({ Region }) => Region),
        material: CurrentKeyMaterialId,
      };
    } catch (error) {
      expect(error).toMatchObject(MISSING);
      return undefined;
    }
  });

const createKey = (): Promise<string> =>
  inRegion(HOME, async (kms) => {
    const { KeyMetadata } = await kms.createKey({ MultiRegion: true });
    return KeyMetadata?.KeyId ?? expect.unreachable();
  });

/** Checks that each region can decrypt what the other encrypted. */
async function expectSameMaterial(KeyId: string): Promise<void> {
  for (const [from, to] of [
    [HOME, AWAY],
    [AWAY, HOME],
  ] as const) {
    const { CiphertextBlob } = await inRegion(from, (kms) =>
      kms.encrypt({ KeyId, Plaintext: PLAINTEXT }),
    );
    const { Plaintext } = await inRegion(to, (kms) => kms.decrypt({ CiphertextBlob }));
    expect(Buffer.from(Plaintext ?? [])).toEqual(PLAINTEXT);
  }
}

describe('a replica is visible to both regions or to neither when the daemon is killed', () => {
  const steps: [StepName, boolean][] = [
    ['replication.prepared', false],
    ['replication.committed', true],
  ];
  test.each(steps)('at %s', async (step, isMade) => {
    const KeyId = await createKey();
    const replicate = (): Promise<unknown> =>
      inRegion(HOME, (kms) => kms.replicateKey({ KeyId, ReplicaRegion: AWAY }));
    await killDaemonAt(scene, step, replicate);
    const replicas = isMade ? [AWAY] : [];
    expect(await seenFrom(HOME, KeyId)).toMatchObject({ type: 'PRIMARY', replicas });
    const there = await seenFrom(AWAY, KeyId);
    if (isMade) {
      expect(there).toMatchObject({ type: 'REPLICA', primary: HOME, replicas });
      await expect(replicate()).rejects.toMatchObject({ name: 'AlreadyExistsException' });
    } else {
      expect(there).toBeUndefined();
      await replicate();
    }
    await scene.daemon.allActive();
    await expectSameMaterial(KeyId);
    await expectRecovered(scene);
    await expectFaultsFired(scene);
  });
});

describe('both regions agree on the primary key when the daemon is killed', () => {
  const steps: [StepName, boolean][] = [
    ['primary.prepared', false],
    ['primary.committed', true],
  ];
  test.each(steps)('at %s', async (step, hasMoved) => {
    const KeyId = await createKey();
    await inRegion(HOME, (kms) => kms.replicateKey({ KeyId, ReplicaRegion: AWAY }));
    const move = (from: string, PrimaryRegion: string): Promise<unknown> =>
      inRegion(from, (kms) => kms.updatePrimaryRegion({ KeyId, PrimaryRegion }));
    await killDaemonAt(scene, step, () => move(HOME, AWAY));
    const [primary, replica] = hasMoved ? [AWAY, HOME] : [HOME, AWAY];
    const agreed = { primary, replicas: [replica] };
    expect(await seenFrom(primary, KeyId)).toMatchObject({ type: 'PRIMARY', ...agreed });
    expect(await seenFrom(replica, KeyId)).toMatchObject({ type: 'REPLICA', ...agreed });
    await move(primary, replica);
    expect(await seenFrom(replica, KeyId)).toMatchObject({ type: 'PRIMARY' });
  });
});

describe('a rotation reaches both regions or neither when the daemon is killed', () => {
  const steps: StepName[] = ['create.intended', 'create.made', 'create.spread'];
  test.each(steps)('at %s', async (step) => {
    const KeyId = await createKey();
    await inRegion(HOME, (kms) => kms.replicateKey({ KeyId, ReplicaRegion: AWAY }));
    const rotate = (): Promise<unknown> =>
      inRegion(HOME, (kms) => kms.rotateKeyOnDemand({ KeyId }));
    await killDaemonAt(scene, step, rotate);
    const before = await seenFrom(HOME, KeyId);
    expect((await seenFrom(AWAY, KeyId))?.material).toBe(before?.material);
    await scene.daemon.allActive();
    await rotate();
    const after = await seenFrom(HOME, KeyId);
    expect(after?.material).not.toBe(before?.material);
    expect((await seenFrom(AWAY, KeyId))?.material).toBe(after?.material);
    await expectSameMaterial(KeyId);
    await expectRecovered(scene);
    await expectFaultsFired(scene);
  });
});
