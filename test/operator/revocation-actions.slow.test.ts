import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { openPkcs11Stream } from '../../src/client/pkcs11-stream.js';
import { query } from '../support/aws/query-client.js';
import { issueFolder } from '../support/daemon/client-folder.js';
import { keyspan } from '../support/daemon/command.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { unpackHome } from '../support/daemon/released-home.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

async function run(line: string, { home } = daemon): Promise<string> {
  const { code, stdout, stderr } = await keyspan(line.split(' '), { home: home.root });
  if (code !== 0) throw new Error(stderr);
  return stdout.toString();
}

const iam = async (action: string, params) =>
  await query((await daemon.status()).endpoints.aws, 'iam', action, params);
const findListed = async (name: string) =>
  JSON.parse(await run('cert list --json')).find(({ principal }) => principal.endsWith(name));
const REVOKED = {
  code: 'UnrecognizedClientException',
  message: expect.stringMatching(/has been revoked/),
};

test('a revocation ends one certificate, and outlasts a restore and a restart', async () => {
  const clientDir = await issueFolder(daemon.home.root, { principal: 'user/leaver' });
  const { serial } = await findListed('leaver');
  const other = await issueFolder(daemon.home.root, { principal: 'user/leaver' });
  await using client = await KeyspanClient.connect({ clientDir });
  await run('snapshot take before');
  await run(`cert revoke ${serial.toLowerCase().match(/../g).join(':')}`);
  await expect(client.users()).rejects.toMatchObject(REVOKED);

  await run('snapshot restore before');
  await daemon.down();
  const tunnel = (await daemon.up({ port: 0 })).endpoints.aws;
  await expect(KeyspanClient.connect({ clientDir, tunnel })).rejects.toMatchObject(REVOKED);
  await using spared = await KeyspanClient.connect({ clientDir: other, tunnel });
  expect(await spared.users()).not.toEqual([]);
});

test("a deleted user's certificate stays valid, and the list marks it", async () => {
  await iam('CreateUser', { UserName: 'gone' });
  const clientDir = await issueFolder(daemon.home.root, { principal: 'user/gone' });
  expect(await findListed('gone')).toMatchObject({ principalExists: true });
  await iam('DeleteUser', { UserName: 'gone' });
  expect(await run('cert list')).toMatch(/valid .*user\/gone \(deleted, or never in IAM\)/);
  await (await KeyspanClient.connect({ clientDir })).close();
});

test('an unknown serial number and a foreign certificate are refused', async () => {
  await expect(run('cert revoke 4A0F')).rejects.toThrow('No listed certificate');
  await expect(run(`cert revoke ${daemon.home.customerCa}`)).rejects.toThrow('not a client cert');
});

test('a file may hold a chain in any order, but not two client certificates', async () => {
  const first = await issueFolder(daemon.home.root, { principal: 'user/first' });
  const second = await issueFolder(daemon.home.root, { principal: 'user/second' });
  const revokeBundle = (...paths: string[]) => {
    const bundle = join(first, 'bundle.crt');
    writeFileSync(bundle, paths.map((path) => readFileSync(path, 'utf8')).join('\n'));
    return run(`cert revoke ${bundle}`);
  };
  const firstFile = join(first, 'client.crt');
  const secondFile = join(second, 'client.crt');
  await expect(revokeBundle(firstFile, secondFile)).rejects.toThrow('2 client certificates');
  expect(await findListed('first')).toMatchObject({ state: 'valid' });
  expect(await revokeBundle(firstFile, daemon.home.customerCa)).toContain('user/first');
  expect(await revokeBundle(daemon.home.customerCa, secondFile)).toContain('user/second');
});

/** Opens two PKCS #11 streams, and expects an answer only on the one that asks before `end`. */
async function expectStreamEnded(identity: object, end: () => Promise<unknown>): Promise<void> {
  const { websocket: endpoints } = (await daemon.status()).endpoints;
  const open = () => openPkcs11Stream({ endpoints, ca: daemon.pems().ca, ...identity });
  const greet = async (stream) => {
    stream.write(Buffer.of(0));
    for await (const _ of stream) return 'answered';
    return 'closed';
  };
  const [early, late] = [await open(), await open()];
  expect(await greet(early)).toBe('answered');
  await end();
  expect(await greet(late)).toBe('closed');
}

test('a revoked certificate loses its PKCS #11 stream', async () => {
  const folder = await issueFolder(daemon.home.root);
  const read = (name: string) => readFileSync(join(folder, name), 'utf8');
  const identity = { certificate: read('client.crt'), privateKey: read('client.key') };
  await expectStreamEnded(identity, () => run(`cert revoke ${folder}`));
});

test('a deleted access key loses its PKCS #11 stream', async () => {
  const user = { UserName: 'signer' };
  await iam('CreateUser', user);
  const key = await iam('CreateAccessKey', user);
  const credentials = {
    accessKeyId: key.one('AccessKeyId'),
    secretAccessKey: key.one('SecretAccessKey'),
  };
  const settings = {
    component: 'pkcs11',
    slot: 1,
    keyAvailabilityCheck: true,
    certificateStorage: false,
    retries: true,
  };
  await expectStreamEnded({ cloudHsm: { settings, credentials } }, () =>
    iam('DeleteAccessKey', { ...user, AccessKeyId: credentials.accessKeyId }),
  );
});

test('a certificate of 0.1.0 is revoked by its file, and the home replaces its own', async () => {
  await using old = unpackHome(join(import.meta.dirname, '../vectors/home-v1/home.tar.gz'));
  await old.up({ port: 0 });
  const pems = old.pems();
  await run(`cert revoke ${old.home.clientCertificate}`, old);
  await expect(old.client(pems)).rejects.toMatchObject(REVOKED);
  expect(await run('call ListKeys', old)).toContain('KeyArn');
});
