import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { refused } from '../support/refusal.js';

describe('with a daemon', () => {
  let daemon: DaemonFixture;
  beforeAll(async () => {
    daemon = await DaemonFixture.start({ hsms: 2 });
  });
  afterAll(async () => {
    await daemon?.[Symbol.asyncDispose]();
  });

  test.each(['keyspan.v1.json', 'keyspan.v1.cbor'] as const)('over %s', async (subprotocol) => {
    await using client = await daemon.client({ subprotocol });
    const { id } = (await daemon.status()).cluster;
    expect((await client.users()).map(({ username }) => username)).toContain('kmsuser');
    expect(await client.hsmInfo(id)).toHaveLength(2);
    const { username = '', password = '' } =
      (await callOperator(daemon.home, 'Credentials')).admin ?? {};
    await using admin = await client.session({ username, password, role: 'admin' });
    const user = { username: 'dora', role: 'crypto-user', password: 'password-of-dora' } as const;
    expect(await admin.createUser(user)).toEqual({ username: 'dora', role: 'crypto-user' });
    expect((await admin.listUsers()).map((one) => one.username)).toContain('dora');
    await using dora = await client.session(user);
    const forbidden = dora.createUser({ ...user, username: 'eva' });
    await expect(forbidden).rejects.toEqual(refused('HsmRoleRefused'));
    await admin.deleteUser(user);
    await expect(client.session(user)).rejects.toEqual(refused('HsmCredentialsRefused'));
  });

  test('survives the loss of an ENI and a restart of the daemon', async () => {
    await using client = await daemon.client({ requestTimeoutMs: 40_000 });
    const { username = '', password = '' } =
      (await callOperator(daemon.home, 'Credentials')).cryptoUser ?? {};
    await using session = await client.session({ username, password });
    const { endpoint } = client;
    const at = (await daemon.status()).endpoints.websocket.indexOf(endpoint ?? '');
    const id = (await daemon.hsms())[at]?.id ?? '';
    await callOperator(daemon.home, 'HsmKill', { id });
    expect(await session.listUsers()).toHaveLength(4);
    expect(client.endpoint).not.toBe(endpoint);
    await callOperator(daemon.home, 'HsmStart', { id });
    await daemon.allActive();
    await daemon.kill();
    const asked = session.listUsers();
    await daemon.up();
    expect(await asked).toHaveLength(4);
  });
});
