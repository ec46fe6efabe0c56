// Prints every rule's finding. After a change, run this file with --update and read the diff.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { readStableLines } from '../support/manual/stable-lines.js';
import { packageFile } from '../../src/core/package-file.js';
import { REVIEW_RULES } from '../../src/verdicts/review/review.js';
import { formatReview } from '../../src/verdicts/review-report.js';
import { OpensslAuthorities } from '../support/cryptography/openssl-authorities.js';
import { alarm, withAlarms } from '../support/review/alarms.js';
import {
  admin,
  BACKUP,
  cli,
  hsms,
  ID,
  NOW,
  review,
  SOUND,
  withCluster,
} from '../support/review/saved-outputs.js';

const read = (name: string) => readFileSync(packageFile(`test/vectors/review/${name}`), 'utf8');
const CERTIFICATE = read('short-lived.crt');
const DAY = 86_400;

const backup = (BackupId: string, age: number, more = {}) => ({
  ...BACKUP,
  BackupId,
  CreateTimestamp: NOW / 1_000 - age * DAY,
  ...more,
});
const withBackups = (...more: object[]) => ({ backups: { Backups: [BACKUP, ...more] } });
const withUsers = (...users: object[]) => ({ users: cli({ users }) });
const withUser = (fields: object) =>
  withUsers(...SOUND.users.data.users, {
    username: 'app',
    role: 'crypto-user',
    locked: 'false',
    ...fields,
  });
const withKey = (attributes: object, info = {}) => {
  const key = {
    'key-reference': '0x1',
    'key-info': { 'key-owners': [{ username: 'app' }], ...info },
    attributes: { label: 'orders', class: 'secret-key', modifiable: true, ...attributes },
  };
  return { ...withUser({ quorum: [] }), ...NO_QUORUM, keys: cli({ matched_keys: [key] }) };
};

const NO_QUORUM = { values: cli({ user: 1, quorum: 1 }) };
const SubnetMapping = { 'r-1a': 'subnet-a', 'r-1b': 'subnet-b', 'r-1c': 'subnet-c' };
const UNINITIALIZED = withCluster({
  State: 'UNINITIALIZED',
  SubnetMapping,
  Certificates: { ClusterCsr: read('other-key.csr'), HsmCertificate: CERTIFICATE },
});
const anchors = cli({
  trust_anchors: [{ 'certificate-reference': '0x01', certificate: CERTIFICATE }],
});
const OPEN_RULE = { IpProtocol: '-1', IpRanges: [{ CidrIp: '0.0.0.0/0' }] };
const PUBLIC_TABLE = {
  RouteTableId: 'rtb-1',
  Associations: [{ SubnetId: 'subnet-a', RouteTableAssociationId: 'rtbassoc-1' }],
  Routes: [{ DestinationCidrBlock: '0.0.0.0/0', GatewayId: 'igw-1' }],
};
const STORE = { CustomKeyStoreId: 'cks-1', CloudHsmClusterId: ID, ConnectionState: 'CONNECTED' };

function certifyClient(): string {
  using authorities = new OpensslAuthorities();
  return authorities.certify('cluster', { extensions: ['extendedKeyUsage=clientAuth'] });
}

const EVIDENCE: Record<string, object> = {
  'not-activated': withCluster({ State: 'INITIALIZED' }),
  'no-alarm': withAlarms(alarm({ MetricName: 'HsmState' })),
  'hsm-degraded': withCluster({
    SubnetMapping,
    Hsms: [...hsms('a', 'b'), { HsmId: 'hsm-2', State: 'DEGRADED', AvailabilityZone: 'r-1c' }],
  }),
  'one-zone': withCluster({ SubnetMapping, Hsms: hsms('a', 'a') }),
  'no-spare-hsm': withCluster({ SubnetMapping, Hsms: hsms('a', 'b') }),
  'certificate-expiry': withCluster({ Certificates: { ClusterCertificate: CERTIFICATE } }),
  'certificate-extensions': withCluster({ Certificates: { ClusterCertificate: certifyClient() } }),
  'hsm-identity': UNINITIALIZED,
  'invalid-claim': UNINITIALIZED,
  'long-trust-anchor': UNINITIALIZED,
  'no-recent-backup': { backups: { Backups: [backup('backup-old', 9)] } },
  'no-remote-backup': { remote: { Backups: [] } },
  'stale-remote-backup': {
    anchors,
    ...withBackups(backup('backup-copy', 400, { SourceCluster: ID })),
  },
  'stale-restore': {
    ...withCluster({ SubnetMapping, SourceBackupId: 'backup-old' }),
    ...withBackups(
      backup('backup-old', 9, { ClusterId: 'cluster-b' }),
      backup('backup-new', 8, { ClusterId: 'cluster-b' }),
    ),
  },
  'open-group': {
    ...withCluster({ SecurityGroup: 'sg-1' }),
    groups: { SecurityGroups: [{ GroupId: 'sg-1', IpPermissions: [OPEN_RULE] }] },
  },
  'public-subnet': {
    ...withCluster({ SubnetMapping, VpcId: 'vpc-1' }),
    tables: { RouteTables: [PUBLIC_TABLE] },
  },
  'key-store-unfit': { stores: { CustomKeyStores: [STORE] } },
  'one-admin': { ...NO_QUORUM, ...withUsers(admin('admin')) },
  'no-quorum': NO_QUORUM,
  'quorum-bypass': { values: cli({ user: 2, quorum: 1 }) },
  'too-few-approvers': withUsers(
    admin('admin'),
    admin('carol', { quorum: [] }),
    admin('dave', { quorum: [] }),
  ),
  'no-spare-approver': withUsers(admin('admin'), admin('carol'), admin('dave', { quorum: [] })),
  inconsistent: { ...NO_QUORUM, ...withUser({ 'cluster-coverage': 'inconsistent' }) },
  'user-locked': { ...NO_QUORUM, ...withUser({ locked: 'true' }) },
  'mtls-off': { anchors: cli({ trust_anchors: [] }) },
  'mtls-lockout': { anchors, level: cli({ 'mtls-enforcement-level': 'cluster' }) },
  'key-exportable': withKey({ class: 'private-key', extractable: true }),
  'trusted-key-decrypts': withKey({ trusted: true, wrap: true, decrypt: true }),
  'key-quorum-unreachable': withKey({}, { 'key-quorum-values': { 'use-key-quorum-value': 2 } }),
};

async function printFinding(id: string): Promise<string | undefined> {
  const certificates = {
    'invalid-claim': { signedCert: CERTIFICATE, trustAnchor: CERTIFICATE },
    'long-trust-anchor': { trustAnchor: CERTIFICATE.repeat(6) },
  }[id];
  const result = await review(EVIDENCE[id], { certificates });
  return formatReview(result, { steps: true })
    .split('\n\n')
    .find((block) => block.includes(` [${id}]: `));
}

test('every rule says what is wrong, what was seen, why it matters, and what to do', async () => {
  const findings = [];
  for (const id of Object.keys(REVIEW_RULES)) {
    const finding = await printFinding(id);
    expect(finding, id).toMatch(/\]: [A-Z].+\n {2}Seen: [^]+\n {2}Why: .+\n {2}Fix: /);
    findings.push(`${finding}\n`);
  }
  // the script's path depends on the checkout
  const portable = findings.join('\n').replaceAll(/ cp .*compare-clusters.sh'?/g, ' cp SCRIPT');
  await expect(portable).toMatchFileSnapshot('./snapshots/review-findings.txt');
});

test('a failing report gives every reason for its exit code, and --all lists the rest', async () => {
  const files = { ...EVIDENCE['hsm-degraded'], backups: '{' };
  const result = await review(files, { strict: true });
  expect(formatReview(result)).not.toContain('[user-locked]');
  const text = formatReview(result, { all: true });
  await expect(`${text}\n`).toMatchFileSnapshot('./snapshots/review-failing.txt');
});

test.each([{}, { strict: true }, { production: false }])(
  'a report gives its verdict once, with %j',
  async (plan) => {
    const text = formatReview(await review(NO_QUORUM, plan));
    expect(text.match(/\d faults and|The review has/g)).toHaveLength(2);
    expect(text.split('\n')[0]).toMatch(/^The review has .* 0 faults and/);
    expect(text.match(/--strict/g) ?? []).toHaveLength('strict' in plan ? 1 : 0);
  },
);

test('a finding without steps has only its heading, and what was seen', async () => {
  const result = await review(NO_QUORUM);
  const findings = result.findings.map((finding) => ({ ...finding, steps: [] }));
  expect(formatReview({ ...result, findings })).toMatch(/\[no-quorum\]: .+\n {2}Seen: .+\n\n/);
});

test('the closing counts add up to the number of rules that were not fully checked', async () => {
  const result = await review(NO_QUORUM);
  const rules = result.rules.map((rule) =>
    rule.id === 'no-quorum' ? { ...rule, reason: 'an input is incomplete' } : rule,
  );
  const text = formatReview({ ...result, rules });
  const [, unchecked] = /(\d+) not checked, /.exec(text) ?? [];
  expect(text).toContain(`\n${Number(unchecked) + 1} rules could not be checked, or only in part.`);
  expect(text).toContain(`${unchecked} not checked, 1 checked only in part, `);
  expect(formatReview(result)).not.toContain('checked only in part');
});

describe('a report begins with', () => {
  const printHead = async (files: object, plan = {}): Promise<string[]> => {
    const [head] = formatReview(await review(files, plan), { all: true }).split('\n\n');
    for (const { pattern } of readStableLines()) expect(head).not.toMatch(pattern);
    return head.split('\n');
  };

  test.each([
    [{}, {}, 'The review has passed. It found 0 faults and 0 pieces of advice.'],
    [NO_QUORUM, {}, 'The review has failed. It found 0 faults and 1 piece of advice.'],
    [
      NO_QUORUM,
      { accepted: new Set(['no-quorum']) },
      'The review has passed. It found 0 faults and 0 pieces of advice, and 1 that the baseline ' +
        'accepts.',
    ],
    [
      {},
      { strict: true },
      'The review has failed because its evidence is incomplete. It found 0 faults and 0 pieces ' +
        'of advice.',
    ],
  ])('its verdict, for %j and %j', async (files, plan, verdict) => {
    expect((await printHead(files, plan))[0]).toBe(verdict);
  });

  test('a line for each finding, but not for each of many keys', async () => {
    const matched_keys = Array.from({ length: 13 }, (_, at) => ({
      'key-reference': `0x${at}`,
      attributes: { label: `a\nFAULT [b]: ${at}`, class: 'private-key', extractable: true },
    }));
    const lines = await printHead({ ...EVIDENCE['open-group'], keys: cli({ matched_keys }) });
    expect(lines[1]).toMatch(/^ {2}fault +open-group +sg-1 opens/);
    expect(lines.filter((text) => text.includes('The key'))).toHaveLength(10);
    expect(lines[12]).toMatch(/^ {2}advice +key-exportable +This rule has 3 more findings\.$/);
  });
});
