// Which KMS keys the loss of a cluster would cost, and what the review advises after that loss.
import { describe, expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { formatReview } from '../../../src/verdicts/review-report.js';
import { BACKUP, hsms, ID, NOW, review } from '../../support/review/saved-outputs.js';
import {
  changeOutputs,
  createWholeOutputs,
  DAY,
  STORE,
} from '../../support/review/whole-outputs.js';

type Changes = Record<string, unknown>;

const CLUSTER = 'clusters.Clusters.0';
const COPY = 'copies.Backups.0';
const ORIGINAL = 'cluster-original';

const daysAgo = (days: number): number => NOW / 1_000 - days * DAY;
const key = (age: number, more = {}) => ({
  KeyArn: `arn:aws:kms:r-1:1:key/key-of-${age}`,
  Result: 'working',
  CreationDate: daysAgo(age),
  ...more,
});
const UNDESCRIBED = { KeyArn: 'other', Result: 'undescribed', Reason: 'AccessDeniedException' };
const THROTTLED = { KeyArn: 'slow', Result: 'undescribed', Reason: 'ThrottlingException' };
const trial = (Keys: object[], more = {}) => [
  { CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys, ...more },
];
const collected = (Keys: object[], more = {}) => ({
  collected: { CollectedTrials: trial(Keys, more) },
});
const diagnosed = (...Keys: object[]) => ({ trials: { KeyStoreTrials: trial(Keys) } });
const copyOf = (age: number) => ({ [`${COPY}.CreateTimestamp`]: daysAgo(age) });
const backup = (BackupId: string, age: number, more = {}) => ({
  ...BACKUP,
  BackupId,
  CreateTimestamp: daysAgo(age),
  ...more,
});
const remoteCopy = (age: number, more: object) =>
  backup('second', age, {
    SourceCluster: ID,
    BackupArn: 'arn:aws:cloudhsm:r-2:1:backup/second',
    ...more,
  });
/** The cluster was restored 50 days ago, from a backup that was then ten days old. */
const RESTORED = {
  [`${CLUSTER}.SourceBackupId`]: 'source',
  [`${CLUSTER}.CreateTimestamp`]: daysAgo(50),
  'backups.Backups.1': backup('source', 60, { ClusterId: ORIGINAL }),
};

const COPY_BACK = /copy-backup-to-region --backup-id second --destination-region r-1/;

const reviewWith = (changes: Changes, plan = {}) => review(changeOutputs(changes), plan);
const findRule = ({ rules }: Review, wanted: string) => rules.find(({ id }) => id === wanted);

describe('the copy in another region', () => {
  const ofOriginal = (age: number) => ({
    ...RESTORED,
    [COPY]: remoteCopy(age, { ClusterId: ORIGINAL, SourceCluster: ORIGINAL }),
  });

  // the last column is what the finding, the caveat or the reason says
  test.each<[string, Changes, object[], string, RegExp | undefined]>([
    ['has every key', copyOf(20), [key(30)], 'passed', undefined],
    ['is of a store without keys', copyOf(400), [], 'passed', undefined],
    ['lacks the only key', copyOf(2), [key(1)], 'advice', /: key-of-1\.$/],
    ['is as old as the only key', copyOf(2), [key(2)], 'advice', /: key-of-2\.$/],
    ['lacks an old key', copyOf(20), [key(1), key(30), key(8)], 'advice', /: key-of-8, key-of-1\./],
    ['lacks a key of a week', copyOf(20), [key(30), key(7)], 'passed', /: key-of-7\.$/],
    [
      'lacks a disabled key',
      copyOf(20),
      [key(30), key(8, { Result: 'skipped', Reason: 'Disabled' })],
      'advice',
      /key-of-8/,
    ],
    [
      'lacks a key that is pending deletion',
      copyOf(20),
      [key(8, { Result: 'skipped', Reason: 'PendingDeletion' })],
      'passed',
      undefined,
    ],
    [
      'is new, but of an old backup',
      { [`${COPY}.SourceBackup`]: 'old', 'backups.Backups.1': backup('old', 20) },
      [key(10)],
      'advice',
      /key-of-10/,
    ],
    ...[
      { BackupState: 'PENDING_DELETION' },
      { BackupState: 'CREATE_IN_PROGRESS' },
      { ClusterId: 'cluster-other', SourceCluster: 'cluster-other' },
      { BackupArn: 'arn:aws:cloudhsm:r-1:1:backup/second' },
    ].map((fields): [string, Changes, object[], string, RegExp] => [
      `is not outdated by one with ${JSON.stringify(fields)}`,
      { ...copyOf(20), 'copies.Backups.1': remoteCopy(1, fields) },
      [key(10)],
      'advice',
      /key-of-10/,
    ]),
    ['is from before a move', ofOriginal(60), [key(70)], 'passed', undefined],
    ['is of the old cluster after a move', ofOriginal(1), [key(70), key(9)], 'advice', /key-of-9/],
    [
      'may be from before a move has copied a key',
      { ...RESTORED, ...copyOf(49) },
      [key(70), key(55)],
      'passed',
      /copied into this cluster.*: key-of-55\.$/,
    ],
    ['has the described keys', copyOf(20), [key(30), UNDESCRIBED], 'passed', /1 KMS key of the/],
    ['lacks a described key', copyOf(20), [key(10), UNDESCRIBED], 'advice', /key-of-10/],
    [
      'meets a throttled key',
      copyOf(20),
      [key(30), UNDESCRIBED, THROTTLED],
      'not checked',
      /1 KMS key .*ThrottlingException.*Collect the evidence again/,
    ],
    ['lacks a key beside a throttled one', copyOf(20), [key(10), THROTTLED], 'advice', /key-of-10/],
    ['meets no described key', copyOf(20), [UNDESCRIBED], 'not checked', /cannot tell/],
    [
      "meets an older script's keys",
      copyOf(20),
      [key(30, { CreationDate: undefined })],
      'not checked',
      /cannot tell/,
    ],
    ['meets a key from the future', copyOf(0), [key(-30)], 'not checked', /clock/],
  ])('%s', async (_, changes, keys, result, words) => {
    const reviewed = await reviewWith({ ...changes, ...collected(keys) });
    const rule = findRule(reviewed, 'stale-remote-backup');
    const finding = reviewed.findings.find((one) => one.rule === rule.id);
    expect(rule.result).toBe(result);
    expect(finding?.fails).toBe(result === 'advice' ? true : undefined);
    expect(finding?.text ?? rule.reason ?? rule.caveat ?? '').toMatch(words ?? /^$/);
  });

  test("is in the summary after a move, although it is the old cluster's", async () => {
    const { summary } = await reviewWith({ ...ofOriginal(60), ...collected([key(70), key(1)]) });
    expect(summary['remote copy']).toMatch(/^second of .*, 60 days old, from cluster-original$/);
  });

  test.each([
    ['no trial', {}],
    ['a denied list', collected([], { ListError: 'AccessDeniedException' })],
    ['a trial from before a move', collected([key(30)], { CloudHsmClusterId: ORIGINAL })],
    ["another store's trial", collected([key(30)], { CustomKeyStoreId: 'cks-2' })],
  ])('is not checked with %s', async (_, changes) => {
    const reviewed = await reviewWith(changes);
    expect(reviewed.passed).toBe(true);
    expect(findRule(reviewed, 'stale-remote-backup').result).toBe('not checked');
    expect(findRule(reviewed, 'no-recent-backup').caveat).toContain('cannot tell');
    expect((await reviewWith(changes, { strict: true })).passed).toBe(false);
  });

  test.each([
    ['missing', undefined],
    ['incomplete', { CustomKeyStores: [], Truncated: true, NextMarker: 'more' }],
  ])('is not checked if the list of key stores is %s', async (_, stores) => {
    const reviewed = await reviewWith({ stores });
    const rule = findRule(reviewed, 'stale-remote-backup');
    expect(rule.result).toBe('not checked');
    expect(rule.reason).toContain('cannot tell whether a key store uses the cluster');
  });

  test('needs no comparison without a key store and trust anchors', async () => {
    const reviewed = await reviewWith({ 'stores.CustomKeyStores': [] });
    expect(findRule(reviewed, 'stale-remote-backup').result).toBe('not applicable');
  });

  test('is judged as of the day on which the folder was collected', async () => {
    const changes = { ...copyOf(20), ...collected([key(30), key(6)]) };
    expect((await reviewWith(changes, { nowMs: NOW + 90 * DAY * 1_000 })).passed).toBe(true);
    expect((await reviewWith(changes, { atMs: NOW + 1.5 * DAY * 1_000 })).passed).toBe(false);
  });

  test('names only the ten oldest of many keys', async () => {
    const keys = Array.from({ length: 5_000 }, (_, at) => key(at / 100));
    const { findings } = await reviewWith({ ...copyOf(60), ...collected(keys) });
    expect(findings).toHaveLength(1);
    expect(findings[0].text).toMatch(/: key-of-49.99, (?:key-of-[\d.]+, ){9}and 4990 more\.$/);
  });
});

test('the keys that are newer than the latest backup are named under the verdict', async () => {
  const reviewed = await reviewWith({
    'backups.Backups.0.CreateTimestamp': daysAgo(1),
    'copies.Backups': [],
    ...collected([key(30), key(0.5)]),
  });
  expect(formatReview(reviewed).split('\n')[1]).toMatch(/note +no-recent-backup .*: key-of-0.5\.$/);
});

describe('the remedy for a lost key', () => {
  const lost = (age: number, more = {}) => key(age, { Result: 'missing', ...more });
  const original = (fields: object) => ({
    region: { RegionClusters: [{ ClusterId: ORIGINAL, State: 'ACTIVE', HsmCount: 2, ...fields }] },
  });
  const LATER = { 'backups.Backups.2': backup('later', 40, { ClusterId: ORIGINAL }) };

  async function printRemedy(changes: Changes): Promise<string> {
    const { findings } = await reviewWith({ ...RESTORED, ...changes });
    return JSON.stringify([findings[0].steps, findings[0].runbookSteps]);
  }

  test.each<[string, Changes, string | undefined]>([
    ['that no backup has', diagnosed(lost(55)), undefined],
    ['that a later backup has', { ...LATER, ...diagnosed(lost(55)) }, 'later'],
    ['that only this cluster has had', { ...LATER, ...diagnosed(lost(30)) }, 'b'],
    ['that is newer than every backup', { ...LATER, ...diagnosed(lost(-0.5)) }, undefined],
    ['without a date', { ...LATER, ...diagnosed(lost(55, { CreationDate: null })) }, undefined],
    [
      'whose date is in the other trial',
      { ...LATER, ...diagnosed(lost(55, { CreationDate: null })), ...collected([key(55)]) },
      'later',
    ],
  ])('%s suggests only a backup that can have it', async (_, changes, expected) => {
    const remedy = await printRemedy({ region: { RegionClusters: [] }, ...changes });
    expect(/BACKUP=(\w+)/.exec(remedy)?.[1]).toBe(expected);
    expect(/(\w+) \(of [^)]+\) may have it/.exec(remedy)?.[1]).toBe(expected);
    expect(remedy.includes('later')).toBe(expected === 'later');
    expect(remedy).not.toContain('first such backup');
  });

  test.each<[string, Changes]>([
    [
      'the original',
      {
        ...LATER,
        'copies.Backups.1': remoteCopy(35, { ClusterId: ORIGINAL, SourceCluster: ORIGINAL }),
        ...diagnosed(lost(55), lost(38)),
        'backups.Backups.0.CreateTimestamp': daysAgo(1),
      },
    ],
    [
      'this cluster',
      {
        'backups.Backups.0.CreateTimestamp': daysAgo(1),
        [COPY]: remoteCopy(0.2, {}),
        ...diagnosed(lost(0.5)),
      },
    ],
  ])('copies back a backup of %s that can have more of the keys', async (_, changes) => {
    const remedy = await printRemedy({ region: { RegionClusters: [] }, ...changes });
    expect(remedy).toMatch(/(?:material\.|in order:) second /);
    expect(remedy).toMatch(COPY_BACK);
    expect(remedy).not.toContain('cannot have');
  });

  test.each([
    ['missing', undefined],
    ['failed', 'holder-down'],
  ])('lists the candidates from old to new if the key is %s', async (Result, Reason) => {
    const backups = [backup('newest', 1), backup('next', 4), backup('first', 5), backup('old', 9)];
    const changes = { 'backups.Backups': backups, 'copies.Backups': [] };
    const { findings } = await reviewWith({ ...changes, ...diagnosed(key(6, { Result, Reason })) });
    const remedy = JSON.stringify(findings[0].runbookSteps);
    expect(remedy.match(/\w+(?= \(of )/g)).toEqual(['first', 'next', 'newest']);
    expect(remedy).not.toMatch(/BACKUP=\w/);
  });

  test('has what its commands need, and the command that gives the key up', async () => {
    const remedy = await printRemedy({ ...LATER, ...diagnosed(lost(55), lost(30)) });
    expect(remedy).toMatch(/keyspan key-store show cks-\w+/);
    expect(remedy).toMatch(/PASSWORD_OF_ADMIN[^]* recover"/);
    expect(await printRemedy(diagnosed(lost(55)))).toContain(
      'aws kms schedule-key-deletion --key-id key-of-55 --region r-1',
    );
  });

  test('cancels the deletion of a copy in its region, and of an expired backup for good', async () => {
    const pending = { BackupState: 'PENDING_DELETION' };
    const { findings } = await reviewWith({
      'clusters.Clusters.0.BackupRetentionPolicy.Value': '7',
      'backups.Backups': [
        backup('b', 1),
        backup('expired', 8, pending),
        backup('old', 12, pending),
      ],
      'copies.Backups': [remoteCopy(9, pending)],
      ...diagnosed(lost(10)),
    });
    expect(findings[0].steps.flatMap(({ commands }) => commands).slice(0, 3)).toEqual([
      expect.stringContaining('--backup-retention-policy Type=DAYS,Value=379'),
      'aws cloudhsmv2 restore-backup --backup-id second --region r-2',
      'aws cloudhsmv2 restore-backup --backup-id expired --region r-1',
    ]);
  });

  test('says which of several keys the backup cannot have', async () => {
    const changes = { region: { RegionClusters: [] }, ...LATER, ...diagnosed(lost(55), lost(30)) };
    expect(await printRemedy(changes)).toContain('later cannot have key-of-30.');
  });

  test.each([
    [{ ActiveHsmCount: 1 }, true],
    [{ ActiveHsmCount: 0 }, false],
    [{}, false],
  ])('says that an original with %j still runs: %s', async (fields, runs) => {
    const remedy = await printRemedy({ ...original(fields), ...diagnosed(lost(55)) });
    expect(remedy).toContain(ORIGINAL);
    expect(remedy.includes('still runs')).toBe(runs);
  });

  test.each([
    [{ HsmCount: 3, ActiveHsmCount: 1 }, true],
    [{ HsmCount: 3, ActiveHsmCount: 0 }, true],
    [{ HsmCount: 3, ActiveHsmCount: 3 }, false],
    [{ HsmCount: 3, ActiveHsmCount: 0, State: 'DELETED' }, false],
    [{ HsmCount: 3 }, false],
  ])('keeps all HSMs, and points to the degraded ones of %j: %s', async (fields, isNamed) => {
    const remedy = await printRemedy({ ...original(fields), ...diagnosed(lost(55)) });
    expect(remedy).toContain('Delete no HSM, cluster or backup.');
    expect(remedy.includes(`${ORIGINAL} has HSMs that are degraded`)).toBe(isNamed);
  });

  test.each([true, false])('points to another cluster only if it is related: %s', async (is) => {
    const certificates = is ? createWholeOutputs().clusters.Clusters[0]?.Certificates : {};
    const other = original({ ClusterId: 'cluster-other', ActiveHsmCount: 1, ...certificates });
    const remedy = await printRemedy({ ...other, ...diagnosed(lost(55)) });
    expect(remedy.includes('cluster-other has HSMs that are degraded')).toBe(is);
  });

  test('a store on an original whose HSMs are all dead is a fault', async () => {
    const { findings } = await reviewWith({
      ...RESTORED,
      ...original({ ActiveHsmCount: 0 }),
      'stores.CustomKeyStores.0.CloudHsmClusterId': ORIGINAL,
    });
    expect(findings[0].text).toContain(`${ORIGINAL}, which has no active HSM.`);
  });
});

test('the remedy for a lockout names a copy whose original is gone', async () => {
  const { findings } = await reviewWith({
    'users.data.users': [{ username: 'admin', role: 'admin', locked: 'true', mfa: [], quorum: [] }],
    [COPY]: remoteCopy(3, { SourceBackup: 'gone' }),
  });
  const lockout = findings.find(({ remedy }) => remedy.includes('EARLIER_BACKUP'));
  expect(lockout.remedy).toMatch(/second of .*copy-backup-to-region/);
});

test('a stale restore is replaced from the newest backup, even if only its copy is left', async () => {
  const { findings } = await reviewWith({
    ...RESTORED,
    'backups.Backups.2': backup('later', 55, { ClusterId: ORIGINAL }),
    'copies.Backups.1': remoteCopy(52, { ClusterId: ORIGINAL, SourceCluster: ORIGINAL }),
  });
  const { steps } = findings.find(({ rule }) => rule === 'stale-restore');
  expect(JSON.stringify(steps)).toMatch(COPY_BACK);
});

describe('a cluster whose HSMs are all dead', () => {
  const DEAD = {
    [`${CLUSTER}.Hsms`]: hsms('a', 'b').map((hsm) => ({ ...hsm, State: 'DEGRADED' })),
    'backups.Backups.0.CreateTimestamp': daysAgo(1),
    ...Object.fromEntries(['users', 'values', 'anchors', 'enforcement'].map((name) => [name])),
    ...collected([key(30), key(0.5)]),
  };
  const ITS_HSMS = ['hsm-degraded: hsm-0', 'hsm-degraded: hsm-1'];

  test.each<[string, Changes, string[], string[]]>([
    ['a connected store', {}, [], ['restore', 'move']],
    [
      'a failed store',
      { 'stores.CustomKeyStores.0.ConnectionState': 'FAILED' },
      [],
      ['restore', 'move'],
    ],
    ['a baseline for its HSMs', {}, ITS_HSMS, ['restore', 'move']],
    ['the state DEGRADED', { [`${CLUSTER}.State`]: 'DEGRADED' }, [], ['restore', 'move']],
    ['only a remote copy', { 'backups.Backups': [] }, [], ['restore', 'move']],
    ['no store', { 'stores.CustomKeyStores': [] }, [], ['restore']],
  ])('is replaced, with %s', async (_, changes, accepted, stages) => {
    const reviewed = await reviewWith({ ...DEAD, ...changes }, { accepted: new Set(accepted) });
    const printed = formatReview(reviewed).matchAll(/key-store-runbook.sh'? (\w+)/g);
    expect([...printed].map(([, stage]) => stage)).toEqual(stages);
    expect(JSON.stringify(reviewed)).not.toContain(`-hsm --cluster-id ${ID}`);
  });

  test('names the keys that the move will miss', async () => {
    const { findings } = await reviewWith({ ...DEAD, ...copyOf(2) });
    expect(findings[0].remedy).toMatch(/lacks 1 KMS key: key-of-0.5\./);
  });

  const NEWER_COPY = { [COPY]: remoteCopy(0.2, {}) };

  test.each<[string, Changes]>([
    ['an older local backup', {}],
    [
      'an older one that is pending deletion',
      { 'backups.Backups.0.BackupState': 'PENDING_DELETION' },
    ],
    ['no key store', { 'stores.CustomKeyStores': [] }],
    ['its HSMs deleted', { [`${CLUSTER}.Hsms`]: [] }],
  ])('is restored from a newer copy, with %s', async (_, changes) => {
    const { findings } = await reviewWith({ ...DEAD, ...NEWER_COPY, ...changes });
    for (const way of ['steps', 'runbookSteps'] as const) {
      const steps = JSON.stringify(findings.map((finding) => finding[way]));
      expect(steps).toMatch(COPY_BACK);
      expect(steps).not.toContain('give up those keys');
    }
  });

  test('gives up only the keys that the newer copy lacks too', async () => {
    const keys = collected([key(30), key(0.5), key(0.1)]);
    const { findings } = await reviewWith({ ...DEAD, ...NEWER_COPY, ...keys });
    expect(findings[0].remedy).toContain('second lacks 1 KMS key: key-of-0.1.');
  });

  test('is restored from the local backup if the copy is no newer', async () => {
    const { findings } = await reviewWith({ ...DEAD, [COPY]: remoteCopy(1, {}) });
    expect(JSON.stringify(findings[0])).not.toContain('copy-backup-to-region');
  });

  test('differs from one without HSMs, which gets new ones', async () => {
    const empty = { [`${CLUSTER}.Hsms`]: [], ...copyOf(1) };
    const text = formatReview(await reviewWith({ ...DEAD, ...empty }));
    expect(text).toContain(`create-hsm --cluster-id ${ID}`);
    expect(text).not.toContain('key-store-runbook.sh');
  });
});
