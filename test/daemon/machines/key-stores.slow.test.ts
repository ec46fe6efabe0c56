// @module-tag long
// @module-tag etcd
import * as kms from '@aws-sdk/client-kms';
import { expect, onTestFinished, test } from 'vitest';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { createStoreKey, PASSWORD } from '../../support/machines/machine-key-store.js';
import { Machines } from '../../support/machines/machines.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';

test('a key store reports a changed kmsuser, and does not connect while it is logged in', async () => {
  await using machines = await Machines.open();
  // even the leader's machine serves its applications through a follower
  const machine = machines.add('a');
  await machine.up(...machines.options(machine));
  const KeyId = await createStoreKey(machine);
  const [{ id: CustomKeyStoreId, cluster } = {}] =
    (await machine.operate('Status')).keyStores ?? [];
  const store = { CustomKeyStoreId };
  const disconnect = () => machine.kms.send(new kms.DisconnectCustomKeyStoreCommand(store));
  const connect = async (): Promise<string> => {
    await machine.kms.send(new kms.ConnectCustomKeyStoreCommand(store));
    return await eventually(async () => {
      const [found] = (await machine.operate('Status')).keyStores ?? [];
      return found?.state === 'CONNECTING' ? undefined : (found?.error ?? found?.state);
    }, 'the attempt has ended');
  };
  const admin = { cluster, username: 'admin', role: 'admin', password: PASSWORD };
  const { session } = await machine.operate('UserLogin', admin);
  const user = { username: 'kmsuser', role: 'crypto-user', password: PASSWORD };
  await machine.operate('UserChangePassword', { session, ...user });
  const encrypt = new kms.EncryptCommand({ KeyId, Plaintext: Buffer.from('dear bob') });
  await expect(machine.kms.send(encrypt)).rejects.toThrow('cannot communicate');
  expect((await machine.operate('Status')).keyTroubles).toMatchObject([{ cause: 'login-refused' }]);
  await disconnect();
  await machine.kms.send(
    new kms.UpdateCustomKeyStoreCommand({ ...store, KeyStorePassword: PASSWORD }),
  );

  const client = await P11Client.connect(machine.started.endpoints.pkcs11);
  onTestFinished(() => client.close());
  const handle = await client.open((await client.slots()).at(-1) ?? 0);
  await client.login(handle, `kmsuser:${PASSWORD}`);
  expect(await connect()).toBe('USER_LOGGED_IN');
  await client.logout(handle);
  await disconnect();
  expect(await connect()).toBe('CONNECTED');
}, 180_000);
