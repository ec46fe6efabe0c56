// In CI, authority.test.ts, rotation.test.ts and quotas.slow.test.ts cover the limits.
// @module-tag long
import { afterAll, beforeAll, expect, test } from 'vitest';
import { PARTITIONS } from '../../src/core/aws-partitions.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { needsOneMachine } from '../support/machines/follower.js';
import { refused } from '../support/refusal.js';

/** A client that retried a refused request would outlast the test. */
const PATIENT = { requestTimeoutMs: 3_600_000 };

let daemon: DaemonFixture;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 2 });
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

test('a key whose list of shares is full takes another user only after one has left', async () => {
  await using client = await daemon.client(PATIENT);
  const { username = '', password = '' } =
    (await callOperator(daemon.home, 'Credentials')).admin ?? {};
  await using admin = await client.session({ username, password, role: 'admin' });
  const user = { username: 'owner', role: 'crypto-user', password: 'a-password' } as const;
  await admin.createUser(user);
  await using owner = await client.session(user);
  const spec = { type: 'aes', length: 32 } as const;
  const key = (await owner.generateKey({ spec, key: { label: 'k' } }))['key-reference'];
  const name = (index: number): string => `user_${index}`.padEnd(31, 'x');
  let shares = 0;
  const fill = async (): Promise<void> => {
    for (; ; shares += 1) {
      await admin.createUser({ ...user, username: name(shares) });
      await owner.share({ key, username: name(shares) });
    }
  };
  await expect(fill()).rejects.toEqual(refused('HsmBusy'));
  expect(shares).toBeGreaterThan(110);
  await expect(
    owner.setAttribute({ key, name: 'label', value: 'x'.repeat(100) }),
  ).rejects.toMatchObject({ code: 'HsmBusy', message: expect.stringContaining('too long') });
  await owner.unshare({ key, username: name(0) });
  await owner.share({ key, username: name(shares) });
});

test('a cluster with 1,024 users takes another only after one was deleted', async () => {
  needsOneMachine('creating so many users takes minutes');
  await using full = await DaemonFixture.start({ hsms: 1 });
  await using client = await full.client(PATIENT);
  const login = (await callOperator(full.home, 'Credentials')).admin ?? expect.unreachable();
  await using admin = await client.session({ ...login, role: 'admin' });
  const role = 'crypto-user';
  const create = (username: string) => admin.createUser({ username, role, password: 'a-password' });
  const countUsers = async () => (await callOperator(full.home, 'UserList', {})).users.length;
  for (let count = await countUsers(); count < 1_024; count += 1) await create(`user_${count}`);

  await expect(create('surplus')).rejects.toEqual(refused('HsmBusy'));
  await admin.deleteUser({ username: 'user_1000', role });
  await create('surplus');
  expect(await countUsers()).toBe(1_024);
});

test('a multi-Region key that is too large rotates again once it is smaller', async () => {
  await using client = await daemon.client(PATIENT);
  const statement = { Effect: 'Allow', Principal: { AWS: '*' }, Action: 'kms:*', Resource: '*' };
  const toPolicy = (Sid: string): string =>
    JSON.stringify({ Version: '2012-10-17', Statement: [{ Sid, ...statement }] });
  const Tags = Array.from({ length: 50 }, (_, index) => ({
    TagKey: String(index).padEnd(128, 'k'),
    TagValue: 'v'.repeat(256),
  }));
  const large = { Policy: toPolicy('s'.repeat(31_000)), Tags };
  const { result } = await client.call('CreateKey', { MultiRegion: true, ...large });
  const { KeyId, Arn } = result['KeyMetadata'] as Record<'KeyId' | 'Arn', string>;
  const regions = PARTITIONS.aws.regions.split(/\s+/).filter((region) => !Arn.includes(region));
  for (const ReplicaRegion of regions.slice(0, 25)) {
    await client.call('ReplicateKey', { KeyId, ReplicaRegion, ...large });
  }
  const message = expect.stringContaining('shorten their policies');
  await expect(client.call('EnableKeyRotation', { KeyId })).rejects.toMatchObject({
    code: 'KMSInternalException',
    message,
  });
  await expect(client.call('RotateKeyOnDemand', { KeyId })).rejects.toMatchObject({
    code: 'KMSInternalException',
    message,
  });
  await client.call('PutKeyPolicy', { KeyId, Policy: toPolicy('short') });
  await client.call('UntagResource', { KeyId, TagKeys: Tags.map(({ TagKey }) => TagKey) });
  await client.call('RotateKeyOnDemand', { KeyId });
});
