import * as sdk from '@aws-sdk/client-cloudhsm-v2';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import type { Fields } from '../../../src/protocol/aws/shapes.js';
import { BACKUP_STATES, CLUSTER_STATES, HSM_STATES } from '../../../src/protocol/aws/cloudhsm.js';
import { parseCloudHsmRequest } from '../../../src/aws/cloudhsm/cloudhsm.js';
import { CLOUDHSM_REQUESTS, CLOUDHSM_RESPONSES } from '../../support/aws/declared-actions.js';

const ACTIONS = Object.keys(CLOUDHSM_REQUESTS);

/**
 * Reads the fields of an SDK interface from its type declarations, because the SDK has no model at
 * run time.
 */
function sdkMembers(name: string): string[] {
  const main = createRequire(import.meta.url).resolve('@aws-sdk/client-cloudhsm-v2');
  const path = join(dirname(main), '../dist-types/models/models_0.d.ts');
  const text = readFileSync(path, 'utf8');
  const body = new RegExp(`export interface ${name} \\{([\\s\\S]*?)\\n\\}`).exec(text)?.[1];
  expect(body, name).toBeDefined();
  return [...(body ?? '').matchAll(/^ {4}(\w+)\??:/gm)].map(([, member = '']) => member);
}

describe('the tables agree with the SDK', () => {
  test('the actions', () => {
    const commands = Object.keys(sdk).filter((one) => /^[A-Z]\w+Command$/.test(one));
    const names = commands.map((one) => one.slice(0, -'Command'.length));
    expect(names.toSorted()).toEqual(ACTIONS.toSorted());
  });

  test.each(ACTIONS)('%s', (action) => {
    const sides: [string, Fields][] = [
      [`${action}Request`, CLOUDHSM_REQUESTS[action] ?? {}],
      [`${action}Response`, CLOUDHSM_RESPONSES[action] ?? {}],
    ];
    for (const [name, members] of sides) {
      expect(Object.keys(members).toSorted(), name).toEqual(sdkMembers(name).toSorted());
    }
  });

  test('the states', () => {
    expect(CLUSTER_STATES.toSorted()).toEqual(Object.values(sdk.ClusterState).toSorted());
    expect(HSM_STATES.toSorted()).toEqual(Object.values(sdk.HsmState).toSorted());
    expect(BACKUP_STATES.toSorted()).toEqual(Object.values(sdk.BackupState).toSorted());
  });
});

/** The code and message of the error that a request is refused with. */
function refusal(action: string, params: unknown): string {
  try {
    parseCloudHsmRequest(action, params);
  } catch (error) {
    const { code, message } = error as { code: string; message: string };
    return `${code}: ${message}`;
  }
  return 'none';
}

const CLUSTER = 'cluster-igklspoyj5v';
const CREATE = { HsmType: 'hsm2m.medium', SubnetIds: ['subnet-49a1bc00'] };

describe('a valid request', () => {
  test.each<[string, object]>([
    ['CreateCluster', { ...CREATE, Mode: 'NON_FIPS', NetworkType: 'DUALSTACK' }],
    ['CreateCluster', { ...CREATE, SourceBackupId: 'backup-ro5c4er4aac' }],
    [
      'CreateCluster',
      {
        ...CREATE,
        SourceBackupId: 'arn:aws:cloudhsm:us-west-2:123456789012:backup/backup-ro5c4er4aac',
      },
    ],
    [
      'CreateHsm',
      { ClusterId: CLUSTER, AvailabilityZone: 'us-gov-west-1a', IpAddress: '10.0.1.2' },
    ],
    ['InitializeCluster', { ClusterId: CLUSTER, SignedCert: '-----BEGIN', TrustAnchor: 'a,b.c\n' }],
    ['TagResource', { ResourceId: CLUSTER, TagList: [{ Key: 'Größe: 1/2', Value: '' }] }],
    ['GetResourcePolicy', {}],
  ])('%s %j', (action, params) => {
    expect(refusal(action, params)).toBe('none');
  });

  test('has filters by name', () => {
    const { params } = parseCloudHsmRequest('DescribeClusters', {
      Filters: { clusterIds: [CLUSTER], states: ['ACTIVE', 'INITIALIZED'] },
    });
    expect(params).toEqual({
      Filters: new Map([
        ['clusterIds', [CLUSTER]],
        ['states', ['ACTIVE', 'INITIALIZED']],
      ]),
    });
  });
});

const one = (problem: string): string =>
  `CloudHsmInvalidRequestException: 1 validation error detected: ${problem}`;
const broken = (value: string, path: string, constraint: string): string =>
  one(`Value '${value}' at '${path}' failed to satisfy constraint: Member must ${constraint}`);
const pattern = (text: string): string => `satisfy regular expression pattern: ${text}`;

describe('each pattern, violated once', () => {
  test.each<[string, object, string]>([
    [
      'DeleteCluster',
      { ClusterId: 'cluster-1' },
      broken('cluster-1', 'clusterId', pattern('cluster-[2-7a-zA-Z]{11,16}')),
    ],
    [
      'DeleteHsm',
      { ClusterId: CLUSTER, HsmId: 'hsm-ted36yp5b2x0' },
      broken('hsm-ted36yp5b2x0', 'hsmId', pattern('hsm-[2-7a-zA-Z]{11,16}')),
    ],
    [
      'DeleteHsm',
      { ClusterId: CLUSTER, EniId: 'eni-5d7' },
      broken('eni-5d7', 'eniId', pattern('eni-[0-9a-fA-F]{8,17}')),
    ],
    [
      'DeleteHsm',
      { ClusterId: CLUSTER, EniIp: '::1' },
      broken('::1', 'eniIp', pattern('\\d{1,3}\\.\\d{1,3}\\.\\d{1,3}\\.\\d{1,3}')),
    ],
    [
      'DeleteBackup',
      { BackupId: 'backup-' },
      broken('backup-', 'backupId', pattern('backup-[2-7a-zA-Z]{11,16}')),
    ],
    [
      'ListTags',
      { ResourceId: 'hsm-ted36yp5b2x' },
      broken('hsm-ted36yp5b2x', 'resourceId', pattern('(?:cluster|backup)-[2-7a-zA-Z]{11,16}')),
    ],
    [
      'CreateCluster',
      { ...CREATE, HsmType: 'hsm-large' },
      broken('hsm-large', 'hsmType', pattern('((p|)hsm[0-9][a-z.]*\\.[a-zA-Z]+)')),
    ],
    [
      'CreateCluster',
      { ...CREATE, Mode: 'fips' },
      broken('fips', 'mode', 'satisfy enum value set: [FIPS, NON_FIPS]'),
    ],
    [
      'CreateCluster',
      { ...CREATE, NetworkType: 'IPV6' },
      broken('IPV6', 'networkType', 'satisfy enum value set: [IPV4, DUALSTACK]'),
    ],
    [
      'CreateCluster',
      { ...CREATE, SubnetIds: [] },
      broken('[]', 'subnetIds', 'have length greater than or equal to 1'),
    ],
    [
      'CreateCluster',
      { ...CREATE, SubnetIds: ['subnet-x'] },
      broken(
        '[subnet-x]',
        'subnetIds',
        `satisfy constraint: [Member must ${pattern('subnet-[0-9a-fA-F]{8,17}')}]`,
      ),
    ],
    [
      'CreateCluster',
      { ...CREATE, BackupRetentionPolicy: { Type: 'DAYS', Value: '1234' } },
      broken('1234', 'backupRetentionPolicy.value', 'have length less than or equal to 3'),
    ],
    [
      'CopyBackupToRegion',
      { BackupId: 'backup-ro5c4er4aac', DestinationRegion: 'mars' },
      broken(
        'mars',
        'destinationRegion',
        pattern('[a-z]{2}(-(gov))?-(east|west|north|south|central){1,2}-\\d'),
      ),
    ],
    [
      'CreateHsm',
      { ClusterId: CLUSTER, AvailabilityZone: 'us-west-2' },
      broken(
        'us-west-2',
        'availabilityZone',
        pattern('[a-z]{2}(-(gov))?-(east|west|north|south|central){1,2}-\\d[a-z]'),
      ),
    ],
    [
      'InitializeCluster',
      { ClusterId: CLUSTER, SignedCert: 'a_b', TrustAnchor: '' },
      broken('a_b', 'signedCert', pattern('[a-zA-Z0-9+-/=\\s]*')),
    ],
    [
      'TagResource',
      { ResourceId: CLUSTER, TagList: [{ Key: 'a', Value: '<b>' }] },
      broken('<b>', 'tagList.1.member.value', pattern('^([\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]*)$')),
    ],
    [
      'DescribeClusters',
      { MaxResults: 26 },
      broken('26', 'maxResults', 'have value less than or equal to 25'),
    ],
    [
      'DescribeBackups',
      { MaxResults: 0 },
      broken('0', 'maxResults', 'have value greater than or equal to 1'),
    ],
    [
      'DescribeClusters',
      { NextToken: 'x'.repeat(257) },
      broken('x'.repeat(257), 'nextToken', 'have length less than or equal to 256'),
    ],
    [
      'DescribeClusters',
      { Filters: { 'a b': ['x', 'y'], c: [] } },
      one(
        "Value '{a b=[x, y], c=[]}' at 'filters' failed to satisfy constraint: " +
          'Map keys must satisfy constraint: ' +
          '[Member must satisfy regular expression pattern: [a-zA-Z0-9_-]+]',
      ),
    ],
    [
      'GetResourcePolicy',
      { ResourceArn: 'arn:aws:cloudhsm:us-west-2:1:backup/backup-ro5c4er4aac' },
      expect.stringContaining("at 'resourceArn' failed to satisfy constraint") as string,
    ],
    [
      'CreateHsm',
      { ClusterId: CLUSTER },
      one("Value null at 'availabilityZone' failed to satisfy constraint: Member must not be null"),
    ],
  ])('%s %j', (action, params, expected) => {
    expect(refusal(action, params)).toEqual(expected);
  });

  test('too many filters', () => {
    const names = Array.from({ length: 31 }, (_, at) => [`f${at}`, ['x']]);
    expect(refusal('DescribeClusters', { Filters: Object.fromEntries(names) as object })).toMatch(
      /at 'filters' failed to satisfy constraint: Member must have length less than or equal to 3/,
    );
  });
});

describe('malformed requests', () => {
  test.each<[string, unknown]>([
    ['DescribeClusters', []],
    ['DescribeClusters', { Filters: [] }],
    ['DescribeClusters', { Filters: { clusterIds: 'x' } }],
    ['DescribeClusters', { Filters: { clusterIds: [7] } }],
    ['DeleteCluster', { ClusterId: 7 }],
    ['ModifyBackupAttributes', { BackupId: 'backup-ro5c4er4aac', NeverExpires: 'yes' }],
  ])('%s %j', (action, params) => {
    expect(refusal(action, params)).toMatch(/^SerializationException: ./);
  });

  test('an unknown action', () => {
    for (const action of ['', 'describeClusters', '__proto__', 'ListKeys']) {
      expect(refusal(action, {})).toMatch(/^UnknownOperationException/);
    }
  });
});
