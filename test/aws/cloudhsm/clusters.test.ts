import { describe, expect, onTestFinished, test } from 'vitest';
import { neverRewound } from '../../support/simulated-time.js';
import { AuditLog } from '../../../src/audit/audit-log.js';
import { Events } from '../../../src/audit/events.js';
import type { BackupRequests } from '../../../src/cluster/control-plane/backup-requests.js';
import type { ControlPlane } from '../../../src/cluster/control-plane/control-plane.js';
import type { ClusterView } from '../../../src/cluster/records/api-description.js';
import { ResourceTags } from '../../../src/cluster/records/resource-tags.js';
import { systemClock } from '../../../src/core/clock.js';
import { deadlineIn } from '../../../src/core/deadline.js';
import { KeyspanError } from '../../../src/core/errors.js';
import { newRequestId } from '../../../src/core/ids.js';
import type { AwsCaller, AwsOperations } from '../../../src/aws/endpoint/service.js';
import { cloudHsmService } from '../../../src/aws/cloudhsm/cloudhsm.js';
import type { Identities } from '../../../src/auth/policies/identities.js';
import { parsePolicy, type PolicyDocument } from '../../../src/auth/policies/policy-document.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import { MemoryStore } from '../../../src/store/memory.js';
import { clusterRecord } from '../../support/cluster/cluster-record.js';
import { silentLog } from '../../support/silent-log.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const [ACCOUNT, OTHER] = ['111122223333', '444455556666'];
const REGION = 'eu-central-1';

function buildCluster(account: string, region: string): ClusterView {
  const record = clusterRecord({ account, region });
  return { record, members: [] };
}

const buildCaller = (arn: string, region = REGION): AwsCaller => ({
  principal: parsePrincipal(arn),
  region,
  origin: {},
});
const ROOT = buildCaller(`arn:aws:iam::${ACCOUNT}:root`);

/** stubs for the control plane and the backups, which these tests do not use */
const STUBS = {
  control: { deleted: async () => [] } as unknown as ControlPlane,
  backups: { present: () => [] } as unknown as BackupRequests,
  ...neverRewound(() => 0),
};

async function createService(
  clusters: ClusterView[],
  identities?: Identities,
): Promise<AwsOperations> {
  const log = await AuditLog.open(temporaryDirectory());
  onTestFinished(() => log[Symbol.asyncDispose]());
  return cloudHsmService({
    ...STUBS,
    identities,
    clusters: () => clusters,
    tags: new ResourceTags(new MemoryStore()),
    events: new Events(log, systemClock()),
    log: silentLog(),
  });
}

const ask = (
  service: AwsOperations,
  action: string,
  params: object,
  caller = ROOT,
): Promise<object> => {
  const call = { requestId: newRequestId(), deadline: deadlineIn(10_000) };
  return service.perform(action, params, caller, call);
};

interface Page {
  readonly Clusters: { ClusterId: string }[];
  readonly NextToken?: string;
}

const getClusterIds = ({ Clusters }: Page): string[] => Clusters.map(({ ClusterId }) => ClusterId);

describe('DescribeClusters', () => {
  test('returns all clusters page by page, each once', async () => {
    const clusters = Array.from({ length: 60 }, () => buildCluster(ACCOUNT, REGION));
    const service = await createService(clusters);
    const sizes: number[] = [];
    const seen: string[] = [];
    let token: string | undefined;
    do {
      const params = { ...(token !== undefined && { NextToken: token }) };
      const page = (await ask(service, 'DescribeClusters', params)) as Page;
      sizes.push(page.Clusters.length);
      seen.push(...getClusterIds(page));
      token = page.NextToken;
    } while (token !== undefined);
    expect(sizes).toEqual([25, 25, 10]);
    expect(seen).toEqual(clusters.map(({ record }) => record.id).toSorted());
  });

  test('returns no token with a last page that is exactly full', async () => {
    const service = await createService([
      buildCluster(ACCOUNT, REGION),
      buildCluster(ACCOUNT, REGION),
    ]);
    const page = await ask(service, 'DescribeClusters', { MaxResults: 2 });
    expect(page).not.toHaveProperty('NextToken');
  });

  test("shows only clusters of the caller's account and region", async () => {
    const clusters = [ACCOUNT, OTHER].flatMap((account) =>
      [REGION, 'us-east-1'].map((region) => buildCluster(account, region)),
    );
    const service = await createService(clusters);
    for (const { record } of clusters) {
      const caller = buildCaller(`arn:aws:iam::${record.account}:root`, record.region);
      const page = (await ask(service, 'DescribeClusters', {}, caller)) as Page;
      expect(getClusterIds(page)).toEqual([record.id]);
      const tags = { ResourceId: record.id, TagList: [{ Key: 'a', Value: 'b' }] };
      await ask(service, 'TagResource', tags, caller);
      if (caller.region === REGION && record.account === ACCOUNT) continue;
      await expect(ask(service, 'TagResource', tags)).rejects.toMatchObject({
        code: 'CloudHsmResourceNotFoundException',
      });
    }
  });
});

test('refuses callers other than the root if no policies are known', async () => {
  const cluster = buildCluster(ACCOUNT, REGION);
  const service = await createService([cluster]);
  const arn = `arn:aws:iam::${ACCOUNT}:user/alice`;
  const who = `User: ${arn} is not authorized to perform: cloudhsm`;
  await expect(ask(service, 'DescribeClusters', {}, buildCaller(arn))).rejects.toMatchObject({
    code: 'AccessDeniedException',
    message:
      `${who}:DescribeClusters because no identity-based policy allows the ` +
      'cloudhsm:DescribeClusters action',
  });
  const ResourceId = cluster.record.id;
  await expect(ask(service, 'ListTags', { ResourceId }, buildCaller(arn))).rejects.toMatchObject({
    message:
      `${who}:ListTags on resource: ` +
      `arn:aws:cloudhsm:${REGION}:${ACCOUNT}:cluster/${ResourceId} because no identity-based ` +
      'policy allows the cloudhsm:ListTags action',
  });
});

test("applies the caller's policies within the permissions boundary", async () => {
  const cluster = buildCluster(ACCOUNT, REGION);
  const policy = (Action: string): PolicyDocument =>
    parsePolicy(
      JSON.stringify({ Statement: [{ Effect: 'Allow', Action, Resource: '*' }] }),
      'identity',
    );
  const service = await createService([cluster], {
    of: () => ({
      policies: [policy('cloudhsm:*')],
      boundary: policy('cloudhsm:Describe*'),
      tags: new Map(),
    }),
  });
  const alice = buildCaller(`arn:aws:iam::${ACCOUNT}:user/alice`);
  const page = (await ask(service, 'DescribeClusters', {}, alice)) as Page;
  expect(getClusterIds(page)).toEqual([cluster.record.id]);
  const ResourceId = cluster.record.id;
  await expect(ask(service, 'ListTags', { ResourceId }, alice)).rejects.toMatchObject({
    message: expect.stringMatching(
      /because no permissions boundary allows the cloudhsm:ListTags action$/,
    ),
  });
});

test('hides internal errors from callers', async () => {
  const service = cloudHsmService({
    ...STUBS,
    clusters: () => {
      throw new Error('secret of the inside');
    },
    tags: new ResourceTags(new MemoryStore()),
    events: new Events(await AuditLog.open(temporaryDirectory()), systemClock()),
    log: silentLog(),
  });
  await expect(ask(service, 'DescribeClusters', {})).rejects.toMatchObject({
    code: 'CloudHsmInternalFailureException',
    message: 'The request could not be processed.',
  });
});

test('reports a request that cannot be performed right now as invalid, with the reason', async () => {
  const service = cloudHsmService({
    ...STUBS,
    clusters: () => {
      throw new KeyspanError('KeyspanRefused', 'Not now.');
    },
    tags: new ResourceTags(new MemoryStore()),
    events: new Events(await AuditLog.open(temporaryDirectory()), systemClock()),
    log: silentLog(),
  });
  await expect(ask(service, 'DescribeClusters', {})).rejects.toMatchObject({
    code: 'CloudHsmInvalidRequestException',
    message: 'Not now.',
  });
});
