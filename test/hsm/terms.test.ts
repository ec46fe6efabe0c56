import { expect, test } from 'vitest';
import { FrameClient, HsmHost, PASSWORDS, soon } from '../support/hsm/hsm-host.js';

test('an HSM accepts changes only from the newest leader', async () => {
  await using host = await HsmHost.open();
  const hsm = await host.newHsm().start();
  await host.found(hsm, await hsm.connect());
  const connect = async (term: number) => {
    const client = (await FrameClient.connect(hsm.launch.socket)).greet({ term });
    const session = await client.login('admin', PASSWORDS.admin);
    const createUser = (username: string) =>
      client.ask(
        'user-create',
        { username, role: 'crypto-user', password: PASSWORDS.user },
        { session },
      );
    return { client, createUser };
  };
  const [follower, first] = [await connect(0), await connect(7)];
  await first.createUser('first');
  await expect(follower.createUser('follower')).rejects.toThrow('only the leader');

  const second = await connect(9);
  await soon(first.client.closed, "the earlier leader's connection closes");
  await expect(connect(7)).rejects.toMatchObject({ code: 'KeyspanConnection' });
  await second.createUser('second');
  const { users } = await follower.client.ask<'user-list'>('user-list', {});
  const created = users.filter(({ role }) => role === 'crypto-user');
  expect(created.map(({ username }) => username).sort()).toEqual(['first', 'second']);
});
