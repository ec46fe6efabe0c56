// @module-tag long
import { KMS } from '@aws-sdk/client-kms';
import { createCipheriv, createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { keyspan } from '../../support/daemon/command.js';
import { DaemonFixture } from '../../support/daemon/daemon-fixture.js';
import { awsEnvironment, sdkConfig } from '../../support/kms/kms-client.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

/** A name, a short UUID, and lookalikes of a multi-Region key's id and an HSM key's. */
const IDS = ['development-key', '1234ABCD-12ab-34cd-56ef-1234567890a', 'mrk-1', 'ab'.repeat(16)];
const MATERIAL = Buffer.alloc(32, 7);
const PREFIX = 'arn:aws:kms:us-east-1:999999999';
const Plaintext = Buffer.from('secret');

const daemon = DaemonFixture.prepare();
let seed: string;
let kms: KMS;
let warnings: string;

const run = (...words: string[]) => keyspan(words, { home: daemon.home.root });

beforeAll(async () => {
  const Aes = [...IDS, 'cd'.repeat(16)].map((KeyId) => ({
    Metadata: { KeyId },
    BackingKeys: [MATERIAL.toString('hex')],
  }));
  const Aliases = [{ AliasName: 'alias/testing', TargetKeyId: IDS[0] }];
  seed = daemon.writeSeed({ Keys: { Symmetric: { Aes } }, Aliases });
  await daemon.up({ hsms: 1, port: 0, seed, account: '999999999' });
  kms = new KMS(sdkConfig(await awsEnvironment(daemon)));
  warnings = (await run('up', '--detach', '--seed', seed)).stderr;
});
afterAll(() => daemon[Symbol.asyncDispose]());

test('the seed loads with a warning', () => {
  expect(warnings).toContain(
    "AWS's key ids are UUIDs in lower case, unlike the seed's development-key",
  );
});

test.each(IDS)('the key %s works under its id and its ARN', async (id) => {
  const Arn = `${PREFIX}:key/${id}`;
  const { KeyMetadata } = await kms.describeKey({ KeyId: id });
  expect(KeyMetadata).toMatchObject({ KeyId: id, Arn, MultiRegion: false });
  await kms.createGrant({
    KeyId: Arn,
    GranteePrincipal: 'arn:aws:iam::123456789012:root',
    Operations: ['Decrypt'],
  });
  expect((await kms.listGrants({ KeyId: id })).Grants).toHaveLength(1);
  await kms.tagResource({ KeyId: id, Tags: [{ TagKey: 'a', TagValue: 'b' }] });
  const { CiphertextBlob } = await kms.encrypt({ KeyId: Arn, Plaintext });
  expect(await kms.decrypt({ CiphertextBlob })).toMatchObject({ KeyId: Arn });
  expect(await kms.decrypt({ CiphertextBlob, KeyId: Arn })).toMatchObject({ KeyId: Arn });
});

test('an alias has an ARN in that account too, and commands take the id', async () => {
  const KeyId = `${PREFIX}:key/development-key`;
  expect(await kms.encrypt({ KeyId: `${PREFIX}:alias/testing`, Plaintext })).toMatchObject({
    KeyId,
  });
  expect((await run('key', 'show', 'development-key')).stdout.toString()).toContain(KeyId);
});

test('a ciphertext in the documented format decrypts', async () => {
  const { KeyMetadata } = await kms.describeKey({ KeyId: 'development-key' });
  const digest = createHash('sha256').update('development-key').digest('hex').slice(0, 32);
  const header = Buffer.from(`4b53500102${digest}${KeyMetadata?.CurrentKeyMaterialId}`, 'hex');
  const iv = Buffer.alloc(12);
  const cipher = createCipheriv('aes-256-gcm', MATERIAL, iv);
  cipher.setAAD(Buffer.concat([header, Buffer.alloc(4)]));
  const parts = [header, iv, cipher.update(Plaintext), cipher.final(), cipher.getAuthTag()];
  const opened = await kms.decrypt({ CiphertextBlob: Buffer.concat(parts) });
  expect(Buffer.from(opened.Plaintext ?? [])).toEqual(Plaintext);
});

test('such a key is deleted when its waiting period ends', async () => {
  const KeyId = 'cd'.repeat(16);
  await kms.scheduleKeyDeletion({ KeyId, PendingWindowInDays: 7 });
  expect(await run('clock', 'advance', '9d')).toMatchObject({ code: 0 });
  expect(await daemon.auditLog()).toMatch(new RegExp(`"DeleteKey".*${KeyId}`));
});

test('other keys get neither such an id nor such an ARN', async () => {
  const { KeyMetadata } = await kms.createKey();
  expect(KeyMetadata?.Arn).toContain(':123456789012:');
  await expect(kms.describeKey({ KeyId: 'other-key' })).rejects.toThrow('Invalid keyId');
  for (const KeyId of [`${PREFIX}:key/${KeyMetadata?.KeyId}`, `${PREFIX}9:key/mrk-1`]) {
    await expect(kms.describeKey({ KeyId })).rejects.toThrow('is not authorized');
  }
  const Tags = [{ TagKey: '_custom_id_', TagValue: 'other-key' }];
  await expect(kms.createKey({ Tags })).rejects.toThrow('must be a UUID');
});

test('a start does not call such an account ignored, and a restart does not need it', async () => {
  await using other = DaemonFixture.prepare();
  const home = other.home.root;
  await using _detached = {
    [Symbol.asyncDispose]: async () => void (await keyspan(['down'], { home })),
  };
  const options = ['--hsms', '1', '--port', '0', '--seed', seed, '--account', '999999999'];
  expect((await keyspan(['up', '--detach', ...options], { home })).stderr).not.toContain('ignored');
  expect(await keyspan(['restart'], { home })).toMatchObject({ code: 0 });
  const shown = await keyspan(['key', 'show', 'development-key'], { home });
  expect(shown.stdout.toString()).toContain(PREFIX);
});

test("such an account is refused with a seed in Keyspan's own format", async () => {
  const path = join(temporaryDirectory(), 'seed.yaml');
  writeFileSync(path, 'keys: [{}]');
  const { stderr } = await keyspan(['run', '--seed', path, '--account', '999', '--', 'true']);
  expect(stderr).toContain('account must be twelve digits');
});
