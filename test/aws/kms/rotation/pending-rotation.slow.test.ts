import { KMS } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { callOperator } from '../../../../src/installation/operator-client.js';
import { keyspan } from '../../../support/daemon/command.js';
import { DaemonFixture } from '../../../support/daemon/daemon-fixture.js';
import { needsOneMachine, NO_SNAPSHOTS } from '../../../support/machines/follower.js';
import { step } from '../../../support/step.js';

test('a rotation in progress survives a restart, and follows snapshots', async () => {
  await using daemon = DaemonFixture.prepare();
  const start = async (): Promise<KMS> => {
    const { endpoints } = await daemon.up({ hsms: 1, port: 0, requireWaits: true });
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    return new KMS({ endpoint: endpoints.aws ?? '', region: 'us-east-1', credentials });
  };
  const run = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await keyspan(args, { home: daemon.home.root });
    expect(code, stderr).toBe(0);
    return stdout.toString();
  };
  let kms = await start();
  const KeyId = (await kms.createKey()).KeyMetadata?.KeyId ?? '';
  const countRotations = async () => (await kms.listKeyRotations({ KeyId })).Rotations?.length;
  const fetchStart = async () =>
    (await kms.getKeyRotationStatus({ KeyId })).OnDemandRotationStartDate;

  await step('a restarted daemon ends it at the second poll', async () => {
    await kms.rotateKeyOnDemand({ KeyId });
    await daemon.down();
    kms = await start();
    await fetchStart();
    expect(await fetchStart()).toBeUndefined();
    expect(await countRotations()).toBe(1);
  });

  await step('polling the list of rotations ends it too', async () => {
    const other = { KeyId: (await kms.createKey()).KeyMetadata?.KeyId };
    await kms.rotateKeyOnDemand(other);
    expect((await kms.listKeyRotations(other)).Rotations).toHaveLength(0);
    expect((await kms.listKeyRotations(other)).Rotations).toHaveLength(1);
  });

  needsOneMachine(NO_SNAPSHOTS);
  await step('a snapshot from before it undoes it', async () => {
    const { id } = await callOperator(daemon.home, 'SnapshotTake', {});
    await kms.rotateKeyOnDemand({ KeyId });
    expect(await fetchStart()).toBeInstanceOf(Date);
    await callOperator(daemon.home, 'SnapshotRestore', { id });
    expect(await fetchStart()).toBeUndefined();
    await run('clock', 'advance', '1h');
    expect(await countRotations()).toBe(1);
  });

  await step('after a snapshot from its midst is restored, it ends again', async () => {
    await kms.rotateKeyOnDemand({ KeyId });
    const { id } = await callOperator(daemon.home, 'SnapshotTake', {});
    await run('clock', 'advance', '1h');
    expect(await countRotations()).toBe(2);
    await callOperator(daemon.home, 'SnapshotRestore', { id });
    await expect.poll(fetchStart).toBeUndefined();
    expect(await countRotations()).toBe(2);
    const { CiphertextBlob } = await kms.generateDataKey({ KeyId, KeySpec: 'AES_256' });
    await kms.decrypt({ CiphertextBlob });
  });
});
