import { describe, expect, test } from 'vitest';
import type { HsmRecord } from '../../../src/cluster/records/cluster.js';
import { describeCluster, type MemberView } from '../../../src/cluster/records/api-description.js';
import type { ClusterId, HsmId, MaskingKeyId } from '../../../src/core/ids.js';
import { parseStructure, getPlan } from '../../../src/aws/codecs/parser.js';
import { clusterRecord, hsmRecord } from '../../support/cluster/cluster-record.js';
import { CLOUDHSM_RESPONSES } from '../../support/aws/declared-actions.js';

const RECORD = clusterRecord({
  id: 'cluster-igklspoyj5v' as ClusterId,
  createdMs: 1_502_423_370_069,
  subnets: { 'us-west-2a': 'subnet-fd54af9b', 'us-west-2b': 'subnet-49a1bc00' },
  maskingKeyId: '0'.repeat(32) as MaskingKeyId,
  founder: 'hsm-ted36yp5b2x' as HsmId,
  certificate: '-----BEGIN CERTIFICATE-----\nAA==\n-----END CERTIFICATE-----\n',
});

const HSM = hsmRecord({ id: 'hsm-ted36yp5b2x' as HsmId, eniId: 'eni-5d7ade72' });

/** a time at which no state change is in progress */
const NOW = Date.UTC(2026, 0);

const member = (
  changes: Partial<MemberView> = {},
  record: Partial<HsmRecord> = {},
): MemberView => ({
  state: 'ACTIVE',
  isLeaving: false,
  isNew: false,
  ...changes,
  record: { ...HSM, ...record },
});

describe('a cluster', () => {
  test("is described in the API's format", () => {
    const members = [member()];
    const cluster = describeCluster(
      { record: RECORD, members },
      [{ key: 'team', value: 'x' }],
      NOW,
    );
    expect(cluster).toEqual({
      BackupPolicy: 'DEFAULT',
      BackupRetentionPolicy: { Type: 'DAYS', Value: '90' },
      Certificates: { ClusterCertificate: RECORD.certificate },
      ClusterId: 'cluster-igklspoyj5v',
      CreateTimestamp: 1_502_423_370.069,
      Hsms: [
        {
          AvailabilityZone: 'us-west-2a',
          ClusterId: 'cluster-igklspoyj5v',
          SubnetId: 'subnet-fd54af9b',
          EniId: 'eni-5d7ade72',
          EniIp: '127.0.0.12',
          HsmId: 'hsm-ted36yp5b2x',
          HsmType: 'hsm2m.medium',
          State: 'ACTIVE',
          StateMessage: 'HSM created.',
        },
      ],
      HsmType: 'hsm2m.medium',
      Mode: 'FIPS',
      NetworkType: 'IPV4',
      SecurityGroup: expect.stringMatching(/^sg-[0-9a-f]{17}$/) as string,
      State: 'ACTIVE',
      SubnetMapping: { 'us-west-2a': 'subnet-fd54af9b', 'us-west-2b': 'subnet-49a1bc00' },
      TagList: [{ Key: 'team', Value: 'x' }],
      VpcId: 'vpc-50ae0636',
    });
    const plan = getPlan(CLOUDHSM_RESPONSES['DescribeClusters'] ?? {});
    expect(() => parseStructure(plan, { Clusters: [cluster] }, 'json')).not.toThrow();
  });

  test('has a permanent security group of its own', () => {
    const getSecurityGroup = (id: string): string | undefined =>
      describeCluster({ record: { ...RECORD, id: id as ClusterId }, members: [] }, [], NOW)
        .SecurityGroup;
    expect(getSecurityGroup('cluster-aaaaaaaaaaa')).toBe(getSecurityGroup('cluster-aaaaaaaaaaa'));
    expect(getSecurityGroup('cluster-aaaaaaaaaaa')).not.toBe(
      getSecurityGroup('cluster-bbbbbbbbbbb'),
    );
  });

  test('omits absent fields', () => {
    const record = { ...RECORD, certificate: null, createdMs: null };
    const cluster = describeCluster({ record, members: [] }, [], NOW);
    expect(cluster).toMatchObject({ Certificates: {}, Hsms: [], TagList: [] });
    expect(cluster).not.toHaveProperty('CreateTimestamp');
  });
});

describe('an HSM is', () => {
  const getState = (one: MemberView): string | undefined =>
    describeCluster({ record: RECORD, members: [one] }, [], NOW).Hsms?.[0]?.State;

  test.each<[MemberView, string]>([
    [member(), 'ACTIVE'],
    [member({ isLeaving: true }), 'DELETE_IN_PROGRESS'],
    [member({ state: 'STARTING' }, { joined: false }), 'CREATE_IN_PROGRESS'],
    [member({ state: 'JOINING' }, { joined: false }), 'CREATE_IN_PROGRESS'],
    [member({ state: 'CATCHING_UP' }), 'DEGRADED'],
    [member({ state: 'CATCHING_UP', isNew: true }), 'CREATE_IN_PROGRESS'],
    [member({ state: 'KILLED' }), 'DEGRADED'],
  ])('%#: %s', (one, state) => expect(getState(one)).toBe(state));

  test('degraded, with the reason', () => {
    const { Hsms } = describeCluster(
      { record: RECORD, members: [member({ state: 'HUNG' })] },
      [],
      NOW,
    );
    expect(Hsms?.[0]?.StateMessage).toBe('The HSM is HUNG.');
  });

  test.each<[Partial<MemberView>, RegExp]>([
    [{}, /^Keyspan withdrew/],
    [{ state: 'KILLED' }, /^The HSM is KILLED\. Keyspan withdrew/],
    [{ hasFailedCreation: true }, /.\. Keyspan withdrew/],
    [{ state: 'CATCHING_UP', isNew: true }, /^Keyspan withdrew/],
  ])('whose deletion was withdrawn says so, and that AWS may not: %j', (changes, start) => {
    const members = [member(changes, { removalRefusal: 'Too few copies.' })];
    const message = describeCluster({ record: RECORD, members }, [], NOW).Hsms?.[0]?.StateMessage;
    expect(message).toMatch(start);
    expect(message).toMatch(/AWS may delete .* At the time .* no longer .*: Too few copies\.$/);
  });
});
