// @module-tag jdk
// @module-tag maven
// @module-tag long
import type { Backup, Cluster, Hsm } from '@aws-sdk/client-cloudhsm-v2';
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { CLOUDHSM_ACTIONS } from '../../src/aws/cloudhsm/cloudhsm.js';
import { packageFile } from '../../src/core/package-file.js';
import { CloudHsmAccount, REGION, SUBNETS } from '../support/aws/cloudhsm-account.js';
import { OpensslAuthorities } from '../support/cryptography/openssl-authorities.js';
import { eventually } from '../support/daemon/daemon-fixture.js';
import { goProgram, QUICK_BUILD } from '../support/programs/go.js';
import { INSTALL_TIMEOUT_MS, installOnce } from '../support/programs/installed-programs.js';
import { QUICK_START } from '../support/programs/java-scene.js';

const SOURCES = packageFile('test/clients/cloudhsm-sdks');
const COPY_JARS = 'org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies';

/** Runs the commands once for each version of the files. */
function build(files: readonly string[], commands: (folder: string) => string[][]): string {
  const hash = createHash('sha256');
  for (const file of files) hash.update(readFileSync(join(SOURCES, file)));
  const env = { ...process.env, GOFLAGS: QUICK_BUILD, JAVA_TOOL_OPTIONS: QUICK_START };
  const options = { cwd: SOURCES, env, encoding: 'utf8', timeout: INSTALL_TIMEOUT_MS } as const;
  return installOnce(`cloudhsm-sdk-${hash.digest('hex').slice(0, 16)}`, (folder) => {
    for (const [program = '', ...words] of commands(folder)) {
      execFileSync(program, words, options);
    }
  });
}

const SDKS = {
  Go: {
    modelled: '*types.',
    install(): string[] {
      const folder = build(['main.go', 'go.mod'], (to) => [
        [goProgram(), 'build', '-o', `${to}/caller`],
      ]);
      return [`${folder}/caller`];
    },
  },
  Java: {
    modelled: '',
    install(): string[] {
      const folder = build(['Caller.java', 'pom.xml'], (to) => [
        ['mvn', '--quiet', '--batch-mode', COPY_JARS, `-DoutputDirectory=${to}`],
        ['javac', '-cp', `${to}/*`, '-d', to, 'Caller.java'],
      ]);
      return ['java', '-XX:TieredStopAtLevel=1', '-cp', `${folder}:${folder}/*`, 'Caller'];
    },
  },
};

let account: CloudHsmAccount;
beforeAll(async () => void (account = await CloudHsmAccount.open()));
afterAll(() => account?.[Symbol.asyncDispose]());

interface Answer {
  readonly Cluster: Cluster;
  readonly Clusters: Cluster[];
  readonly Hsm: Hsm;
  readonly Backups: Backup[];
}
type Call = (action: string, input: object) => Promise<Answer>;

/** Starts a program, and records what it sends to Keyspan. */
async function start([program = '', ...words]: string[]): Promise<{ call: Call; sent: string[] }> {
  const sent: string[] = [];
  const relay = createServer((client) => {
    const server = connect(Number(new URL(account.url).port), '127.0.0.1');
    client.on('data', (chunk) => sent.push(chunk.toString('latin1')));
    for (const side of [client, server]) side.on('error', () => client.destroy());
    client.pipe(server).pipe(client);
  });
  await once(relay.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(relay.address() as AddressInfo).port}`;
  const child = spawn(program, [...words, url, REGION]);
  onTestFinished(() => {
    child.kill();
    relay.close();
  });
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => (errors += chunk.toString()));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const call: Call = async (action, input) => {
    child.stdin.write(`${action} ${JSON.stringify(input)}\n`);
    const line = await lines.next();
    if (line.done) throw new Error(`${action} ended the program: ${errors}`);
    return JSON.parse(line.value) as Answer;
  };
  return { call, sent };
}

const toMs = (time: Date | undefined): number => new Date(time ?? 0).getTime();

/** @returns the id of a cluster that has lived and left a backup */
async function useCluster(call: Call): Promise<string | undefined> {
  const created = await call('CreateCluster', {
    HsmType: 'hsm2m.medium',
    Mode: 'FIPS',
    SubnetIds: SUBNETS,
  });
  const { ClusterId, CreateTimestamp } = created.Cluster;
  // the JavaScript SDK reads the same time in JSON
  expect(toMs(CreateTimestamp)).toBe(toMs((await account.cluster(ClusterId)).CreateTimestamp));
  const reach = (isThere: (cluster: Cluster) => boolean): Promise<Cluster> =>
    eventually(async () => {
      const { Clusters } = await call('DescribeClusters', { Filters: { clusterIds: [ClusterId] } });
      return Clusters.find(isThere);
    }, 'the cluster is in its next state');
  await reach(({ State }) => State === 'UNINITIALIZED');
  const { HsmId } = (await call('CreateHsm', { ClusterId, AvailabilityZone: `${REGION}a` })).Hsm;
  const { Certificates } = await reach(({ Hsms }) => Hsms?.[0]?.State === 'ACTIVE');
  using authorities = new OpensslAuthorities();
  const TrustAnchor = authorities.certify('operator');
  const SignedCert = authorities.signRequest(Certificates?.ClusterCsr ?? '', 'operator');
  await call('InitializeCluster', { ClusterId, SignedCert, TrustAnchor });
  await reach(({ State }) => State === 'INITIALIZED');
  await account.activate(ClusterId);
  const retention = { BackupRetentionPolicy: { Type: 'DAYS', Value: '30' } };
  expect(await call('ModifyCluster', { ClusterId, ...retention })).toMatchObject({
    Cluster: retention,
  });
  const [ResourceId, kept] = [ClusterId, { Key: 'owner', Value: 'Zoë' }];
  await call('TagResource', { ResourceId, TagList: [kept, { Key: 'old', Value: 'x' }] });
  await call('UntagResource', { ResourceId, TagKeyList: ['old'] });
  expect(await call('ListTags', { ResourceId, MaxResults: 50 })).toMatchObject({ TagList: [kept] });
  expect(await call('DeleteHsm', { ClusterId, HsmId })).toMatchObject({ HsmId });
  await reach(({ Hsms }) => !Hsms?.length);
  expect(await call('DeleteCluster', { ClusterId })).toMatchObject({ Cluster: { ClusterId } });
  return ClusterId;
}

async function useBackup(call: Call, cluster: string | undefined): Promise<void> {
  const { BackupId, CreateTimestamp } = await eventually(async () => {
    const { Backups } = await call('DescribeBackups', { Filters: { clusterIds: [cluster] } });
    return Backups.find(({ BackupState }) => BackupState === 'READY');
  }, 'the backup is ready');
  expect(
    await call('CopyBackupToRegion', { BackupId, DestinationRegion: 'eu-west-1' }),
  ).toMatchObject({
    DestinationBackup: { SourceBackup: BackupId, CreateTimestamp },
  });
  const ResourceArn = `arn:aws:cloudhsm:${REGION}:123456789012:backup/${BackupId}`;
  const Statement = {
    Effect: 'Allow',
    Principal: { AWS: '999999999999' },
    Action: 'cloudhsm:DescribeBackups',
    Resource: ResourceArn,
  };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  expect(await call('PutResourcePolicy', { ResourceArn, Policy })).toMatchObject({ Policy });
  expect(await call('GetResourcePolicy', { ResourceArn })).toMatchObject({ Policy });
  expect(await call('DeleteResourcePolicy', { ResourceArn })).toMatchObject({ ResourceArn });
  expect(await call('DeleteBackup', { BackupId })).toMatchObject({
    Backup: { BackupState: 'PENDING_DELETION', DeleteTimestamp: expect.any(String) as string },
  });
  expect(await call('RestoreBackup', { BackupId })).toMatchObject({
    Backup: { BackupState: 'READY' },
  });
  const kept = { BackupId, NeverExpires: true };
  expect(await call('ModifyBackupAttributes', kept)).toMatchObject({ Backup: kept });
}

test.each(Object.entries(SDKS))(
  "AWS's SDK for %s calls all actions in CBOR, and gets typed errors",
  async (_, sdk) => {
    const { call, sent } = await start(sdk.install());
    await useBackup(call, await useCluster(call));

    const unknown = { BackupId: 'backup-aaaaaaaaaaa' };
    expect(await call('DeleteBackup', unknown)).toEqual({
      type: `${sdk.modelled}CloudHsmResourceNotFoundException`,
      code: 'CloudHsmResourceNotFoundException',
      message: expect.stringContaining(unknown.BackupId) as string,
    });
    expect(await call('DeleteBackup', { BackupId: 'x' })).toEqual({
      type: `${sdk.modelled}CloudHsmInvalidRequestException`,
      code: 'CloudHsmInvalidRequestException',
      message: expect.stringContaining('backupId') as string,
    });

    const requests = sent.join('');
    const paths = new Set([...requests.matchAll(/POST (\S+) HTTP/g)].map(([, path]) => path));
    const actions = Object.keys(CLOUDHSM_ACTIONS);
    expect(paths).toEqual(
      new Set(actions.map((one) => `/service/BaldrApiService/operation/${one}`)),
    );
    expect(requests).not.toMatch(/x-amz-target|x-amz-json/i);
  },
  INSTALL_TIMEOUT_MS,
);
