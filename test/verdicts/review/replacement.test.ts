// What every remedy that replaces a cluster must do, and when a key store follows a restore.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { BACKUP, hsms, ID, NOW, review } from '../../support/review/saved-outputs.js';
import { changeOutputs, DAY, STORE } from '../../support/review/whole-outputs.js';

const CLUSTER = 'clusters.Clusters.0';
const ORIGINAL = 'cluster-bbbbbbbbbbb';

const reviewWith = (changes: Record<string, unknown>, plan = {}) =>
  review(changeOutputs(changes), plan);
const listSubjects = ({ findings }: Review) => findings.map(({ subject }) => subject);
const listSteps = ({ findings }: Review) =>
  findings.filter(({ accepted }) => !accepted).flatMap(({ steps }) => steps);
const joinCommands = (result: Review) =>
  listSteps(result)
    .flatMap(({ commands }) => commands)
    .join('\n');

const backupOfOriginal = (BackupId: string, age: number) => ({
  ...BACKUP,
  BackupId,
  ClusterId: ORIGINAL,
  CreateTimestamp: NOW / 1_000 - age * DAY,
});
const RESTORED = {
  [`${CLUSTER}.SourceBackupId`]: 'source',
  'backups.Backups.1': backupOfOriginal('source', 600),
};

const REASONS = {
  'a lockout': Object.fromEntries([0, 1, 2].map((at) => [`users.data.users.${at}.locked`, 'true'])),
  'a deleted subnet': { 'subnets.Subnets.0.SubnetId': 'subnet-other' },
  'an old restore': { ...RESTORED, 'backups.Backups.2': backupOfOriginal('newer', 550) },
  'only a remote copy': { [`${CLUSTER}.Hsms`]: [], 'backups.Backups': [] },
};

describe.each(Object.entries(REASONS))('a replacement for %s', (_, reason) => {
  test('keeps the settings, moves the store, and deletes no cluster', async () => {
    const TagList = [
      { Key: 'team', Value: 'a b' },
      { Key: 'aws:cloudformation:stack-name', Value: 'hsm' },
    ];
    const result = await reviewWith({ ...reason, [`${CLUSTER}.TagList`]: TagList });
    const commands = joinCommands(result);
    expect(commands.match(/ create-cluster /g)).toHaveLength(1);
    expect(commands).toContain(
      '"${SUBNET_C:?}" --mode NON_FIPS --backup-retention-policy Type=DAYS,Value=379 ' +
        `--tag-list '[{"Key":"team","Value":"a b"}]'`,
    );
    expect(commands).toContain(`${STORE} --region r-1 --cloud-hsm-cluster-id "\${NEW_CLUSTER:?}"`);
    expect(commands).not.toContain('delete-cluster');
  });

  test('guards the move with the script, and ends by looking at the keys', async () => {
    const commands = joinCommands(await reviewWith(reason));
    expect(existsSync(/^cp -r .*runbook'? '?(.*compare-clusters.sh)/m.exec(commands)[1])).toBe(
      true,
    );
    expect(commands).toMatch(/--before-move[^]*MISSING.*update-custom[^]*bash compare-clusters.sh/);
    expect(commands).not.toMatch(/key list|\bfor /);
  });

  test('checks the quota of clusters before it changes anything', async () => {
    const failed = { 'stores.CustomKeyStores.0.ConnectionState': 'FAILED' };
    const findRemedy = async (count?: number) => {
      const RegionClusters = Array.from({ length: count }, (_unused, at) => ({
        ClusterId: `cluster-${at}`,
        State: 'ACTIVE',
        HsmCount: 0,
      }));
      const region = count === undefined ? undefined : { RegionClusters };
      const { findings } = await reviewWith({ ...reason, ...failed, region });
      const remedies = findings.map(({ steps }) => JSON.stringify(steps));
      return remedies.find((remedy) => remedy.includes('create-cluster'));
    };
    const inOrder = /DELETED[^]*create-cluster/;
    expect(await findRemedy()).toMatch(inOrder);
    expect(await findRemedy(4)).toMatch(inOrder);
    expect(await findRemedy(4)).not.toMatch(/disconnect-custom[^]*DELETED/);
    expect(await findRemedy(3)).not.toMatch(inOrder);
  });

  test('asks for all missing evidence at once', async () => {
    const lacking = { ...reason, stores: undefined, tables: undefined, enforcement: undefined };
    const commands = joinCommands(await reviewWith({ ...lacking, anchors: undefined }));
    expect(commands).not.toContain('create-cluster');
    // without the store, a deleted subnet is no finding
    if (reason === REASONS['a deleted subnet']) return;
    expect(commands.match(/describe-custom-key-stores|describe-route-tables/g)).toHaveLength(2);
  });
});

test.each([
  [1, 'allows 7'],
  [3, 'allows 9'],
])('the quota counts the old HSMs, and %i of other clusters', async (HsmCount, expected) => {
  const region = { RegionClusters: [{ ClusterId: 'cluster-c', State: 'ACTIVE', HsmCount }] };
  const steps = listSteps(await reviewWith({ ...REASONS['a lockout'], region }));
  const at = steps.findIndex(({ text }) => text.includes(expected));
  expect(steps.slice(at + 1).flatMap(({ commands }) => commands)[0]).toContain('create-cluster');
});

describe("the original's key store", () => {
  const onOriginal = { ...RESTORED, 'stores.CustomKeyStores.0.CloudHsmClusterId': ORIGINAL };
  const inRegion = (...RegionClusters: object[]) => ({ region: { RegionClusters } });
  const original = (HsmCount: number, State = 'ACTIVE') => ({
    ClusterId: ORIGINAL,
    State,
    HsmCount,
  });
  const NOT_FOUND = {
    'stores.CustomKeyStores.0.ConnectionState': 'FAILED',
    'stores.CustomKeyStores.0.ConnectionErrorCode': 'CLUSTER_NOT_FOUND',
  };
  const described = (Hsms: object[]) => ({
    'clusters.Clusters.1': { ClusterId: ORIGINAL, State: 'ACTIVE', Hsms },
  });

  test.each([
    NOT_FOUND,
    inRegion(),
    inRegion(original(0)),
    inRegion(original(0, 'DELETED')),
    described([]),
  ])('moves, and rules out mutual TLS, with %j', async (evidence) => {
    const result = await reviewWith({ ...onOriginal, ...evidence }, { cluster: ID });
    expect(listSubjects(result)).toEqual(['key-store-unfit: cluster']);
    expect(joinCommands(result)).toContain(`--cloud-hsm-cluster-id ${ID} --key-store-password`);
  });

  test.each([
    [{}, []],
    [inRegion(original(2)), []],
    [described(hsms('a')), []],
    [NOT_FOUND, ['key-store-unfit: cluster']],
  ])('stays, even if the copy is replaced, with %j', async (evidence, subjects) => {
    const changes = { ...onOriginal, ...evidence, ...REASONS['a lockout'] };
    const result = await reviewWith(changes, { cluster: ID, accepted: new Set(subjects) });
    expect(joinCommands(result)).toContain('create-cluster');
    expect(joinCommands(result)).not.toContain('custom-key-store');
  });
});

test('a restored cluster does not pass while its original may be gone', async () => {
  const changes = { ...RESTORED, 'stores.CustomKeyStores.0.CloudHsmClusterId': ORIGINAL };
  const result = await reviewWith(changes);
  expect(result.rules.find(({ id }) => id === 'key-store-unfit')).toMatchObject({
    result: 'not checked',
    reason: expect.stringContaining('--query'),
  });
  expect(result.findings).toMatchObject([
    { rule: 'mtls-off', remedy: expect.stringContaining(STORE) },
  ]);
});

test('a lockout has steps even if EC2 does not know the made-up subnets', async () => {
  const empty = { groups: { SecurityGroups: [] }, subnets: { Subnets: [] } };
  const result = await reviewWith({ ...REASONS['a lockout'], ...empty });
  expect(joinCommands(result)).toContain('--cloud-hsm-cluster-id');
});

test.each([
  ['says yes', 'NEW_CLUSTER=new; bash() { return 0; }', true],
  ['says no', 'NEW_CLUSTER=new; bash() { return 1; }', false],
  ['cannot be run', 'bash() { return 0; }', false],
])('if the script %s, the shell decides whether the store moves', async (_, setUp, moves) => {
  const commands = listSteps(await reviewWith(REASONS['a lockout']))
    .flatMap((step) => step.commands)
    .filter((command) => command.includes('MISSING'));
  const script = `
    MISSING= PASSWORD_OF_KMSUSER=b; ${setUp}
    aws() { echo "called $*"; }
    ${commands.join('\n')}`;
  // like a person, an interactive shell goes on after an error
  const { stdout } = spawnSync('bash', ['--norc', '-i'], {
    input: script,
    encoding: 'utf8',
    env: { ...process.env, HISTFILE: '/dev/null' },
    detached: true,
  });
  expect(stdout.match(/called kms (?:disconnect|update)/g) ?? []).toHaveLength(moves ? 2 : 0);
});

test.each([
  [2, true],
  [1, false],
])('with a quorum value of %i, the reset of kmsuser has approvals: %s', async (user, expected) => {
  const result = await reviewWith({ ...REASONS['an old restore'], 'values.data.user': user });
  expect(/change-password --username kmsuser.*--approval/.test(joinCommands(result))).toBe(
    expected,
  );
});

test('a replacement of hsm1.medium says which clients the new type needs', async () => {
  const result = await reviewWith({
    ...REASONS['a lockout'],
    [`${CLUSTER}.HsmType`]: 'hsm1.medium',
  });
  expect(result.findings[0].remedy).toContain('SDK 5.9');
});

test('a copy uses the backup that a new HSM has just caused', async () => {
  const changes = { [`${CLUSTER}.Hsms`]: hsms('a', 'b'), 'values.data.user': 1 };
  const commands = joinCommands(await reviewWith({ ...changes, 'copies.Backups': [] }));
  expect(commands).toMatch(/set-quorum-value[^]*BEFORE=[^]*\$BEFORE[^]*copy-backup-to-region/);
  expect(commands.match(/(?:create|delete)-hsm/g)).toEqual(['create-hsm']);
});

test('the findings below a replacement have no steps', async () => {
  const { findings } = await reviewWith({ ...REASONS['a lockout'], 'values.data.user': 1 });
  expect(findings.length).toBeGreaterThan(1);
  expect(findings.slice(1).flatMap(({ steps }) => steps)).toEqual([]);
});

test('the step before an HSM is deleted reads more than ten keys', async () => {
  const result = await reviewWith({
    [`${CLUSTER}.Hsms.2.State`]: 'DEGRADED',
    'stores.CustomKeyStores': [],
  });
  expect(result.findings[0].remedy).toMatch(/key list --verbose --max-items \d{5}/);
});

test('without the dates of keys, a copy must not be older than the store, and the summary gives its age', async () => {
  const withAge = (days: number) =>
    reviewWith({ 'copies.Backups.0.CreateTimestamp': NOW / 1_000 - days * DAY });
  const [newer, older] = await Promise.all([withAge(299), withAge(301)]);
  expect([newer.passed, newer.summary['remote copy']]).toEqual([
    true,
    expect.stringMatching(/, 299 days old$/),
  ]);
  expect(listSubjects(older)).toEqual(['stale-remote-backup: key store']);
  expect(older.findings[0].remedy).toContain(`cannot decrypt the ciphertexts of ${STORE}`);
});

test.each([
  ['key-store-unfit: group', {}],
  ['open-group: nobody', { 'stores.CustomKeyStores': [] }],
])('a group that admits nobody is the fault %s', async (subject, changes) => {
  const result = await reviewWith({ ...changes, 'groups.SecurityGroups.0.IpPermissions': [] });
  const faults = result.findings.filter(({ kind }) => kind === 'fault');
  expect(faults.map((fault) => fault.subject)).toEqual([subject]);
  expect(faults[0].steps[0].commands).toEqual([expect.stringContaining('--source-group sg-1')]);
});

test('the clients move to the other trust anchor before theirs is deregistered', async () => {
  const certificate = readFileSync(packageFile('test/vectors/review/short-lived.crt'), 'utf8');
  const anchors = ['0x01', '0x02'].map((id) => ({ 'certificate-reference': id, certificate }));
  const result = await reviewWith({
    'stores.CustomKeyStores': [],
    'enforcement.data.mtls-enforcement-level': 'cluster',
    'anchors.data.trust_anchors': anchors,
  });
  expect(joinCommands(result).match(/configure-cli|(?:de)?register-trust-anchor/g)).toEqual([
    'configure-cli',
    'deregister-trust-anchor',
    'register-trust-anchor',
    'configure-cli',
  ]);
});

test('a store that is not connected moves with a new password', async () => {
  const disconnected = { 'stores.CustomKeyStores.0.ConnectionState': 'DISCONNECTED' };
  const result = await reviewWith({ ...REASONS['a deleted subnet'], ...disconnected });
  expect(joinCommands(result)).toMatch(/change-password[^]*create-cluster[^]*--key-store-password/);
});

test('the finding that adds a trust anchor also has the steps for a new copy', async () => {
  const result = await reviewWith({ 'stores.CustomKeyStores': [], 'values.data.user': 1 });
  expect(listSubjects(result)).toEqual(['mtls-off', 'no-quorum']);
  const [ofAnchor, ofQuorum] = result.findings.map(({ steps }) => JSON.stringify(steps));
  expect(ofAnchor).toMatch(/register-trust.*set-enforcement.*copy-backup-to/);
  expect(ofQuorum).not.toContain('copy-backup-to');
});

test('no cluster is replaced while other repairs wait for a quorum value', async () => {
  const disputed = { 'values.data.user': 'inconsistent' };
  const commands = joinCommands(await reviewWith({ ...REASONS['an old restore'], ...disputed }));
  expect(commands).toContain('set-quorum-value');
  expect(commands).not.toContain('create-cluster');
});

test('a copy of a cluster with a recent backup needs no list of clusters', async () => {
  const { rules } = await reviewWith({
    ...RESTORED,
    'backups.Backups.2': backupOfOriginal('recent', 1),
    'stores.CustomKeyStores.0.CloudHsmClusterId': ORIGINAL,
  });
  expect(rules.find(({ id }) => id === 'key-store-unfit').result).toBe('not applicable');
});
