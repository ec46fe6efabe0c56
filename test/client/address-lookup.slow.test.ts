import { spawnSync, type SpawnSyncReturns } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { callOperator } from '../../src/installation/operator-client.js';
import { findCluster, resolveEndpoints } from '../../src/client/address-lookup.js';
import { KeyspanClient } from '../../src/client/client.js';
import { openPkcs11Stream } from '../../src/client/pkcs11-stream.js';
import { packageFile } from '../../src/core/package-file.js';
import { ADDRESS_FILE } from '../../src/protocol/keyspan/hsm-addresses.js';
import { CloudHsmAccount, REGION } from '../support/aws/cloudhsm-account.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const PRIVATE = '10.42.0.10';
const ENDPOINT = `wss://${PRIVATE}:2225/v1/${REGION}`;
const LISTENING = expect.stringMatching(/^wss:\/\/127\.[\d.]+:2225\/v1\/us-west-2$/) as string;

let account: CloudHsmAccount;
let home: string;
let cluster: string;
let ca: string;

/** If the lookup is broken, a test fails here instead of sending anything off this machine. */
function forbidOtherHosts(): void {
  // eslint-disable-next-line typescript/unbound-method
  const { connect } = Socket.prototype;
  vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, ...args) {
    const { host } = args.flat()[0] as { host?: string };
    if (host && !/^(?:127\.|localhost$)/.test(host)) throw new Error(`${host} was dialled`);
    return connect.apply(this, args);
  });
}

/** Runs `keyspan pkcs11 stdio` without input. It too fails if it tries to dial another host. */
function stdio(...args: string[]): SpawnSyncReturns<string> {
  const folder = temporaryDirectory();
  const [guard, caFile] = [join(folder, 'guard.cjs'), join(folder, 'ca.crt')];
  writeFileSync(caFile, ca);
  writeFileSync(
    guard,
    `const { prototype } = require('net').Socket, { connect } = prototype;
    prototype.connect = function (...args) {
      const { host, path } = args.flat()[0];
      if (!path && !/^127\\./.test(host)) throw new Error(host + ' was dialled');
      return connect.apply(this, args);
    };`,
  );
  const { clientCertificate, clientKey } = account.daemon.home;
  const files = ['--ca', caFile, '--certificate', clientCertificate, '--private-key', clientKey];
  const command = ['pkcs11', 'stdio', '--home', home, '--endpoint', ENDPOINT, ...files, ...args];
  const program = ['--require', guard, packageFile('dist/cli/keyspan.cjs')];
  return spawnSync(process.execPath, [...program, ...command], { encoding: 'utf8', input: '' });
}

beforeAll(async () => {
  forbidOtherHosts();
  for (const name of ['AWS_ENDPOINT_URL', 'AWS_ENDPOINT_URL_CLOUDHSM_V2']) vi.stubEnv(name, '');
  account = await CloudHsmAccount.open();
  home = account.daemon.home.root;
  cluster = (await account.create()).ClusterId ?? '';
  expect(await account.createHsm(cluster, { IpAddress: PRIVATE })).toMatchObject({
    EniIp: PRIVATE,
  });
  expect(await findCluster({ home, address: PRIVATE })).toMatchObject({ id: cluster });
  ca = await account.initialize(cluster);
  await account.activate(cluster);
}, 60_000);

afterAll(async () => {
  await account[Symbol.asyncDispose]();
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

test('the library and PKCS #11 applications reach an HSM by its private address', async () => {
  const { clientCertificate, clientKey } = account.daemon.home;
  const certificate = readFileSync(clientCertificate, 'utf8');
  const privateKey = readFileSync(clientKey, 'utf8');
  const options = { endpoints: [ENDPOINT], home, ca, certificate, privateKey };
  await using client = await KeyspanClient.connect(options);
  expect(client.endpoint).toEqual(LISTENING);
  expect(await client.hsmInfo()).toHaveLength(1);
  (await openPkcs11Stream(options)).destroy();
});

test('the status shows both addresses', async () => {
  const { clusters } = await callOperator(account.daemon.home, 'Status');
  expect(clusters[0]?.hsms).toMatchObject([
    { privateIp: PRIVATE, eniIp: expect.stringMatching(/^127\./) as string },
  ]);
});

test('a client without the home asks the AWS endpoint, and fails if that is down', async () => {
  expect((await fetch(`${account.url}/public/${ADDRESS_FILE}`)).status).toBe(200);
  const elsewhere = { home: temporaryDirectory(), awsEndpoint: account.url };
  expect(await resolveEndpoints([ENDPOINT], elsewhere)).toEqual([LISTENING]);
  const found = await findCluster({ ...elsewhere, clusterId: cluster });
  const addresses = ['10.42.0.10'];
  expect(found).toEqual({ id: cluster, region: REGION, addresses, endpoints: [LISTENING] });
  const down = { ...elsewhere, awsEndpoint: 'http://127.0.0.1:1' };
  await expect(resolveEndpoints([ENDPOINT], down)).rejects.toThrow(/cannot be looked up/);
});

test('a client that is given the wrong home does not dial the address either', async () => {
  await expect(resolveEndpoints([ENDPOINT], { home: temporaryDirectory() })).rejects.toThrow(
    `${PRIVATE} is the private address of an HSM in another installation`,
  );
});

test('other endpoints stay as they are, unless a cluster is named', async () => {
  const unknown = 'wss://203.0.113.1:2225/';
  const others = [unknown, `wss://${PRIVATE}:20000/`, 'wss://localhost:2225/', 'nonsense'];
  expect(await resolveEndpoints(others, { home })).toEqual(others);
  expect(await findCluster({ home, address: '203.0.113.1' })).toBeUndefined();
  await expect(resolveEndpoints([unknown], { home, clusterId: cluster })).rejects.toThrow(
    `No HSM of ${cluster} has the address 203.0.113.1.`,
  );
});

test('an address is used once per VPC, and is ambiguous between VPCs', async () => {
  await expect(account.createHsm(cluster, { IpAddress: PRIVATE })).rejects.toThrow(
    `The IpAddress ${PRIVATE} is already in use.`,
  );
  const { ClusterId: clusterId } = await account.create({ SubnetIds: ['subnet-0123abcd'] });
  await account.createHsm(clusterId, { IpAddress: PRIVATE });
  await expect(resolveEndpoints([ENDPOINT], { home })).rejects.toThrow(/ambiguous.*--cluster /);
  const [theirs] = await resolveEndpoints([ENDPOINT], { home, clusterId });
  const [ours] = await resolveEndpoints([ENDPOINT], { home, clusterId: cluster });
  expect([theirs, ours]).toEqual([LISTENING, LISTENING]);
  expect(theirs).not.toBe(ours);
  expect(stdio().stderr).toMatch(/ambiguous.*--cluster /);
  expect(stdio('--cluster', cluster)).toMatchObject({ status: 0, stderr: '' });
  await account.deleteHsm(clusterId, { EniIp: PRIVATE });
  await account.active(clusterId, 0);
});

test('the address of a deleted HSM is not dialled, even while the daemon is down', async () => {
  const gone = 'wss://10.42.0.11:2225/';
  await account.createHsm(cluster, { IpAddress: '10.42.0.11' });
  await account.active(cluster, 2);
  await account.deleteHsm(cluster, { EniIp: '10.42.0.11' });
  await eventually(
    async () => (await account.cluster(cluster)).Hsms?.length === 1 || undefined,
    'one HSM is left',
  );
  await account.daemon.down();
  expect(await resolveEndpoints([gone, ENDPOINT], { home })).toEqual([LISTENING]);
  await expect(resolveEndpoints([gone], { home })).rejects.toThrow(/No HSM has the address/);
});
