// Features of a single machine, used through a follower.
// @module-tag etcd
// @module-tag python
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openPkcs11Stream } from '../../../src/client/pkcs11-stream.js';
import { CKA, CKM } from '../../../src/core/pkcs11.js';
import { findHome } from '../../../src/home/find-home.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { Machines, type Machine } from '../../support/machines/machines.js';
import { P11Client } from '../../support/pkcs11/p11-client.js';
import { PythonApplication } from '../../support/faults/python-application.js';
import { template } from '../../support/pkcs11/p11-fixture.js';

const TEXT = Buffer.from('sixteen bytes!!!');

let machines: Machines;
let [leader, follower] = [] as unknown as [Machine, Machine];

beforeAll(async () => {
  machines = await Machines.open({ hsms: 1 });
  [leader, follower] = [machines.add('a'), machines.add('b')];
  await leader.up(...machines.options(leader));
  await follower.up(
    ...machines.options(follower),
    '--faults',
    '--join',
    await machines.invite(leader),
  );
}, 120_000);

afterAll(() => machines[Symbol.asyncDispose]());

function writeFile(name: string, content: string): string {
  const path = join(machines.folder, name);
  writeFileSync(path, content);
  return path;
}

/** The identity of the account's root, and the CA to trust. */
function readPems({ home }: Machine) {
  const { customerCa, clientCertificate, clientKey } = findHome(home);
  const read = (path: string) => readFileSync(path, 'utf8');
  return {
    ca: read(customerCa),
    certificate: read(clientCertificate),
    privateKey: read(clientKey),
  };
}

/** The HSM of a machine, and the URL of its ENI. */
async function findHsm({ name }: Machine): Promise<{ id: string; url: string }> {
  const { cluster, endpoints } = await follower.operate('Status');
  const { id = '', eniIp } = cluster?.hsms.find(({ machine }) => machine === name) ?? {};
  return { id, url: endpoints.websocket.find((url) => url.includes(`${eniIp}:`)) ?? '' };
}

const allActive = (): Promise<true> =>
  eventually(
    async () => (await follower.operate('Status')).state === 'READY' || undefined,
    'all HSMs are active',
  );

test('every machine accepts an attestation document that was made on one', async () => {
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  const file = writeFile('enclave.pub', publicKey.export({ format: 'pem', type: 'spki' }));
  const { stdout: AttestationDocument } = await follower.run('attest', '--public-key', file);
  const Recipient = { AttestationDocument, KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256' } as const;
  for (const on of machines.all) {
    const answer = await on.kms.send(
      new kms.GenerateRandomCommand({ NumberOfBytes: 8, Recipient }),
    );
    expect(answer.CiphertextForRecipient).toBeDefined();
  }
});

test('a seeded key that is too large for etcd is refused with the reason', async () => {
  const seed = (count: number) => {
    const grant = { grantee: 'arn:aws:iam::123456789012:user/alice', operations: ['Decrypt'] };
    const grants = Array.from({ length: count }, (_, at) => ({ ...grant, name: `grant-${at}` }));
    const keys = [{ id: '1234abcd-12ab-34cd-56ef-1234567890ab', rotation: 90, grants }];
    return follower.run('up', '--seed', writeFile('seed.json', JSON.stringify({ keys })));
  };
  expect((await seed(62)).stderr).toContain('keys[0]: The key has too many materials');
  expect((await seed(61)).stderr).toContain('1 created');
});

test('a custom key id is given out once, whichever machines are asked at the same time', async () => {
  const Tags = [{ TagKey: '_custom_id_', TagValue: '00000000-0000-4000-8000-000000000001' }];
  const create = (on: Machine) =>
    on.kms.send(new kms.CreateKeyCommand({ Tags })).then(
      () => 'created',
      (error) => error.name,
    );
  const outcomes = await Promise.all(machines.all.map(create));
  expect(new Set(outcomes)).toEqual(new Set(['AlreadyExistsException', 'created']));
});

test('a connection stays usable after an upload that was refused early', async () => {
  const socket = connect(Number(new URL(follower.url).port), '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  let received = '';
  socket.on('data', (chunk) => (received += chunk.toString()));
  const receive = (text: string) => eventually(() => received.includes(text) || undefined, text);
  socket.write('PUT /bucket/key HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 500000\r\n\r\nx');
  await receive('</Error>');
  socket.write(`${'x'.repeat(499_999)}GET /ping HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n`);
  await receive('HTTP/1.1 200');
});

test('faults reach the clients of the machine on which they were added', async () => {
  await follower.run('fault', 'add', '--action', 'kms:CreateKey', '--when', 'after', '--drop');
  const countKeys = async (): Promise<number> =>
    (await leader.kms.send(new kms.ListKeysCommand())).Keys?.length ?? 0;
  const before = await countKeys();
  await leader.kms.send(new kms.CreateKeyCommand());
  await expect(follower.kms.send(new kms.CreateKeyCommand())).rejects.toThrow('socket hang up');
  expect(await countKeys()).toBe(before + 2);

  await follower.run('fault', 'add', '--call', 'C_Sign', '--error', 'CKR_SESSION_HANDLE_INVALID');
  const env = JSON.parse((await follower.run('pkcs11', 'env', '--json')).stdout.toString());
  await using application = new PythonApplication(env);
  await application.expectOk('open a', 'login a', 'generate a', 'init a');
  expect(await application.call('sign a', 'info a')).toEqual([
    'CKR_SESSION_HANDLE_INVALID',
    'CKR_SESSION_HANDLE_INVALID',
  ]);
});

test('commands say what they cannot do across machines', async () => {
  const addFault = async (target: string): Promise<string> =>
    (await follower.run('fault', 'add', '--drop', ...target.split(' '))).stderr;
  expect(await addFault('--hsm next')).toContain('not available with etcd');
  expect(await addFault('--action s3:GetObject')).toContain('Only PKCS #11 and kms');
  expect((await follower.run('logs')).stderr).toContain('logs of this machine');
});

test("a remote application keeps its session when its ENI's HSM is killed", async () => {
  const hsms = [await findHsm(follower), await findHsm(leader)];
  const endpoints = hsms.map(({ url }) => url);
  const client = await P11Client.over(await openPkcs11Stream({ endpoints, ...readPems(follower) }));
  onTestFinished(() => client.close());
  const { cryptoUser } = await follower.operate('Credentials');
  const session = await client.open((await client.slots())[0] ?? 0);
  await client.login(session, `${cryptoUser?.username}:${cryptoUser?.password}`);
  const attributes = template({ [CKA.TOKEN]: true, [CKA.VALUE_LEN]: 32, [CKA.ENCRYPT]: true });
  const key = await client.generateKey(session, { type: CKM.AES_KEY_GEN }, attributes);
  const encrypt = () => client.encrypt(session, { type: CKM.AES_ECB }, key, TEXT);
  const expected = await encrypt();
  // the stream first moves to the other machine's ENI, and then back
  for (const { id } of hsms) {
    await follower.operate('HsmKill', { id });
    expect(await encrypt()).toEqual(expected);
    expect(await client.random(session, 600_000)).toHaveLength(600_000);
    await follower.operate('HsmStart', { id });
    await allActive();
  }
});

test('an application keeps its session keys when it changes its PIN, unlike others', async () => {
  const { admin } = await follower.operate('Credentials');
  const { session: asAdmin } = await follower.operate('UserLogin', { ...admin, role: 'admin' });
  const user = { username: 'app', role: 'crypto-user', password: 'old-password' };
  await follower.operate('UserCreate', { session: asAdmin, ...user });
  const [before, after] = ['app:old-password', 'app:new-password'];
  const start = async () => {
    const client = await P11Client.connect(follower.started.endpoints.pkcs11);
    onTestFinished(() => client.close());
    const session = await client.open((await client.slots())[0] ?? 0);
    await client.login(session, before);
    const attributes = template({ [CKA.TOKEN]: false, [CKA.VALUE_LEN]: 32, [CKA.ENCRYPT]: true });
    const key = await client.generateKey(session, { type: CKM.AES_KEY_GEN }, attributes);
    const encrypt = () => client.encrypt(session, { type: CKM.AES_ECB }, key, TEXT);
    return { client, session, encrypt };
  };
  const [own, other] = [await start(), await start()];
  const expected = await own.encrypt();
  await own.client.call('C_SetPIN', [own.session, Buffer.from(before), Buffer.from(after)]);
  expect(await own.encrypt()).toEqual(expected);
  await expect(other.encrypt()).rejects.toThrow('CKR_');
});

test('a cluster, a key store and a backup are created through a follower', async () => {
  for (const line of ['cluster create --initialize', 'key-store create ours', 'backup create']) {
    const { code, stderr } = await follower.run(...line.split(' '));
    expect(code, stderr).toBe(0);
  }
  const { keyStores } = await follower.operate('Status');
  expect(keyStores).toMatchObject([{ name: 'ours', state: 'CONNECTED' }]);
});
