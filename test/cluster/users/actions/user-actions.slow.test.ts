import { expect, test } from 'vitest';
import { callOperator } from '../../../../src/installation/operator-client.js';
import { CloudHsmAccount } from '../../../support/aws/cloudhsm-account.js';

const password = 'changeme-please';

test('hsm1.medium holds at most 250 users', async () => {
  await using account = await CloudHsmAccount.open({ settings: { allowHsm1: true } });
  const { ClusterId: cluster } = await account.create({ HsmType: 'hsm1.medium' });
  await account.createHsm(cluster);
  await account.initialize(cluster);
  await account.activate(cluster, password);
  const { home } = account.daemon;
  const admin = { username: 'admin', role: 'admin', password };
  const { session } = await callOperator(home, 'UserLogin', { cluster, ...admin });
  const create = (username: string): Promise<unknown> =>
    callOperator(home, 'UserCreate', { session, username, role: 'crypto-user', password });
  for (let count = 2; count <= 250; count++) await create(`user${count}`);
  await expect(create('surplus')).rejects.toThrow('at most 250 users');
  await expect(create('USER2')).rejects.toThrow('already exists');
});
