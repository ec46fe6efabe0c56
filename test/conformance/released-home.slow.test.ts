// @module-tag disk
// @module-tag faketime
import { createPublicKey, verify } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import type { KeyspanClient } from '../../src/client/client.js';
import { CKA, CKO } from '../../src/core/pkcs11.js';
import { awsRequest } from '../support/aws/aws-request.js';
import { keyspan } from '../support/daemon/command.js';
import type { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { fakeDate } from '../support/faketime.js';
import { requireBytes, P11Client } from '../support/pkcs11/p11-client.js';
import { unpackHome } from '../support/daemon/released-home.js';

/**
 * Every later release must be able to read what the first release wrote: homes, backups, files and
 * ciphertexts.
 */
const FOLDER = join(import.meta.dirname, '../vectors/home-v1');
const made = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8')) as {
  readonly key: string;
  readonly disabled: string;
  readonly pending: string;
  readonly grant: string;
  readonly letters: readonly string[];
  readonly seeded: string;
  readonly dataKey: { readonly CiphertextBlob: string; readonly Plaintext: string };
  readonly publicKeys: { readonly r: string; readonly e: string; readonly d: string };
  readonly certificate: string;
  readonly note: string;
  readonly passphrase: string;
  readonly seed: string;
};
const ALICE = { username: 'alice', password: 'Passw0rd-1' };

let daemon: DaemonFixture;
let client: KeyspanClient;

async function start(fixture: DaemonFixture): Promise<void> {
  await fixture.up({ port: 0, env: { KEYSPAN_PASSWORD_COST: '4' } });
  await fixture.allActive();
}

beforeAll(async () => {
  daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  await start(daemon);
  client = await daemon.client();
});
afterAll(async () => {
  await daemon?.[Symbol.asyncDispose]();
});

async function decryptText(blob: string, context?: Record<string, string>): Promise<string> {
  const CiphertextBlob = Buffer.from(blob, 'base64');
  const EncryptionContext = context;
  const { Plaintext } = await client.kms.decrypt({
    CiphertextBlob,
    ...(EncryptionContext && { EncryptionContext }),
  });
  return Buffer.from(Plaintext ?? []).toString('latin1');
}

test('ciphertexts of each key material, of a seeded key, and of a data key', async () => {
  for (const [index, letter] of made.letters.entries()) {
    expect(await decryptText(letter, { n: String(index) })).toBe(`letter ${index}`);
  }
  expect(await decryptText(made.seeded)).toBe('seeded');
  const { CiphertextBlob, Plaintext } = made.dataKey;
  expect(Buffer.from(await decryptText(CiphertextBlob), 'latin1').toString('base64')).toBe(
    Plaintext,
  );
});

test('keys with their states, alias, tags, grant and rotation', async () => {
  const readKeyState = async (KeyId: string): Promise<unknown> =>
    ((await client.call('DescribeKey', { KeyId })).result['KeyMetadata'] as { KeyState: string })
      .KeyState;
  expect(await readKeyState('alias/letters')).toBe('Enabled');
  expect(await readKeyState(made.disabled)).toBe('Disabled');
  const KeyId = made.key;
  const { result: tags } = await client.call('ListResourceTags', { KeyId });
  expect(tags).toMatchObject({ Tags: [{ TagKey: 'a' }] });
  const { result: grants } = await client.call('ListGrants', { KeyId });
  expect(grants).toMatchObject({ Grants: [{ GrantId: made.grant }] });
  const { result: rotation } = await client.call('GetKeyRotationStatus', { KeyId });
  expect(rotation).toMatchObject({ RotationPeriodInDays: 100 });
});

test('a key stays pending deletion until its stored date, and is deleted then', async () => {
  await using old = unpackHome(join(FOLDER, 'home.tar.gz'));
  const describeKey = () =>
    callOperator(old.home, 'KmsCall', { action: 'DescribeKey', params: { KeyId: made.pending } });

  await old.up({ port: 0, env: fakeDate('@2027-01-16 00:00:00') });
  expect(await describeKey()).toMatchObject({ KeyMetadata: { KeyState: 'PendingDeletion' } });
  await old.down();

  await old.up({ port: 0, env: fakeDate('@2027-01-19 00:00:00') });
  await expect
    .poll(() => describeKey().catch((error) => error))
    .toMatchObject({ code: 'NotFoundException' });
});

test("a user's access key, and the seed file that created it", async () => {
  const { endpoints } = await daemon.status();
  const described = await awsRequest(endpoints.aws, {
    target: 'TrentService.DescribeKey',
    accessKeyId: 'AKIDSEEDED',
    secretAccessKey: 'secret-of-seeded',
    service: 'kms',
    region: 'us-east-1',
    body: { KeyId: 'alias/seeded' },
  });
  expect(described.status).toBe(200);
  const seed = join(daemon.home.root, 'seed.yaml');
  writeFileSync(seed, made.seed);
  const again = await keyspan(['up', '--seed', seed], { home: daemon.home.root });
  expect([again.code, again.stderr]).toEqual([
    0,
    expect.stringContaining('0 created, 1 already present'),
  ]);
});

test('keys of HSM users sign as before', async () => {
  const alice = await client.session(ALICE);
  const data = Buffer.from('hi');
  const signed = async (
    label: string,
    mechanism: Parameters<typeof alice.sign>[0]['mechanism'],
  ): Promise<Buffer> => {
    const attributes = { label, class: 'private-key' };
    const { keys } = await alice.find({ filter: { attributes } });
    const key = keys[0]?.['key-reference'] ?? '';
    return Buffer.from(await alice.sign({ key, mechanism, data }));
  };
  const { r, e, d } = made.publicKeys;
  const rsa = await signed('r', { name: 'rsa-pkcs', hash: 'sha256' });
  expect(verify('sha256', data, createPublicKey(r), rsa)).toBe(true);
  const ecdsa = await signed('e', { name: 'ecdsa', hash: 'sha256' });
  const key = createPublicKey(e);
  expect(verify('sha256', data, { key, dsaEncoding: 'ieee-p1363' }, ecdsa)).toBe(true);
  const ed25519 = await signed('d', { name: 'ed25519' });
  expect(verify(undefined, data, createPublicKey(d), ed25519)).toBe(true);
});

test('objects of PKCS #11 applications', async () => {
  await using application = await P11Client.connect(daemon.home.pkcs11Socket);
  const [slot = 0] = await application.slots();
  const session = await application.open(slot);
  await application.login(session, `${ALICE.username}:${ALICE.password}`);
  const readValue = async (type: number): Promise<Buffer> => {
    const [object = 0] = await application.find(session, [{ type: CKA.CLASS, value: type }]);
    const [value] = await application.getAttributes(session, object, [CKA.VALUE]);
    return Buffer.from(requireBytes(value?.value as Uint8Array));
  };
  expect((await readValue(CKO.CERTIFICATE)).toString('base64')).toBe(made.certificate);
  expect((await readValue(CKO.DATA)).toString('utf8')).toBe(made.note);
});

test('each object gets a CKA_UNIQUE_ID, which is the same for every application', async () => {
  const readIds = async (): Promise<string[]> => {
    await using application = await P11Client.connect(daemon.home.pkcs11Socket);
    const [slot = 0] = await application.slots();
    const session = await application.open(slot);
    await application.login(session, `${ALICE.username}:${ALICE.password}`);
    const objects = await application.find(session);
    const ids = objects.map((one) => application.attribute(session, one, CKA.UNIQUE_ID));
    return (await Promise.all(ids)).map((id) => Buffer.from(id as Uint8Array).toString()).sort();
  };
  const ids = await readIds();
  expect(ids.length).toBeGreaterThan(5);
  expect([...new Set(ids)].filter((id) => /^[0-9a-f]{32}$/.test(id))).toEqual(ids);
  expect(await readIds()).toEqual(ids);
});

test('an encrypted file, a backup, the audit log and the cluster itself', async () => {
  const home = daemon.home.root;
  const file = await keyspan(['decrypt', join(FOLDER, 'letter.enc')], { home });
  expect(file.stdout.toString('utf8')).toBe('a letter of the first release');
  const passphrase = join(home, 'passphrase');
  writeFileSync(passphrase, made.passphrase);
  const backup = join(FOLDER, 'backup.ksb');
  const commands = [
    ['backup', 'import', backup, '--passphrase-file', passphrase],
    ['audit', 'verify'],
    ['cluster', 'check'],
  ];
  for (const command of commands) {
    const { code, stderr } = await keyspan(command, { home });
    expect([command[1], code, stderr]).toEqual([command[1], 0, '']);
  }
  const [oldest] = (await callOperator(daemon.home, 'BackupList')).backups;
  const { changes } = await callOperator(daemon.home, 'BackupShow', { id: oldest?.id });
  expect(changes).toMatchObject({ deletedUsers: [], passwords: [] });
});

test('users from a release without password costs can log in, and keep their keys', async () => {
  const older = unpackHome(join(FOLDER, '../home-users-v2.tar.gz'));
  onTestFinished(() => older[Symbol.asyncDispose]());
  await start(older);
  const { home } = older;
  const before = await callOperator(home, 'UserList');
  const { id } = await callOperator(home, 'BackupCreate', {});
  // bob has a record of version 2, alice of version 1
  expect(before.users.find(({ username }) => username === 'bob')?.quorum).toHaveLength(1);
  for (const username of ['alice', 'bob']) {
    const user = { username, role: 'crypto-user', password: 'password-2' };
    const { session } = await callOperator(home, 'UserLogin', { ...user, password: 'password-1' });
    await callOperator(home, 'UserChangePassword', { session, ...user });
    expect(await callOperator(home, 'UserLogin', user)).toHaveProperty('session');
  }
  expect(await callOperator(home, 'UserList')).toEqual(before);
  const { changes } = await callOperator(home, 'BackupShow', { id });
  expect(changes).toMatchObject({ passwords: ['alice', 'bob'], userKeys: [] });
});
