// Three daemons over one etcd.
// @module-tag etcd
import { randomBytes } from 'node:crypto';
import { cpSync, existsSync, lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import type { SecureVersion } from 'node:tls';
import * as kms from '@aws-sdk/client-kms';
import * as s3 from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { pause } from '../../../src/core/deadline.js';
import { CKA, CKR } from '../../../src/core/pkcs11.js';
import { findHome } from '../../../src/home/find-home.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { createExternalKey, createStoreKey } from '../../support/machines/machine-key-store.js';
import { Machines, ROOT_KEY, type Machine } from '../../support/machines/machines.js';
import { template } from '../../support/pkcs11/p11-fixture.js';
import { query } from '../../support/aws/query-client.js';
import { METADATA, XksCaller } from '../../support/xks/xks-caller.js';
import { MANY_STEPS, step } from '../../support/step.js';
import { openApplication, TEXT } from '../../support/machines/machine-application.js';

let machines: Machines;
let [a, b, c] = [] as unknown as [Machine, Machine, Machine];
/** made while there was only one machine */
let early: Uint8Array;

const createKey = async (on: Machine, input: kms.CreateKeyCommandInput = {}): Promise<string> =>
  (await on.kms.send(new kms.CreateKeyCommand(input))).KeyMetadata?.KeyId ?? '';

const encrypt = async (on: Machine, KeyId: string): Promise<Uint8Array> =>
  (await on.kms.send(new kms.EncryptCommand({ KeyId, Plaintext: TEXT }))).CiphertextBlob ?? TEXT;

const decrypt = async (on: Machine, CiphertextBlob: Uint8Array): Promise<Buffer> =>
  Buffer.from((await on.kms.send(new kms.DecryptCommand({ CiphertextBlob }))).Plaintext ?? []);

/** The name of the error, or `ok`. */
const outcome = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'ok',
    (error) => error.name,
  );

/** Repeats a request as SDKs do, for example while there is no leader. */
const persist = <T>(request: () => Promise<T>): Promise<T> =>
  eventually(() => request().catch(() => undefined), 'a request succeeds');

const allActive = (asked: Machine, count: number): Promise<true> =>
  eventually(async () => {
    const hsms = (await asked.operate('Status')).cluster?.hsms ?? [];
    return hsms.filter(({ state }) => state === 'ACTIVE').length === count || undefined;
  }, `${count} HSMs are active`);

async function startFirstMachine(): Promise<void> {
  machines = await Machines.open({ xksPort: 0, keyStoreTimeoutMs: 10_000 });
  [a, b, c] = [machines.add('a'), machines.add('b'), machines.add('c')];
  await a.up(...machines.options(a));
  early = await encrypt(a, await createKey(a));
}

describe('every daemon serves every endpoint', () => {
  beforeAll(async () => {
    await startFirstMachine();
    for (const one of [b, c])
      await one.up(...machines.options(one), '--join', await machines.invite(a));
  }, MANY_STEPS.timeout);
  afterAll(() => machines[Symbol.asyncDispose]());

  test('a change to a key binds on all machines when it is acknowledged', async () => {
    const KeyId = await createKey(b);
    const everywhere = () => Promise.all(machines.all.map((on) => outcome(encrypt(on, KeyId))));
    for (const on of [b, c, a, c, b]) {
      expect(await everywhere()).toEqual(['ok', 'ok', 'ok']);
      await on.kms.send(new kms.DisableKeyCommand({ KeyId }));
      expect(new Set(await everywhere())).toEqual(new Set(['DisabledException']));
      await on.kms.send(new kms.EnableKeyCommand({ KeyId }));
    }
    const managed = await c.kms.send(new kms.DescribeKeyCommand({ KeyId: 'alias/aws/s3' }));
    expect(managed.KeyMetadata?.KeyManager).toBe('AWS');
    const used = await b.operate('KmsCall', { action: 'GetKeyLastUsage', params: { KeyId } });
    expect(JSON.stringify(used)).toContain('Encrypt');
  });

  test('IAM is forwarded, and a deleted access key stops working everywhere', async () => {
    await query(b.url, 'iam', 'CreateUser', { UserName: 'alice' });
    const made = await query(c.url, 'iam', 'CreateAccessKey', { UserName: 'alice' });
    const [accessKeyId, secretAccessKey] = [made.one('AccessKeyId'), made.one('SecretAccessKey')];
    const credentials = { accessKeyId, secretAccessKey };
    const alice = new kms.KMSClient({ endpoint: b.url, region: 'us-east-1', credentials });
    onTestFinished(() => alice.destroy());
    const list = () => outcome(alice.send(new kms.ListKeysCommand({})));
    expect(await list()).toBe('AccessDeniedException');
    await query(c.url, 'iam', 'DeleteAccessKey', { UserName: 'alice', AccessKeyId: accessKeyId });
    expect(await list()).toBe('UnrecognizedClientException');
  });

  test("an ENI uses its own machine's HSM, and a repeated change is made once", async () => {
    const { clientCertificate, clientKey, customerCa } = findHome(c.home);
    const [certificate, privateKey, ca] = [clientCertificate, clientKey, customerCa].map((one) =>
      readFileSync(one, 'utf8'),
    );
    const { cluster, endpoints } = await c.operate('Status');
    const connect = async (machine: string) => {
      const hsm = cluster?.hsms.find((one) => one.machine === machine);
      const own = endpoints.websocket.filter((url) => url.includes(`${hsm?.eniIp}:`));
      const client = await KeyspanClient.connect({ certificate, privateKey, ca, endpoints: own });
      onTestFinished(() => client.close());
      return client;
    };
    const [onB, onC] = [await connect('b'), await connect('c')];
    const made = await onB.call('CreateKey', {}, { token: 'once' });
    expect((await onC.call('CreateKey', {}, { token: 'once' })).result).toEqual(made.result);
    const { hsm } = await onC.call('GenerateRandom', { NumberOfBytes: 1 });
    expect(cluster?.hsms.find(({ id }) => id === hsm)?.machine).toBe('c');
    const { cryptoUser } = await c.operate('Credentials');
    const { result } = await onB.call('UserLogin', { ...cryptoUser, role: 'crypto-user' });
    await onC.call('UserLogout', { session: result.session });
  });

  test('PKCS #11 applications see each other’s changes at once', async () => {
    const [onB, onC] = [await openApplication(b), await openApplication(c)];
    expect(await onC.find('first')).toEqual([]);
    const key = await onB.generate('first');
    const [same] = await onC.find('first');
    expect(await onC.use(same)).toEqual(await onB.use(key));
    await onB.client.setAttributes(onB.session, key, template({ [CKA.LABEL]: 'second' }));
    expect([await onC.find('first'), await onC.find('second')]).toEqual([[], [same]]);
    await onB.client.destroy(onB.session, key);
    await expect(onC.use(same)).rejects.toThrow('HANDLE_INVALID');

    const short = await onC.generate('short-lived', false);
    await onC.client.copy(onC.session, short, template({ [CKA.TOKEN]: true, [CKA.LABEL]: 'kept' }));
    expect(await onB.use((await onB.find('kept'))[0])).toEqual(await onC.use(short));
  });

  test("an application's direct use of its machine's HSM ends with a change elsewhere", async () => {
    const [onB, onC] = [await openApplication(b), await openApplication(c)];
    const key = await onB.generate('direct');
    const direct = await persist(async () => await onC.bypass((await onC.find('direct'))[0]));
    expect(await direct.use()).toEqual(await onB.use(key));
    const hsm = (await c.operate('Status')).cluster?.hsms.find(({ id }) => id === direct.hsm);
    expect(hsm?.machine).toBe('c');
    // the HSM finds the application's request and the leader's change waiting together
    process.kill(hsm?.pid ?? NaN, 'SIGSTOP');
    let using: Promise<unknown>;
    try {
      await onB.client.setAttributes(onB.session, key, template({ [CKA.ENCRYPT]: false }));
      using = direct.use();
    } finally {
      process.kill(hsm?.pid ?? NaN, 'SIGCONT');
    }
    expect(await using).toBe(CKR.FUNCTION_REJECTED);
    await allActive(c, 3);
  });

  test('a new PIN ends the logins on other machines, without locking the user', async () => {
    const { admin } = await b.operate('Credentials');
    const { session } = await b.operate('UserLogin', { ...admin, role: 'admin' });
    const bob = { username: 'bob', role: 'crypto-user', password: 'first-password' };
    await c.operate('UserCreate', { session, ...bob });
    const changing = await openApplication(b, 'bob:first-password');
    const key = await changing.generate('of-bob');
    const others = await Promise.all(
      Array.from({ length: 6 }, () => openApplication(c, 'bob:first-password')),
    );
    const handles = await Promise.all(others.map(async (one) => (await one.find('of-bob'))[0]));
    const busy = others.map(async (one, at) => {
      for (;;) await one.use(handles[at]);
    });
    const ended = Promise.allSettled(busy);
    const pins = [Buffer.from('first-password'), Buffer.from('second-password')] as const;
    await changing.client.call('C_SetPIN', [changing.session, ...pins]);
    for (const one of await ended)
      expect(String((one as PromiseRejectedResult).reason)).toMatch('NOT_LOGGED_IN');
    const again = await openApplication(c, 'bob:second-password');
    expect(await again.use((await again.find('of-bob'))[0])).toEqual(await changing.use(key));
    const { users } = await a.operate('UserList');
    expect(JSON.stringify(users)).not.toContain('"locked":true');
    expect((await b.run('hsm', 'audit', 'c')).stdout.toString()).toContain('bob');
  });

  test('of two changes from one PIN on different machines, one ends the other login', async () => {
    const { admin } = await b.operate('Credentials');
    const { session } = await b.operate('UserLogin', { ...admin, role: 'admin' });
    const carol = { username: 'carol', role: 'crypto-user', password: 'first-password' };
    await c.operate('UserCreate', { session, ...carol });
    const both = await Promise.all([b, c].map((on) => openApplication(on, 'carol:first-password')));
    const results = await Promise.all(
      both.map(({ client, session }, at) =>
        client.code('C_SetPIN', [
          session,
          Buffer.from(carol.password),
          Buffer.from(`password-${at}`),
        ]),
      ),
    );
    expect(results.filter((result) => result === CKR.OK)).toHaveLength(1);
    const winner = results.indexOf(CKR.OK);
    const loser = both[1 - winner];
    await loser.client.login(loser.session, `carol:password-${winner}`);
    await both[winner].generate('of-carol');
  });

  test('one machine’s XKS proxy serves the others’ KMS until it is revoked', async () => {
    await (await openApplication(b)).generate('external');
    const made = await b.operate('XksCredentialCreate', { path: '/kms/xks/v1' });
    const { AccessKeyId: id, RawSecretAccessKey: secret } = made.XksProxyAuthenticationCredential;
    const ca = readFileSync(findHome(c.home).customerCa, 'utf8');
    using caller = new XksCaller(c.started.endpoints.xks ?? '', { id, secret }, { ca });
    const ask = async () =>
      (await caller.onKey('external', 'metadata', { requestMetadata: METADATA })).status;
    expect(await ask()).toBe(200);
    const external = await createExternalKey(b, c.started.endpoints.xks ?? '', made);
    expect(await decrypt(a, await encrypt(c, external))).toEqual(TEXT);
    await a.operate('XksCredentialDelete', { accessKeyId: id });
    expect(await ask()).not.toBe(200);
  });

  test('files that the operator names are those of the operator’s machine', async () => {
    const seed = join(machines.folder, 'seed.json');
    writeFileSync(
      seed,
      JSON.stringify({ keys: [{ id: crypto.randomUUID(), aliases: ['alias/seeded'] }] }),
    );
    expect(await c.operate('Seed', { path: seed })).toMatchObject({ made: 1 });
    await encrypt(b, 'alias/seeded');
    const { id } = await eventually(
      async () => (await c.operate('BackupList')).backups.find(({ state }) => state === 'READY'),
      'a backup',
    );
    expect(readdirSync(join(machines.shared, 'backups'))).toContain(`${id}.backup`);
    const file = { path: join(machines.folder, 'exported'), passphrase: 'long enough' };
    await c.operate('BackupExport', { id, ...file });
    await b.operate('BackupImport', file);
    const wrong = b.operate('BackupImport', { ...file, passphrase: 'another one' });
    await expect(wrong).rejects.toThrow(`The file ${file.path} is damaged`);
    expect(readdirSync(join(machines.shared, 'exchange'))).toEqual([]);
  });

  test('S3 streams through a follower, and its policies see the real connection', async () => {
    const ca = readFileSync(findHome(b.home).customerCa);
    const connect = (endpoint: string, maxVersion: SecureVersion) => {
      const requestHandler = { httpsAgent: new Agent({ ca, maxVersion }) };
      const where = { endpoint, region: 'us-east-1', forcePathStyle: true, requestHandler };
      const client = new s3.S3Client({ ...where, credentials: ROOT_KEY, maxAttempts: 1 });
      onTestFinished(() => client.destroy());
      return client;
    };
    const secure = c.url.replace('http:', 'https:');
    const [plain, old, modern] = [
      connect(b.url, 'TLSv1.3'),
      connect(secure, 'TLSv1.2'),
      connect(secure, 'TLSv1.3'),
    ];
    const object = { Bucket: 'spread', Key: 'large' };
    const Body = randomBytes(3 << 20);
    await plain.send(new s3.CreateBucketCommand(object));
    await plain.send(new s3.PutObjectCommand({ ...object, Body, ServerSideEncryption: 'aws:kms' }));
    const deny = {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:GetObject',
      Resource: 'arn:aws:s3:::spread/*',
    };
    const Statement = [
      { ...deny, Condition: { Bool: { 'aws:SecureTransport': 'false' } } },
      { ...deny, Condition: { NumericLessThan: { 's3:TlsVersion': '1.3' } } },
    ];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    await plain.send(new s3.PutBucketPolicyCommand({ Bucket: 'spread', Policy }));
    const get = (client: s3.S3Client) => client.send(new s3.GetObjectCommand(object));
    for (const client of [plain, old]) expect(await outcome(get(client))).toBe('AccessDenied');
    expect(Body.equals((await (await get(modern)).Body?.transformToByteArray()) ?? TEXT)).toBe(
      true,
    );
    expect(readdirSync(join(machines.shared, 'objects'))).toHaveLength(1);
  });

  test('audit tail merges the logs, each of which is a chain of its own', async () => {
    const KeyId = await createKey(a);
    for (const on of machines.all) await encrypt(on, KeyId);
    const tail = ['audit', 'tail', '--json', '--event', 'Encrypt', '--key', KeyId];
    const lines = (await b.run(...tail)).stdout.toString().trim().split('\n');
    const entries = lines.map((line) => JSON.parse(line));
    const hsms = (await a.operate('Status')).cluster?.hsms ?? [];
    const servedOn = ({ additionalEventData: { hsm } }: (typeof entries)[0]) =>
      hsms.find(({ id }) => id === hsm)?.machine;
    expect(entries.map((one) => `${one.machine} ${servedOn(one)}`).sort()).toEqual([
      'a a',
      'b b',
      'c c',
    ]);
    expect((await c.run('audit', 'verify')).code).toBe(0);
  });

  test('what cannot work across machines is refused', async () => {
    await expect(b.operate('SnapshotTake')).rejects.toThrow(
      'Snapshots are not available with etcd',
    );
    const fault = b.operate('FaultAdd', { hsm: 'next', rule: {} });
    await expect(fault).rejects.toThrow('faults are not available with etcd');
    await expect(b.operate('MachineRemove', { name: 'c' })).rejects.toThrow('Stop it first');
  });
});

test('three machines join, and outlast failures', MANY_STEPS, async () => {
  onTestFinished(() => machines[Symbol.asyncDispose]());
  await startFirstMachine();
  const attempt = (machine: Machine, file: string, options = machines.options(machine)) =>
    machine.up(...options, '--join', file);

  await step('the first machine warns that it has all the keys', () => {
    expect(a.started).toMatchObject({ state: 'READY', machine: 'a' });
    expect(a.started.warnings).toEqual([expect.stringContaining('until a second one joins')]);
  });

  await step('a refusal leaves the invitation usable, and it then works once', async () => {
    const file = await machines.invite(a);
    expect(lstatSync(file).mode & 0o777).toBe(0o600);
    const copy = join(machines.folder, 'copy');
    cpSync(machines.shared, copy, { recursive: true });
    const options = machines.options(b, { shared: copy });
    await expect(attempt(b, file, options)).rejects.toThrow('must mount the same directory');
    expect(existsSync(findHome(b.home).installationKey)).toBe(false);
    await attempt(b, file);
    await expect(attempt(c, file)).rejects.toThrow('The invitation has been used');
  });

  await step('a changed invitation is refused', async () => {
    const file = await machines.invite(b);
    writeFileSync(`${file}.cut`, readFileSync(file).subarray(0, 900));
    await expect(attempt(c, `${file}.cut`)).rejects.toThrow('is not an invitation');
    await attempt(c, file);
  });

  await step('each machine ends up with the HSM of its zone, and the earlier keys', async () => {
    const { state, cluster, warnings } = await c.operate('Status');
    expect({ state, warnings }).toEqual({ state: 'READY', warnings: [] });
    const places = cluster?.hsms.map(({ az, machine }) => `${az} ${machine}`).sort();
    expect(places).toEqual(['us-east-1a a', 'us-east-1b b', 'us-east-1c c']);
    expect(readdirSync(findHome(a.home).hsms)).toHaveLength(1);
    const listed = (await b.run('machine', 'list')).stdout.toString();
    expect(listed).toMatch(/^a +a +UP +leader .* 1\nb +b +UP +follower .* 1\nc +c +UP +follower/m);
    for (const machine of machines.all) expect(await decrypt(machine, early)).toEqual(TEXT);
  });

  /** Encrypts and decrypts until the returned function is called, which reports all errors. */
  function keepBusy(...works: readonly (() => Promise<unknown>)[]): () => Promise<string[]> {
    const over = new AbortController();
    const errors: string[] = [];
    const loops = works.map(async (work) => {
      for (; !over.signal.aborted; await pause(20))
        await work().catch((error) => errors.push(String(error)));
    });
    return async () => {
      over.abort();
      await Promise.all(loops);
      return errors;
    };
  }

  await step('a machine whose HSM is killed uses the others', async () => {
    const id = (await a.operate('Status')).machines?.find(({ name }) => name === 'c')?.hsms[0];
    const finish = keepBusy(() => decrypt(c, early));
    await b.operate('HsmKill', { id });
    const missed = await encrypt(c, await createKey(c));
    expect(await c.ping()).toBe(200);
    await b.operate('HsmStart', { id });
    await allActive(c, 3);
    expect(await finish()).toEqual([]);
    expect(await decrypt(c, missed)).toEqual(TEXT);
    expect(await a.operate('ClusterCheck')).toMatchObject({ clean: true, underReplicated: 0 });
  });

  await step(
    'a leader that was paused beyond its lease allows nothing that was revoked',
    async () => {
      const KeyId = await createKey(a);
      const application = await openApplication(c);
      const key = await application.generate('lasting');
      const local = await openApplication(a);
      const direct = await persist(
        async () => await local.bypass((await local.find('lasting'))[0]),
      );
      expect(await direct.use()).toEqual(await application.use(key));
      const finish = keepBusy(
        () => decrypt(b, early),
        () => application.use(key),
      );
      process.kill(a.started.pid, 'SIGSTOP');
      try {
        await persist(() => b.kms.send(new kms.DisableKeyCommand({ KeyId })));
        await application.generate('made-meanwhile');
        // its HSM still runs, and can have heard of no change
        expect(await direct.use()).toBe(CKR.FUNCTION_REJECTED);
        // these wait in the kernel, and are the first that the daemon reads
        const waiting = Array.from({ length: 4 }, () => outcome(encrypt(a, KeyId)));
        await pause(200);
        process.kill(a.started.pid, 'SIGCONT');
        expect(await Promise.all(waiting)).not.toContain('ok');
      } finally {
        process.kill(a.started.pid, 'SIGCONT');
      }
      await eventually(async () => (await a.ping()) === 200 || undefined, 'it serves again');
      expect(await outcome(encrypt(a, KeyId))).toBe('DisabledException');
      await allActive(a, 3);
      expect(await finish()).toEqual([]);
      expect(await machines.leader(a)).not.toBe(a);
      expect((await a.operate('Status')).cluster).not.toHaveProperty('storeBehind');
    },
  );

  await step('a key store and cryptography outlast the death of the leader', async () => {
    const leader = await machines.leader(a);
    const other = leader === b ? c : b;
    const stored = await encrypt(a, await createStoreKey(other));
    const finish = keepBusy(
      ...[a, other].flatMap((on) => [() => decrypt(on, early), () => decrypt(on, stored)]),
    );
    await leader.kill();
    const later = await encrypt(other, await persist(() => createKey(a)));
    expect(await finish()).toEqual([]);
    expect(await other.operate('Status')).toMatchObject({ state: 'DEGRADED' });
    await leader.up();
    for (const one of [later, stored]) expect(await decrypt(leader, one)).toEqual(TEXT);
  });

  await step(
    'a daemon that is cut off from etcd fails its health check, and recovers',
    async () => {
      process.kill(machines.etcd.pid, 'SIGSTOP');
      try {
        await eventually(async () => (await b.ping()) === 503 || undefined, '/ping fails');
        await expect(decrypt(b, early)).rejects.toThrow('cut off');
        // it cannot know whether another machine has just created this access key
        const credentials = { accessKeyId: 'AKIAIOSFODNN7EXAMPLE', secretAccessKey: 'new' };
        const stranger = new kms.KMSClient({ endpoint: b.url, region: 'us-east-1', credentials });
        onTestFinished(() => stranger.destroy());
        await expect(stranger.send(new kms.ListKeysCommand({}))).rejects.toThrow('cut off');
        expect(await b.operate('Status')).toMatchObject({ state: 'UNAVAILABLE' });
      } finally {
        process.kill(machines.etcd.pid, 'SIGCONT');
      }
      await persist(async () => await decrypt(b, await encrypt(b, await createKey(b))));
    },
  );

  await step(
    'a removed machine cannot come back, and keys then need both of the others',
    async () => {
      await c.run('down');
      await persist(() => a.operate('MachineRemove', { name: 'c' }));
      await expect(c.up()).rejects.toThrow('was removed from it');
      const backups = readdirSync(join(machines.shared, 'backups'));
      await c.run('down', '--delete');
      expect(readdirSync(c.home)).toEqual(['keyspan.yaml']);
      expect(readdirSync(join(machines.shared, 'backups'))).toEqual(
        expect.arrayContaining(backups),
      );
      await a.operate('HsmAdd', { az: 'us-east-1a' });
      await createKey(a);
      await b.run('down');
      await machines.leader(a, b);
      await allActive(a, 2);
      await expect(createKey(a)).rejects.toThrow('could not be stored on enough HSMs');
      expect(await decrypt(a, early)).toEqual(TEXT);
    },
  );
});
