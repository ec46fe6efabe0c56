import { expect, onTestFinished, test } from 'vitest';
import { CLOUDHSM_ACCESS } from '../../support/aws/declared-actions.js';
import { listPublishedActions } from '../../support/aws/published-actions.js';
import { neverRewound } from '../../support/simulated-time.js';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { Events } from '../../../src/audit/events.js';
import type { BackupRequests } from '../../../src/cluster/control-plane/backup-requests.js';
import type { ControlPlane } from '../../../src/cluster/control-plane/control-plane.js';
import { ResourceTags } from '../../../src/cluster/records/resource-tags.js';
import { systemClock } from '../../../src/core/clock.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { newRequestId } from '../../../src/core/ids.js';
import { cloudHsmService } from '../../../src/aws/cloudhsm/cloudhsm.js';
import { parsePolicy } from '../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { backupRecord } from '../../support/cluster/backup-content.js';
import { clusterRecord } from '../../support/cluster/cluster-record.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { CLOUDHSM_REQUESTS } from '../../support/aws/declared-actions.js';

const ACCOUNT = '111122223333';
const REGION = 'eu-central-1';
const ALICE = `arn:aws:iam::${ACCOUNT}:user/alice`;
const location = { account: ACCOUNT, region: REGION };
const TagList = [{ Key: 'env', Value: 'prod' }];

/** Sets up a tagged cluster and a tagged backup in an account whose user has one policy. */
async function scene(Statement: object[]) {
  const log = await AuditLog.open(temporaryDirectory());
  onTestFinished(() => log[Symbol.asyncDispose]());
  const cluster = clusterRecord({ ...location, subnets: { [`${REGION}a`]: 'subnet-fd54af9b' } });
  const backup = backupRecord(location);
  const tags = new ResourceTags(new MemoryStore());
  for (const { id } of [cluster, backup]) await tags.add(id, [{ key: 'env', value: 'prod' }]);
  const text = JSON.stringify({ Version: '2012-10-17', Statement });
  const service = cloudHsmService({
    control: { present: () => [], deleted: async () => [] } as unknown as ControlPlane,
    backups: { present: () => [backup], find: () => backup } as unknown as BackupRequests,
    ...neverRewound(() => 0),
    identities: { of: () => ({ policies: [parsePolicy(text, 'identity')], tags: new Map() }) },
    clusters: () => [{ record: cluster, members: [] }],
    tags,
    events: new Events(log, systemClock()),
    log: silentLog(),
  });
  const arn = `arn:aws:cloudhsm:${REGION}:${ACCOUNT}:backup/${backup.id}`;
  /** Every request field that authorization reads, plus the required fields. */
  const fields: Readonly<Record<string, unknown>> = {
    BackupId: backup.id,
    ClusterId: cluster.id,
    ResourceId: cluster.id,
    ResourceArn: arn,
    SourceBackupId: backup.id,
    TagList,
    TagKeyList: ['env'],
    DestinationRegion: 'us-east-1',
    HsmType: 'hsm2m.medium',
    SubnetIds: ['subnet-fd54af9b'],
    AvailabilityZone: `${REGION}a`,
    SignedCert: 'a',
    TrustAnchor: 'a',
    NeverExpires: true,
  };
  const ask = async (action: string, more: object = {}): Promise<string> => {
    const names = Object.keys(CLOUDHSM_REQUESTS[action] ?? {}).filter((name) => name in fields);
    const params = Object.fromEntries(names.map((name) => [name, fields[name]]));
    const call = { requestId: newRequestId(), deadline: deadlineIn(10_000) };
    const caller = { principal: parsePrincipal(ALICE), region: REGION, origin: {} };
    return await service.perform(action, { ...params, ...more }, caller, call).then(
      () => 'done',
      (error: { code: string; message: string }) => `${error.code}: ${error.message}`,
    );
  };
  return { ask, cluster, backup, arn };
}

const allow = (Action: string[] = ['cloudhsm:*'], Resource = '*'): object => ({
  Effect: 'Allow',
  Action,
  Resource,
});
const denyIf = (key: string, value: string, operator = 'StringEquals'): object => ({
  Effect: 'Deny',
  Action: 'cloudhsm:*',
  Resource: '*',
  Condition: { [operator]: { [key]: value } },
});

const REFERENCE = listPublishedActions('cloudhsm').filter(({ name }) => name in CLOUDHSM_ACCESS);

test.each([
  ['aws:ResourceTag', 'aws:ResourceTag/Env'],
  ['aws:RequestTag', 'aws:RequestTag/Env'],
  ['aws:TagKeys', 'aws:TagKeys'],
])('%s is present for the actions that AWS documents, and no others', async (key, whole) => {
  const { ask } = await scene([denyIf(whole, 'false', 'Null')]);
  for (const { keys, name: action } of REFERENCE) {
    const refusal = await ask(action);
    expect(refusal, action).toMatch(/^AccessDeniedException/);
    expect(refusal.includes('explicit deny'), `${action}: ${refusal}`).toBe(keys.includes(key));
  }
});

test('a deny by resource tag overrides every allow', async () => {
  const { ask, backup } = await scene([allow(), denyIf('aws:ResourceTag/env', 'prod')]);
  for (const action of ['DeleteCluster', 'ListTags', 'RestoreBackup', 'CreateCluster'] as const) {
    expect(await ask(action)).toContain('with an explicit deny in an identity-based policy');
  }
  expect(await ask('ListTags', { ResourceId: backup.id })).toContain('explicit deny');
  expect(await ask('DescribeClusters')).toBe('done');
  // tags of other accounts are not evaluated
  expect(await ask('ListTags', { ResourceId: 'cluster-aaaaaaaaaaa' })).toMatch(/NotFound/);
});

test('creating a cluster needs permission for the backup', async () => {
  const { ask, arn, backup } = await scene([
    allow(['cloudhsm:CreateCluster'], `arn:aws:cloudhsm:*:*:backup/*`),
  ]);
  expect(await ask('CreateCluster', { SourceBackupId: arn })).toContain(
    `cloudhsm:TagResource on resource: arn:aws:cloudhsm:${REGION}:${ACCOUNT}:cluster/*`,
  );
  const untagged = { TagList: undefined, SourceBackupId: undefined };
  expect(await ask('CreateCluster', untagged)).toContain('cloudhsm:CreateCluster because');
  expect(await ask('CopyBackupToRegion', { BackupId: backup.id })).toMatch(/AccessDenied/);
});

test('creating with tags needs permission to tag', async () => {
  const Condition = { StringEquals: { 'aws:RequestTag/env': 'prod' } };
  const { ask } = await scene([{ ...allow(['cloudhsm:TagResource']), Condition }]);
  expect(await ask('TagResource')).toBe('done');
  const other = { TagList: [{ Key: 'env', Value: 'test' }] };
  expect(await ask('TagResource', other)).toMatch(/^AccessDeniedException/);
});

test.each([
  [['network-interface/*'], true],
  [['network-interface/*', 'subnet/subnet-other'], true],
  [['network-interface/*', 'subnet/*'], false],
])('CreateHsm with the EC2 resources %j lacks its subnet: %s', async (resources, isRefused) => {
  const inEc2 = resources.map((resource) => allow(['ec2:*'], `arn:aws:ec2:*:*:${resource}`));
  const { ask, cluster } = await scene([allow(), ...inEc2]);
  const subnet = `arn:aws:ec2:${REGION}:${ACCOUNT}:subnet/${cluster.subnets[`${REGION}a`]}`;
  const refusal = `ec2:CreateNetworkInterface on resource: ${subnet} `;
  expect((await ask('CreateHsm')).includes(refusal)).toBe(isRefused);
});
