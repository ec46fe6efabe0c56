// Two machines in the `softhsm` profile, which begin with one HSM, over a small etcd.
// @module-tag etcd
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import * as kms from '@aws-sdk/client-kms';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { KeyspanClient } from '../../../src/client/client.js';
import { findHome } from '../../../src/home/find-home.js';
import { byAttribute, callLogs, listAll } from '../../support/aws/logs-client.js';
import { eventually } from '../../support/daemon/daemon-fixture.js';
import { Machines, type Machine } from '../../support/machines/machines.js';
import { CA, OpensslAuthorities } from '../../support/cryptography/openssl-authorities.js';

let machines: Machines;
let [a, b] = [] as unknown as [Machine, Machine];

beforeAll(async () => {
  const etcdFlags = ['--quota-backend-bytes=4000000'];
  machines = await Machines.open({ pkcs11Profile: 'softhsm', hsms: 1 }, etcdFlags);
  [a, b] = [machines.add('a'), machines.add('b')];
  await a.up(...machines.options(a));
  await b.up(...machines.options(b), '--join', await machines.invite(a), '--auth', 'any');
}, 120_000);

afterAll(() => machines[Symbol.asyncDispose]());

test('a machine gets a new HSM if none can move to it, and differing settings are named', () => {
  const { cluster, warnings } = b.started;
  expect(cluster.hsms.map(({ machine, state }) => `${machine} ${state}`).sort()).toEqual([
    'a ACTIVE',
    'b ACTIVE',
  ]);
  expect(cluster.keyAvailabilityCheck).toBe(true);
  expect(warnings).toEqual(['The machines differ in these settings: auth.']);
});

test("pkcs11-tool uses a token of the softhsm profile through a follower's socket", async () => {
  await b.run('up', '--token', 'app:1234');
  const tool = async (on: Machine, ...args: string[]): Promise<string> => {
    const told = JSON.parse((await on.run('env', '--json')).stdout.toString());
    const login = ['--module', told.KEYSPAN_PKCS11_MODULE, '--token-label', 'app', '--pin', '1234'];
    const env = { ...process.env, ...told };
    return (await promisify(execFile)('pkcs11-tool', [...login, ...args], { env })).stdout;
  };
  await tool(b, '--keypairgen', '--key-type', 'EC:prime256v1', '--label', 'made-on-b');
  expect(await tool(a, '--list-objects')).toContain('made-on-b');
}, 120_000);

test('a trust anchor that is deregistered through one machine is gone on the other', async () => {
  using authorities = new OpensslAuthorities();
  const anchor = authorities.certify('root', { key: 'P-256', extensions: CA });
  const certificate = authorities.certify('client', { key: 'P-256', issuer: 'root' });
  const { admin, rootAccessKey: credentials } = await a.operate('Credentials');
  const { session } = await b.operate('UserLogin', { ...admin, role: 'admin' });
  await b.operate('MtlsRegisterTrustAnchor', { session, certificate: anchor });
  const { cluster, endpoints } = await a.operate('Status');
  const connect = async ({ name, home }: Machine, identity: object) => {
    const { eniIp } = cluster?.hsms.find(({ machine }) => machine === name) ?? {};
    const own = endpoints.websocket.filter((url) => url.includes(`${eniIp}:`));
    const ca = readFileSync(findHome(home).customerCa, 'utf8');
    const client = await KeyspanClient.connect({ ca, credentials, ...identity, endpoints: own });
    onTestFinished(() => client.close());
    return client;
  };
  const mtls = { certificate, privateKey: authorities.privateKey('client') };
  await connect(b, { mtls });
  await a.operate('MtlsDeregisterTrustAnchor', { session, reference: 1 });
  const refused = connect(b, { mtls, connectTimeoutMs: 0 });
  await expect(refused).rejects.toMatchObject({ code: 'KeyspanConnection' });
});

test('CloudWatch Logs and CloudTrail have the logs of both machines, and never only a part', async () => {
  const { id, hsms } = b.started.cluster;
  const logGroupName = `/aws/cloudhsm/${id}`;
  const filter = (on: Machine, more = {}) =>
    listAll(
      (token) =>
        callLogs(on.url, 'FilterLogEvents', { logGroupName, limit: 20, ...more, ...token }),
      'events',
    );
  const lookUp = (on: Machine) => {
    const params = { ...byAttribute('EventName', 'GenerateRandom'), MaxResults: 1 };
    return listAll((token) => callLogs(on.url, 'LookupEvents', { ...params, ...token }), 'Events');
  };
  for (const on of [a, b]) await on.kms.send(new kms.GenerateRandomCommand({ NumberOfBytes: 1 }));
  const streams = new Set((await filter(b)).map((event) => event['logStreamName']));
  expect(streams).toEqual(new Set(hsms.map((hsm) => hsm.id)));
  expect(await lookUp(b)).toHaveLength(2);

  await b.run('down');
  const unavailable = 'ServiceUnavailableException: The logs on machine b';
  await expect(lookUp(a)).rejects.toThrow(unavailable);
  await expect(filter(a)).rejects.toThrow(unavailable);
  const logStreamNames = hsms.filter(({ machine }) => machine === 'a').map((hsm) => hsm.id);
  expect(await filter(a, { logStreamNames })).not.toEqual([]);
  await b.up('--auth', 'any');
}, 120_000);

test('a full etcd refuses changes clearly, and cryptography goes on', async () => {
  const { KeyMetadata } = await b.kms.send(new kms.CreateKeyCommand({}));
  const KeyId = KeyMetadata?.KeyId;
  const fill = () =>
    machines.etcd.ctl('put', 'ballast', 'x'.repeat(120_000)).then(
      () => undefined,
      () => true,
    );
  await eventually(fill, 'etcd is full');
  await expect(b.kms.send(new kms.DisableKeyCommand({ KeyId }))).rejects.toMatchObject({
    name: 'KMSInternalException',
  });
  await expect(b.kms.send(new kms.CreateKeyCommand({}))).rejects.toThrow('space quota');
  await expect(b.operate('ClockAdvance', { byMs: 1 })).rejects.toMatchObject({ code: 'StoreFull' });
  for (const on of [a, b]) {
    await on.kms.send(new kms.EncryptCommand({ KeyId, Plaintext: Buffer.of(1) }));
    expect(await on.ping()).toBe(200);
  }
}, 120_000);
