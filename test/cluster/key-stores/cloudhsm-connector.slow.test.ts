import * as hsm from '@aws-sdk/client-cloudhsm-v2';
import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';
import { KeyStoreScene, KMS_PASSWORD } from '../../support/kms/key-store-scene.js';
import { refused } from '../../support/refusal.js';
import { MANY_STEPS, step } from '../../support/step.js';

/** One cluster of two HSMs, in addition to KMS's own cluster. */
let scene: KeyStoreScene;
let store = '';
let key: kms.KeyMetadata;
let ciphertext: Uint8Array;
beforeAll(async () => {
  scene = await KeyStoreScene.open({ cluster: true, hsms: 1 });
});
afterAll(() => scene[Symbol.asyncDispose]());

const getErrorName = async (work: Promise<unknown>): Promise<string> => {
  const error = await work.then(
    () => ({ name: 'no error', message: '' }),
    (reason: unknown) => reason as Error,
  );
  return error.name;
};

const reconnect = async (): Promise<string> => {
  const input = { CustomKeyStoreId: store, KeyStorePassword: KMS_PASSWORD };
  await scene.client.send(new kms.UpdateCustomKeyStoreCommand(input));
  return await scene.connect(store);
};

test(
  'a key store goes through its life, and through each reason for a failed connection',
  MANY_STEPS,
  async () => {
    await step(
      'it is created only on an active cluster of the account, with its certificate',
      async () => {
        const { account } = scene;
        const elsewhere = 'cluster-aaaaaaaaaaa';
        expect(await getErrorName(scene.create({ CloudHsmClusterId: elsewhere }))).toBe(
          'CloudHsmClusterNotFoundException',
        );
        const { ClusterId } = await account.create();
        expect(await getErrorName(scene.create({ CloudHsmClusterId: ClusterId }))).toBe(
          'CloudHsmClusterNotActiveException',
        );
        await account.delete(ClusterId);
        using authorities = new OpensslAuthorities();
        for (const TrustAnchorCertificate of [authorities.certify('x', { key: 'P-256' }), 'x']) {
          expect(await getErrorName(scene.create({ TrustAnchorCertificate }))).toBe(
            'IncorrectTrustAnchorException',
          );
        }
        const { Certificates } = await scene.account.cluster(scene.cluster);
        const own = scene.create({ TrustAnchorCertificate: Certificates?.ClusterCertificate });
        await expect(own).rejects.toThrow('give that of the CA that signed it');
      },
    );

    await step('it is created while HSMs are active in two zones', async () => {
      const [first] = await scene.account.active(scene.cluster, 2);
      await scene.operate('HsmStop', { id: first?.HsmId });
      expect(await getErrorName(scene.create())).toBe(
        'CloudHsmClusterInvalidConfigurationException',
      );
      await scene.operate('HsmStart', { id: first?.HsmId });
      await scene.account.active(scene.cluster, 2);
      store = await scene.create({ TrustAnchorCertificate: `\n${scene.trustAnchor}\n\n` });
      expect(store).toMatch(/^cks-[0-9a-f]{17}$/);
    });

    await step('it is created once for each cluster', async () => {
      const again = scene.create({ CustomKeyStoreName: 'another' });
      expect(await getErrorName(again)).toBe('CloudHsmClusterInUseException');
    });

    // kmsuser can be deleted only before it owns keys
    await step(
      'USER_NOT_FOUND: an HSM lacks the user; the next step connects once it has it',
      async () => {
        const user = { username: 'kmsuser', role: 'crypto-user' };
        const [first] = await scene.account.active(scene.cluster, 2);
        await scene.asAdmin('UserDelete', user);
        await scene.operate('HsmStop', { id: first?.HsmId });
        await scene.asAdmin('UserCreate', { ...user, password: KMS_PASSWORD });
        await scene.operate('HsmStart', { id: first?.HsmId });
        await scene.account.active(scene.cluster, 2);
        expect(await scene.connect(store)).toBe('FAILED USER_NOT_FOUND');
        await scene.disconnect(store);
        await scene.asAdmin('UserCreate', { ...user, password: KMS_PASSWORD });
      },
    );

    await step('KMS takes over kmsuser, and its keys are on the HSMs', async () => {
      expect(await scene.connect(store)).toBe('CONNECTED');
      await expect(scene.loginAsKmsUser()).rejects.toThrow(/wrong user name or password/);
      key = await scene.createKey(store);
      expect(key).toMatchObject({
        Origin: 'AWS_CLOUDHSM',
        KeyState: 'Enabled',
        CustomKeyStoreId: store,
        CloudHsmClusterId: scene.cluster,
      });
      const deletion = scene.asAdmin('UserDelete', { username: 'kmsuser', role: 'crypto-user' });
      await expect(deletion).rejects.toThrow('kmsuser owns 1 key');
      ciphertext = await scene.encrypt(key.KeyId);
      expect(await scene.decrypt(ciphertext)).toBe('dear bob');
      const random = { CustomKeyStoreId: store, NumberOfBytes: 32 };
      const { Plaintext } = await scene.client.send(new kms.GenerateRandomCommand(random));
      expect(Plaintext).toHaveLength(32);
    });

    await step('ReEncrypt moves data from a standard KMS key into the store and back', async () => {
      const { KeyMetadata } = await scene.client.send(new kms.CreateKeyCommand({}));
      const move = async (CiphertextBlob: Uint8Array, to?: string): Promise<Uint8Array> => {
        const input = { CiphertextBlob, DestinationKeyId: to };
        const moved = await scene.client.send(new kms.ReEncryptCommand(input));
        return moved.CiphertextBlob ?? new Uint8Array();
      };
      const there = await move(await scene.encrypt(KeyMetadata?.KeyId), key.KeyId);
      const back = await move(there, KeyMetadata?.KeyId);
      const inside = await move(there, (await scene.createKey(store)).KeyId);
      for (const blob of [there, back, inside]) expect(await scene.decrypt(blob)).toBe('dear bob');
    });

    await step('a restarted daemon reconnects the store', async () => {
      await scene.restart({ cluster: true, hsms: 1 });
      expect(await scene.decrypt(ciphertext)).toBe('dear bob');
      expect(await scene.state(store)).toBe('CONNECTED');
      await scene.account.active(scene.cluster, 2);
      await scene.createKey(store);
    });

    await step(
      'while it is disconnected, its keys are unavailable, and kmsuser can log in and see them',
      async () => {
        await scene.disconnect(store);
        expect(await getErrorName(scene.decrypt(ciphertext))).toBe('KMSInvalidStateException');
        expect(await getErrorName(scene.createKey(store))).toBe(
          'CustomKeyStoreInvalidStateException',
        );
        const described = await scene.client.send(new kms.DescribeKeyCommand({ KeyId: key.KeyId }));
        expect(described.KeyMetadata?.KeyState).toBe('Unavailable');
        await scene.resetPassword();
        const session = await scene.loginAsKmsUser();
        const filter = { attributes: { label: key.Arn } };
        const { keys } = await scene.operate('KeyFind', { session, filter, verbose: true });
        expect(keys).toHaveLength(1);
        expect(keys[0]).toMatchObject({
          'key-info': { 'key-owners': [{ username: 'kmsuser', 'key-coverage': 'full' }] },
          attributes: { 'key-length-bytes': 32, extractable: false, sensitive: true },
        });
        expect(await scene.connect(store)).toBe('FAILED USER_LOGGED_IN');
        await scene.operate('UserLogout', { session });
        await scene.disconnect(store);
      },
    );

    await step(
      'INVALID_CREDENTIALS: the password was changed, until the store is given the new one',
      async () => {
        expect(await scene.connect(store)).toBe('FAILED INVALID_CREDENTIALS');
        await scene.disconnect(store);
        expect(await reconnect()).toBe('CONNECTED');
        expect(await scene.decrypt(ciphertext)).toBe('dear bob');
        await scene.disconnect(store);
      },
    );

    await step(
      'USER_LOCKED_OUT: five wrong passwords, until the admin sets a new one',
      async () => {
        for (let attempt = 0; attempt < 5; attempt += 1) {
          await expect(scene.loginAsKmsUser('wrong-password')).rejects.toThrow(
            refused('HsmCredentialsRefused'),
          );
        }
        expect(await scene.connect(store)).toBe('FAILED USER_LOCKED_OUT');
        await scene.disconnect(store);
        await scene.resetPassword();
        expect(await reconnect()).toBe('CONNECTED');
        await scene.disconnect(store);
      },
    );

    await step('INSUFFICIENT_CLOUDHSM_HSMS: no HSM is active, until one is', async () => {
      const hsms = await scene.account.active(scene.cluster, 2);
      for (const { HsmId: id } of hsms) await scene.operate('HsmStop', { id });
      expect(await scene.connect(store)).toBe('FAILED INSUFFICIENT_CLOUDHSM_HSMS');
      await scene.disconnect(store);
      await scene.operate('HsmStart', { id: hsms[0]?.HsmId });
      expect(await scene.connect(store)).toBe('CONNECTED');
      expect(await scene.decrypt(ciphertext)).toBe('dear bob');
    });

    await step('an HSM that was stopped meanwhile gets the new password too', async () => {
      const { Hsms = [] } = await scene.account.cluster(scene.cluster);
      const stopped = Hsms.find(({ State }) => State !== 'ACTIVE')?.HsmId;
      const other = Hsms.find(({ HsmId }) => HsmId !== stopped)?.HsmId;
      await scene.operate('HsmStart', { id: stopped });
      await scene.account.active(scene.cluster, 2);
      await eventually(async () => {
        const { users } = await scene.operate('UserList', { cluster: scene.cluster });
        return users.some((user) => user['missed-by']) ? undefined : true;
      }, 'the HSM has the password');
      await scene.operate('HsmStop', { id: other });
      await eventually(
        () => scene.decrypt(ciphertext).catch(() => undefined),
        'the other HSM decrypts',
      );
      await scene.operate('HsmStart', { id: other });
      await scene.account.active(scene.cluster, 2);
    });

    await step(
      'CLUSTER_NOT_FOUND: the cluster was deleted, until one restored from its backup takes over',
      async () => {
        const { account, cluster } = scene;
        for (const { HsmId } of await account.active(cluster, 2)) {
          await account.deleteHsm(cluster, { HsmId });
        }
        await eventually(async () => {
          const { Hsms = [] } = await account.cluster(cluster);
          return Hsms.length === 0 ? true : undefined;
        }, 'the HSMs are gone');
        // a connected store stays connected
        expect(await scene.state(store)).toBe('CONNECTED');
        expect(await getErrorName(scene.decrypt(ciphertext))).toBe('KMSInvalidStateException');
        await account.delete(cluster);
        await scene.disconnect(store);
        expect(await scene.connect(store)).toBe('FAILED CLUSTER_NOT_FOUND');
        await scene.disconnect(store);
        const backups = await account.client.send(
          new hsm.DescribeBackupsCommand({ SortAscending: false }),
        );
        const { ClusterId = '' } = await account.create({
          SourceBackupId: backups.Backups?.[0]?.BackupId,
        });
        await scene.fill(ClusterId);
        const moved = { CustomKeyStoreId: store, CloudHsmClusterId: ClusterId };
        await scene.client.send(new kms.UpdateCustomKeyStoreCommand(moved));
        expect(await scene.connect(store)).toBe('CONNECTED');
        expect(await scene.decrypt(ciphertext)).toBe('dear bob');
        scene.cluster = ClusterId;
      },
    );

    await step('a key whose material was deleted stays enabled but cannot be used', async () => {
      await scene.disconnect(store);
      await scene.resetPassword();
      const session = await scene.loginAsKmsUser();
      const filter = { attributes: { label: key.Arn } };
      const { keys } = await scene.operate('KeyFind', { session, filter });
      await scene.operate('KeyDelete', { session, key: keys[0]?.['key-reference'] });
      await scene.operate('UserLogout', { session });
      expect(await reconnect()).toBe('CONNECTED');
      expect(await getErrorName(scene.decrypt(ciphertext))).toBe('KMSInvalidStateException');
      const { KeyMetadata } = await scene.client.send(
        new kms.DescribeKeyCommand({ KeyId: key.KeyId }),
      );
      expect(KeyMetadata?.KeyState).toBe('Enabled');
    });
  },
);
