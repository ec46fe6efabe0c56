import { expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { CloudHsmAccount, REGION } from '../support/aws/cloudhsm-account.js';
import { step } from '../support/step.js';

test('an idle cluster has the automatic backup of each change', async () => {
  await using account = await CloudHsmAccount.open();
  const { daemon } = account;
  const { ClusterId: cluster = '' } = await account.create();
  const countBackups = async (): Promise<number> => {
    await daemon.waitUntilIdle();
    const { backups } = await callOperator(daemon.home, 'BackupList');
    return backups.filter((backup) => backup.cluster === cluster && backup.state === 'READY')
      .length;
  };

  await step('a cluster that cannot be backed up is idle', async () => {
    await account.createHsm(cluster);
    await account.initialize(cluster);
    expect(await countBackups()).toBe(0);
  });

  await step('the activation', async () => {
    await account.activate(cluster, 'changeme-please');
    expect(await countBackups()).toBe(1);
  });

  await step('a new HSM, which is still joining', async () => {
    await account.createHsm(cluster, { AvailabilityZone: `${REGION}b` });
    expect(await countBackups()).toBe(2);
  });

  await step('a deleted HSM, which is still leaving', async () => {
    const { Hsms = [] } = await account.cluster(cluster);
    await account.deleteHsm(cluster, { HsmId: Hsms[0]?.HsmId });
    expect(await countBackups()).toBe(3);
  });
});
