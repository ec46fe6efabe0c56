import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { isUsedUp } from '../../src/core/faults/fault-rules.js';
import { callOperator } from '../../src/installation/operator-client.js';
import type { BackupStatus } from '../../src/protocol/keyspan/backup-actions.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { FaultScene } from '../support/faults/fault-scene.js';
import {
  armHsm,
  expectFaultsFired,
  waitUntilSettled,
  expectRecovered,
  killDaemonAt,
  operate,
} from '../support/faults/stepped-fault.js';
import { sample } from '../support/sample.js';

const REGION = 'us-east-1';

let scene: FaultScene;
beforeAll(async () => {
  scene = await FaultScene.start(0, { faults: true, hsms: 1, port: 0 });
  await newest();
});
afterAll(async () => {
  await scene?.[Symbol.asyncDispose]();
});

// wait until any HSM that the previous test killed is back
beforeEach(async () => {
  await waitUntilSettled(scene);
  await expectNoPartialBackup();
});

const listed = async (): Promise<readonly BackupStatus[]> =>
  (await callOperator(scene.daemon.home, 'BackupList')).backups;

const newest = (): Promise<BackupStatus> =>
  eventually(async () => {
    const backup = (await listed()).at(-1);
    return backup?.state === 'READY' ? backup : undefined;
  }, 'a backup that is ready');

/** Waits until every backup is ready and has its file, and no other file is left. */
async function expectNoPartialBackup(): Promise<void> {
  await eventually(async () => {
    const backups = await listed();
    const files = readdirSync(scene.daemon.home.backups).sort();
    const wanted = backups.map(({ id }) => `${id}.backup`).sort();
    const isEach = JSON.stringify(files) === JSON.stringify(wanted);
    return isEach && backups.every(({ state }) => state === 'READY') ? true : undefined;
  }, 'every backup is ready and has a file');
}

/** Adds an HSM, which triggers a backup, and then removes the HSM again. */
async function addAndRemoveHsm(
  during: (join: () => Promise<unknown>) => Promise<unknown>,
): Promise<void> {
  const before = (await scene.daemon.hsms()).map(({ id }) => id);
  await during(() => operate(scene, 'HsmAdd'));
  // a scheduled backup may have reached the step first; if the request was lost that way, repeat it
  if ((await scene.daemon.hsms()).length === before.length) await operate(scene, 'HsmAdd');
  await expectRecovered(scene);
  await expectNoPartialBackup();
  const more = (await scene.daemon.hsms()).filter(({ id }) => !before.includes(id));
  expect(more).toHaveLength(1);
  for (const { id } of more) await operate(scene, 'HsmRemove', { id });
}

describe('a backup is either complete or absent', () => {
  test.each(['backup.begun', 'backup.written'] as const)(
    'when the daemon is killed at %s',
    async (step) => {
      await addAndRemoveHsm((join) => killDaemonAt(scene, step, join));
    },
  );

  test.each(
    sample(
      [
        ['backup', 'before'],
        ['backup', 'after'],
        ['backup-keys', 'before'],
        ['backup-keys', 'after'],
      ] as const,
      2,
    ),
  )('when the source HSM is killed at %s, %s the operation', async (operation, when) => {
    const count = (await listed()).length;
    const hsm = (await scene.daemon.hsms())[0]?.id ?? '';
    await addAndRemoveHsm(async (join) => {
      await armHsm(scene, { hsm, operation, when });
      await join();
      await eventually(async () => {
        const { faults } = await operate(scene, 'FaultList');
        return faults.every(isUsedUp) ? true : undefined;
      }, 'the fault has triggered');
      // another HSM provides what the killed one did not
      await eventually(
        async () => ((await listed()).length > count ? true : undefined),
        'a backup',
      );
    });
    await expectFaultsFired(scene);
    await expectNoPartialBackup();
  });
});

describe("a cluster's last HSM is deleted atomically, and its keys can be restored", () => {
  const client = async (): Promise<sdk.CloudHSMV2Client> =>
    new sdk.CloudHSMV2Client({
      endpoint: (await scene.daemon.status()).endpoints.aws,
      region: REGION,
      credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
      maxAttempts: 1,
    });

  const clusterNow = async (): Promise<sdk.Cluster> => {
    const asking = await client();
    const { Clusters } = await asking.send(new sdk.DescribeClustersCommand({}));
    asking.destroy();
    return Clusters?.[0] ?? {};
  };

  async function deleteLast(): Promise<void> {
    const { ClusterId, Hsms } = await clusterNow();
    const asking = await client();
    const input = { ClusterId, HsmId: Hsms?.[0]?.HsmId };
    await asking.send(new sdk.DeleteHsmCommand(input));
    asking.destroy();
  }

  async function createAgain(): Promise<void> {
    const { ClusterId, State } = await eventually(async () => {
      const cluster = await clusterNow();
      return cluster.Hsms?.length === 0 ? cluster : undefined;
    }, 'the last HSM is gone');
    expect(State).toBe('ACTIVE');
    await expectNoPartialBackup();
    const asking = await client();
    const AvailabilityZone = `${REGION}a`;
    await asking.send(new sdk.CreateHsmCommand({ ClusterId, AvailabilityZone }));
    asking.destroy();
    await scene.daemon.allActive();
    await expectRecovered(scene);
  }

  test.each(
    sample(
      [
        'backup.begun',
        'backup.written',
        'leave.proved',
        'member.committed',
        'member.adopted',
        'member.erased',
      ] as const,
      3,
    ),
  )('when the daemon is killed at %s', async (step) => {
    await killDaemonAt(scene, step, deleteLast);
    // a scheduled backup may have reached the step first; if the request was lost that way, repeat
    // it
    const [hsm] = (await clusterNow()).Hsms ?? [];
    if (hsm && hsm.State !== 'DELETE_IN_PROGRESS') await deleteLast();
    await createAgain();
  });

  test.each(['backup', 'backup-keys'] as const)(
    'when the HSM is killed at %s',
    async (operation) => {
      const [hsm] = await scene.daemon.hsms();
      await armHsm(scene, { hsm: hsm?.id ?? '', operation, when: 'before' });
      await deleteLast();
      await createAgain();
    },
  );

  test.each(['rise.entered', 'catch-up.examined', 'catch-up.copied'] as const)(
    'when the daemon is killed at %s while a new HSM is restored',
    async (step) => {
      await deleteLast();
      await killDaemonAt(scene, step, createAgain);
      await scene.daemon.allActive();
      await expectRecovered(scene);
    },
  );
});
