import { X509Certificate } from 'node:crypto';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { KeyspanClient } from '../../src/client/client.js';
import { openPkcs11Stream } from '../../src/client/pkcs11-stream.js';
import { DAY_MS } from '../../src/core/clock.js';
import { callOperator } from '../../src/installation/operator-client.js';
import { query } from '../support/aws/query-client.js';
import { issueFolder } from '../support/daemon/client-folder.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { MANY_STEPS, step } from '../support/step.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

let daemon: DaemonFixture;

beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1, port: 0 });
});
afterAll(() => daemon[Symbol.asyncDispose]());

async function run(line: string, { home } = daemon): Promise<string> {
  const { code, stdout, stderr } = await quickKeyspan(line.split(' '), { home: home.root });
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

const ORPHANED = { ...REVOKED, message: expect.stringMatching(/has lost its owner/) };
const TRUST = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Principal: { AWS: '123456789012' }, Action: 'sts:AssumeRole' }],
});

test.each([
  ['user/gone', 'User', { UserName: 'gone' }, {}],
  ['role/retired', 'Role', { RoleName: 'retired' }, { AssumeRolePolicyDocument: TRUST }],
])('the certificate of %s ends with it, and returns only with it', async (...row) => {
  const [principal, kind, name, more] = row;
  await iam(`Create${kind}`, { ...name, ...more });
  const clientDir = await issueFolder(daemon.home.root, { principal });
  await using client = await KeyspanClient.connect({ clientDir });
  await run(`snapshot take with-${kind}`);
  await iam(`Delete${kind}`, name);
  await expect(client.users()).rejects.toMatchObject(ORPHANED);
  expect(await findListed(principal)).toMatchObject({ state: 'orphaned', principalExists: false });

  await iam(`Create${kind}`, { ...name, ...more });
  await expect(KeyspanClient.connect({ clientDir })).rejects.toMatchObject(ORPHANED);
  const namesakes = await issueFolder(daemon.home.root, { principal });
  await using namesake = await KeyspanClient.connect({ clientDir: namesakes });

  await run(`snapshot restore with-${kind}`);
  await expect(namesake.users()).rejects.toMatchObject(ORPHANED);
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

test("a deleted user's certificate loses its PKCS #11 stream", async () => {
  await iam('CreateUser', { UserName: 'streamer' });
  const folder = await issueFolder(daemon.home.root, { principal: 'user/streamer' });
  const read = (name: string) => readFileSync(join(folder, name), 'utf8');
  const identity = { certificate: read('client.crt'), privateKey: read('client.key') };
  await expectStreamEnded(identity, () => iam('DeleteUser', { UserName: 'streamer' }));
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

const connect = async (clientDir: string) =>
  await KeyspanClient.connect({ clientDir, tunnel: (await daemon.status()).endpoints.aws });
const arnOf = (name: string) => `arn:aws:iam::123456789012:${name}`;

test('a certificate of --as is backdated by two days', async () => {
  const request = { principal: arnOf('user/early'), accessKeyId: 'AKIAIOSFODNN7EXAMPLE' };
  const { certificate } = await callOperator(daemon.home, 'IssueRoleCertificate', request);
  const { validFrom } = new X509Certificate(certificate);
  expect(Date.parse(validFrom)).toBeLessThan(Date.now() - 2 * DAY_MS);
});

test("revoking a principal ends all its certificates so far, and nobody else's", async () => {
  const issue = (principal: string) => issueFolder(daemon.home.root, { principal });
  const spellings = ['user/ann', 'user/Ann', 'user/team/ann'];
  const earlier = await Promise.all(spellings.map(issue));
  const others = await Promise.all(['user/anna', 'role/ann'].map(issue));
  await using open = await connect(earlier[0]);
  await run('snapshot take with-ann');

  const revoked = JSON.parse(await run(`cert revoke --principal ${arnOf('user/ann')} --json`));
  expect(revoked.certificates).toHaveLength(spellings.length);
  await expect(open.users()).rejects.toMatchObject(REVOKED);
  const later = await issue('user/ann');
  await run('snapshot restore with-ann');
  for (const folder of earlier) await expect(connect(folder)).rejects.toMatchObject(REVOKED);
  for (const folder of [later, ...others]) await (await connect(folder)).close();

  await run(`cert revoke --principal ${arnOf('user/ann')}`);
  await expect(connect(later)).rejects.toMatchObject(REVOKED);
});

/** Issues certificates and then takes the store back, so that they are unlisted, as in 0.8.0. */
async function issueUnlisted(...principals: string[]): Promise<string[]> {
  const { root, store } = daemon.home;
  const saved = join(temporaryDirectory(), 'store');
  await daemon.down();
  cpSync(store, saved, { recursive: true });
  await daemon.up({ port: 0 });
  const folders = await Promise.all(
    principals.map((principal) => issueFolder(root, { principal })),
  );
  await daemon.down();
  rmSync(store, { recursive: true });
  cpSync(saved, store, { recursive: true });
  await daemon.up({ port: 0 });
  await run('store adopt');
  return folders;
}

test('unlisted certificates can be withdrawn', MANY_STEPS, async () => {
  const [bob, root, renewed] = await issueUnlisted('user/bob', 'root', 'user/renewed');
  expect(await run('cert list')).not.toMatch(/user\/(bob|renewed)/);

  await step('with their principal', async () => {
    await (await connect(bob)).close();
    await run(`cert revoke --principal ${arnOf('user/bob')}`);
    await expect(connect(bob)).rejects.toMatchObject(REVOKED);
  });

  await step("except for the home's own, when the principal is the root", async () => {
    const own = daemon.pems();
    await run(`cert revoke --principal ${arnOf('root')}`);
    await expect(connect(root)).rejects.toMatchObject(REVOKED);
    expect(daemon.pems()).toEqual(own);
    expect(await run('call ListKeys')).toContain('Keys');
  });

  await step('by their serial number, after their folder has been renewed', async () => {
    const copy = join(temporaryDirectory(), 'copy');
    cpSync(renewed, copy, { recursive: true });
    const { serialNumber } = new X509Certificate(readFileSync(join(copy, 'client.crt')));
    await run(`cert issue --principal ${arnOf('user/renewed')} --out ${renewed}`);
    await run(`cert revoke ${serialNumber}`);
    await expect(connect(copy)).rejects.toMatchObject(REVOKED);
    await (await connect(renewed)).close();
  });
});

test('a certificate with --kms-only is listed as such, and reaches only KMS', async () => {
  const folder = join(temporaryDirectory(), 'client');
  await run(`cert issue --principal ${arnOf('root')} --kms-only --out ${folder}`);
  expect(await run('cert list')).toContain(`${arnOf('root')} (KMS only)`);
  await using client = await connect(folder);
  expect(await client.call('ListKeys')).toHaveProperty('result.Keys');
  await expect(client.users()).rejects.toMatchObject({ code: 'AccessDeniedException' });
});

test('a restore names the access keys that it brings back', async () => {
  const user = { UserName: 'revived' };
  await iam('CreateUser', user);
  const create = async () => (await iam('CreateAccessKey', user)).one('AccessKeyId');
  const [deleted, deactivated] = [await create(), await create()];
  await run('snapshot take with-keys');
  expect(await run('snapshot restore with-keys --json')).not.toContain('revivedAccessKeys');

  await iam('DeleteAccessKey', { ...user, AccessKeyId: deleted });
  await iam('UpdateAccessKey', { ...user, AccessKeyId: deactivated, Status: 'Inactive' });
  const { stderr } = await quickKeyspan(['snapshot', 'restore', 'with-keys'], {
    home: daemon.home.root,
  });
  for (const id of [deleted, deactivated]) {
    expect(stderr).toContain(`${id} of ${arnOf('user/revived')} works again`);
  }
});

test.each(['cert revoke', `cert revoke 4A0F --principal ${arnOf('root')}`])(
  '%s is refused',
  async (line) => {
    await expect(run(line)).rejects.toThrow('either a certificate or --principal');
  },
);
