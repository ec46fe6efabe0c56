import { CreateKeyCommand, DeleteCustomKeyStoreCommand } from '@aws-sdk/client-kms';
import { expect, test } from 'vitest';
import { KeyStoreScene } from '../../support/kms/key-store-scene.js';
import { query, type QueryAnswer } from '../../support/aws/query-client.js';

const CLOUDHSM = 'AWSServiceRoleForCloudHSM';
const KMS = 'AWSServiceRoleForKeyManagementServiceCustomKeyStores';
const MULTI_REGION = 'AWSServiceRoleForKeyManagementServiceMultiRegionKeys';

test('a cluster, a key store and a multi-Region key create their roles, and keep them from being deleted', async () => {
  await using scene = await KeyStoreScene.open();
  const iam = query.bind(undefined, scene.account.url, 'iam');
  const listRoles = async (): Promise<string[]> => (await iam('ListRoles')).all('RoleName');
  async function deleteRole(RoleName: string): Promise<QueryAnswer> {
    const task = await iam('DeleteServiceLinkedRole', { RoleName });
    const DeletionTaskId = task.one('DeletionTaskId');
    return await iam('GetServiceLinkedRoleDeletionStatus', { DeletionTaskId });
  }
  expect(await listRoles()).toEqual([CLOUDHSM]);
  const CustomKeyStoreId = await scene.create();
  const { KeyMetadata } = await scene.client.send(
    new CreateKeyCommand({ MultiRegion: true, Origin: 'EXTERNAL' }),
  );
  expect(await listRoles()).toEqual([CLOUDHSM, KMS, MULTI_REGION]);
  for (const [role, resource] of [
    [CLOUDHSM, scene.cluster],
    [KMS, CustomKeyStoreId],
    [MULTI_REGION, KeyMetadata?.Arn],
  ] as const) {
    const status = await deleteRole(role);
    expect(status.one('Status')).toBe('FAILED');
    expect(status.one('member')).toContain(resource);
  }
  await scene.client.send(new DeleteCustomKeyStoreCommand({ CustomKeyStoreId }));
  expect((await deleteRole(KMS)).one('Status')).toBe('SUCCEEDED');
  expect(await listRoles()).toEqual([CLOUDHSM, MULTI_REGION]);
});
