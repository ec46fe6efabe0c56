import { KMS } from '@aws-sdk/client-kms';
import http from 'node:http';
import { test as base } from 'keyspan/vitest';
import { describe, expect, vi } from 'vitest';

const test = base.extend({
  sharedKey: [
    async ({ keyspanFile }, use) => {
      const { KeyMetadata } = await new KMS(keyspanFile.aws).createKey({});
      await use(KeyMetadata.KeyId);
    },
    { scope: 'file' },
  ],
});
const listKeys = async () => (await new KMS().listKeys({})).Keys.map(({ KeyId }) => KeyId);

test('has an empty account', async ({ keyspanAccount, sharedKey }) => {
  expect(await listKeys()).toEqual([]);
  const { KeyMetadata } = await new KMS().createKey({});
  expect(KeyMetadata.AWSAccountId).toBe(keyspanAccount.id);
  expect(KeyMetadata.KeyId).not.toBe(sharedKey);
});

test('has the usual account again', async ({ sharedKey }) => {
  expect(await listKeys()).toContain(sharedKey);
});

test('kills an HSM with fake timers and a mocked http, and leaves both', async ({ keyspan }) => {
  vi.useFakeTimers();
  vi.spyOn(http, 'request').mockImplementation(() => expect.unreachable());
  await keyspan.hsm('a').kill();
});

test('uses the WebSocket with fake timers', async ({ keyspan }) => {
  vi.restoreAllMocks();
  vi.useFakeTimers();
  const { kms } = await keyspan.client();
  await Promise.all([kms.generateRandom(8), kms.generateRandom(8), kms.generateRandom(8)]);
});

test('has that HSM back', async ({ keyspan }) => {
  vi.useRealTimers();
  expect((await keyspan.hsm('a').status()).state).toBe('ACTIVE');
});

const olderClient = new KMS();
test('uses a client', () => olderClient.listKeys({}));
test('ignores its account', async ({ keyspanAccount }) => {
  expect(process.env.AWS_ACCESS_KEY_ID).toBe(keyspanAccount.aws.credentials.accessKeyId);
  await olderClient.listKeys({});
});

test('creates a key on one of two HSMs', async ({ keyspan }) => {
  await keyspan.hsm('a').kill();
  await new KMS({ maxAttempts: 1 }).createKey({});
});

test('has a fault that never fires', async ({ keyspan }) => {
  await keyspan.fault({ action: 'kms:Sign', error: 'ThrottlingException' });
});

test('is skipped before its fault fires', async ({ keyspan, skip }) => {
  await keyspan.fault({ action: 'kms:Verify', error: 'ThrottlingException' });
  skip();
});

test.fails('is not made to fail by its fault', async ({ keyspan }) => {
  await keyspan.fault({ action: 'kms:Verify', error: 'ThrottlingException' });
});

describe.concurrent('concurrently', () => {
  let fail;
  const failed = new Promise((resolve) => (fail = resolve));

  test('cannot kill an HSM', ({ keyspan }) => keyspan.hsm('a').kill());
  test('cannot move the clock', ({ keyspan }) => keyspan.clock.advance('1d'));
  test('cannot have its account in the variables', ({ keyspanAccount }) => keyspanAccount.id);
  test('waits', () => failed);
  test('fails beside another test', () =>
    new KMS().describeKey({ KeyId: 'alias/concurrent' }).finally(fail));
});
