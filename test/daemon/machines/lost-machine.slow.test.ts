// The first of two machines, which has most of the HSMs, is lost for good.
// @module-tag etcd
import * as cloudhsm from '@aws-sdk/client-cloudhsm-v2';
import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { createStoreKey } from '../../support/machines/machine-key-store.js';
import { Machines, ROOT_KEY, type Machine } from '../../support/machines/machines.js';
import { MANY_STEPS, step } from '../../support/step.js';

const Plaintext = Uint8Array.of(1);

let machines: Machines;
let b: Machine;
let storeKey: string;
let own: string | undefined;
let CiphertextBlob: Uint8Array | undefined;

const persist = <T>(request: () => Promise<T>): Promise<T> =>
  eventually(() => request().catch(() => undefined), 'a request succeeds');
const decrypt = async () =>
  (await b.kms.send(new kms.DecryptCommand({ CiphertextBlob }))).Plaintext;

beforeAll(async () => {
  machines = await Machines.open({ leaseSeconds: 3 });
  const a = machines.add('a');
  b = machines.add('b');
  await a.up(...machines.options(a));
  // a cluster with both HSMs on this machine, and a key that is newer than its backups
  const first = await a.kms.send(new kms.DescribeKeyCommand({ KeyId: await createStoreKey(a) }));
  await eventually(async () => {
    const { clusters } = await a.operate('Status');
    const { backups } = await a.operate('BackupList');
    return backups.find(({ cluster, state }) => cluster === clusters[0].id && state === 'READY');
  }, 'the cluster has a backup');
  await b.up(...machines.options(b), '--join', await machines.invite(a));
  const KeyId = (await a.kms.send(new kms.CreateKeyCommand({}))).KeyMetadata?.KeyId;
  ({ CiphertextBlob } = await a.kms.send(new kms.EncryptCommand({ KeyId, Plaintext })));
  const { CustomKeyStoreId } = first.KeyMetadata ?? {};
  const made = await a.kms.send(
    new kms.CreateKeyCommand({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId }),
  );
  storeKey = made.KeyMetadata?.KeyId ?? '';
  own = b.started.machines?.find(({ name }) => name === 'b')?.hsms[0];
  await b.operate('HsmKill', { id: own });
  await a.kill();
}, 120_000);

afterAll(() => machines[Symbol.asyncDispose]());

test('the other machine takes over from one that is lost', MANY_STEPS, async () => {
  await step(
    'a machine leads although no HSM is in service, and refuses to give up the keys',
    async () => {
      await persist(() => b.operate('ClockAdvance', { byMs: 1 }));
      await expect(b.operate('MachineRemove', { name: 'a', force: true })).rejects.toThrow(
        /^Machine a cannot be removed, because cluster-\w+ still needs hsm-\w+\. No other HSM/,
      );
      await b.operate('HsmStart', { id: own });
      expect(await persist(decrypt)).toEqual(Plaintext);
    },
  );

  await step(
    'a machine is removed with all its HSMs, after which keys can be created again',
    async () => {
      await expect(b.kms.send(new kms.CreateKeyCommand({}))).rejects.toThrow('enough HSMs');
      const refused = await b.run('machine', 'remove', 'a');
      expect(refused.stderr).toMatch(/\d of its keys are not in its latest backup. Use --force/);
      expect((await b.operate('Status')).cluster?.hsms).toHaveLength(3);
      expect((await b.run('machine', 'remove', 'a', '--force')).code).toBe(0);
      await b.kms.send(new kms.CreateKeyCommand({}));
      expect(await decrypt()).toEqual(Plaintext);
      expect((await b.operate('Status')).cluster?.hsms.map(({ id }) => id)).toEqual([own]);
    },
  );

  await step(
    'a cluster without HSMs comes back from its backup, without the newer keys',
    async () => {
      const [{ id: ClusterId, hsms }] = (await b.operate('Status')).clusters;
      expect(hsms).toEqual([]);
      const client = new cloudhsm.CloudHSMV2Client({
        endpoint: b.url,
        region: 'us-east-1',
        credentials: ROOT_KEY,
      });
      onTestFinished(() => client.destroy());
      await client.send(
        new cloudhsm.CreateHsmCommand({ ClusterId, AvailabilityZone: 'us-east-1b' }),
      );
      const { users } = await persist(() => b.operate('UserList', { cluster: ClusterId }));
      expect(users.map(({ username }) => username)).toContain('kmsuser');
      expect(await b.operate('ClusterCheck', { cluster: ClusterId })).toMatchObject({ lost: 0 });
      await expect(
        b.kms.send(new kms.EncryptCommand({ KeyId: storeKey, Plaintext })),
      ).rejects.toMatchObject({ name: 'KMSInvalidStateException' });
    },
  );
});
