// What the review makes of the trial of a key store's KMS keys.
import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { isUnchecked } from '../../../src/protocol/review-terms.js';
import { formatReview } from '../../../src/verdicts/review-report.js';
import { admin, BACKUP, cli, ID, NOW, review } from '../../support/review/saved-outputs.js';
import { changeOutputs, cryptoUser, DAY, STORE } from '../../support/review/whole-outputs.js';

const WORKING = { Result: 'working', Reason: null };
const MISSING = { Result: 'missing' };
const untried = (Reason: string) => ({ Result: 'untried', Reason });

function tried(keys: object[], more = {}) {
  const Keys = keys.map((key, at) => ({
    KeyArn: `arn:aws:kms:r-1:1:key/key-${at}`,
    CreationDate: NOW / 1_000 - 500 * DAY,
    ...key,
  }));
  const trial = { CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys, ...more };
  return { trials: { KeyStoreTrials: [trial] } };
}

const reviewWith = (changes: Record<string, unknown>, plan = {}) =>
  review(changeOutputs(changes), plan);
const findRule = ({ rules }: Review) => rules.find(({ id }) => id === 'key-store-unfit');
const NOT_TRIED = expect.stringContaining('were not tried, and their number is unknown');
const ONE_UNTRIED = expect.stringContaining('1 KMS key was not tried');

const DENIED = 'AccessDeniedException';
const FAILED = { Result: 'failed', Reason: 'KMSInvalidStateException' };
const skipped = (Reason: string) => ({ Result: 'skipped', Reason });
const undescribed = (Reason: string) => ({ Result: 'undescribed', Reason });
const collected = (keys: object[], more = {}) => ({
  collected: { CollectedTrials: tried(keys, more).trials.KeyStoreTrials },
});

test.each<[string, Record<string, unknown>, string, unknown]>([
  ['no trial', {}, 'passed', NOT_TRIED],
  ['no keys', tried([]), 'passed', undefined],
  ['working keys', tried([WORKING, WORKING]), 'passed', undefined],
  ['missing material', tried([WORKING, MISSING]), 'fault', undefined],
  ['a disabled key', tried([untried('Disabled')]), 'passed', expect.stringContaining('1 disabled')],
  ['a key that is pending deletion', tried([untried('PendingDeletion')]), 'passed', undefined],
  ['a denied key', tried([WORKING, untried('AccessDeniedException')]), 'not checked', ONE_UNTRIED],
  ['a disconnection during the trial', tried([untried('Unavailable')]), 'not checked', ONE_UNTRIED],
  ['a key whose HSMs are down', tried([{ ...FAILED, Reason: 'holder-down' }]), 'fault', undefined],
  ['such a key as 0.17.0 has saved it', tried([untried('holder-down')]), 'fault', undefined],
  ['a refused login', tried([untried('login-refused')]), 'fault', ONE_UNTRIED],
  [
    'a trial before a move',
    tried([WORKING], { CloudHsmClusterId: 'cluster-b' }),
    'passed',
    NOT_TRIED,
  ],
  ["another store's trial", tried([MISSING], { CustomKeyStoreId: 'cks-2' }), 'passed', NOT_TRIED],
  ['collected keys that work', collected([WORKING, WORKING]), 'passed', undefined],
  ['a collected key that fails', collected([WORKING, FAILED]), 'fault', undefined],
  ['a throttled key', collected([untried('ThrottlingException')]), 'not checked', ONE_UNTRIED],
  [
    'keys that the script has skipped',
    collected([DENIED, 'Disabled', DENIED, 'PendingDeletion'].map(skipped)),
    'passed',
    '3 KMS keys were not tried: 2 with access denied, 1 disabled.',
  ],
  [
    'keys that may not be described',
    collected([skipped('TRY_KEYS'), undescribed(DENIED), undescribed(DENIED)]),
    'passed',
    expect.stringMatching(/^1 KMS key was not tried.* 2 KMS keys of the account .* may be in/),
  ],
  [
    'a throttled description',
    collected([undescribed('ThrottlingException')]),
    'not checked',
    expect.any(String),
  ],
  ['a denied list', collected([], { ListError: DENIED }), 'passed', NOT_TRIED],
  ['a failed list', collected([], { ListError: 'UnknownError' }), 'not checked', NOT_TRIED],
  [
    'keys that worked only in a trial of unknown age',
    { ...tried([WORKING, WORKING]), ...collected([skipped('TRY_KEYS'), skipped('Disabled')]) },
    'passed',
    expect.stringMatching(/^2 KMS keys were not tried.* key-trials.json/),
  ],
  [
    'a denied list, and a trial of unknown age',
    { ...tried([WORKING]), ...collected([], { ListError: DENIED }) },
    'passed',
    NOT_TRIED,
  ],
  [
    'a key that neither script may use',
    { ...tried([untried(DENIED)]), ...collected([skipped(DENIED)]) },
    'passed',
    ONE_UNTRIED,
  ],
  [
    'a key that only the collecting script may use',
    { ...tried([untried(DENIED)]), ...collected([WORKING]) },
    'passed',
    undefined,
  ],
  [
    'missing material of a key that the collecting script has skipped',
    { ...tried([MISSING]), ...collected([skipped('Disabled')]) },
    'fault',
    undefined,
  ],
  [
    'a key that fails in one of two trials',
    { ...tried([WORKING]), ...collected([FAILED]) },
    'fault',
    undefined,
  ],
])('the rule about the key store, with %s', async (_, changes, result, caveat) => {
  const usual = await reviewWith(changes);
  expect(findRule(usual)).toMatchObject({ result, caveat });
  expect(usual.passed).toBe(result !== 'fault');
  // a rule that has a reason fails --strict
  expect(usual.passed && !isUnchecked(findRule(usual))).toBe(result === 'passed');
});

test.each<[string, Record<string, unknown>, boolean]>([
  ['collected keys that work', collected([WORKING]), true],
  ['keys that the daemon has found working', tried([WORKING]), true],
  ['an empty list of keys', { ...tried([WORKING]), keys: cli({ matched_keys: [] }) }, true],
  ['no trial', {}, false],
  ['a denied list', collected([], { ListError: DENIED }), false],
  ['a key that was not tried', collected([WORKING, skipped('TRY_KEYS')]), false],
  ['a disabled key', collected([WORKING, skipped('Disabled')]), false],
  ['another crypto-user', { ...tried([WORKING]), 'users.data.users.3': cryptoUser('app') }, false],
  ['no store', { 'stores.CustomKeyStores': [] }, false],
])('--strict needs no list of keys if kmsuser is alone, with %s', async (_, changes, passes) => {
  const alone = { 'users.data.users.3': admin('erin'), keys: undefined };
  const result = await reviewWith({ ...alone, ...changes }, { strict: true });
  expect(result.passed).toBe(passes);
  expect(result.rules.find(({ id }) => id === 'key-exportable').result).toBe(
    passes ? 'not applicable' : 'not checked',
  );
});

test('without a trial the report says so', async () => {
  expect(formatReview(await reviewWith({}))).toContain(`The KMS keys of ${STORE} were not tried`);
});

test.each([{ Result: 'hunter2' }, untried('the password hunter2 is wrong')])(
  'an unknown value in a trial fails the review, and is not quoted: %j',
  async (key) => {
    const result = await reviewWith(tried([key]));
    expect(result).toMatchObject({
      passed: false,
      inDoubt: ['stale-remote-backup', 'key-store-unfit'],
    });
    expect(JSON.stringify(result)).not.toContain('hunter2');
  },
);

test('the number of untried keys comes before all findings', async () => {
  const result = await reviewWith(collected([FAILED, FAILED, skipped(DENIED), skipped(DENIED)]));
  expect(result.findings).toHaveLength(2);
  expect(formatReview(result).split('\n')[1]).toContain('2 KMS keys were not tried');
});

test("the trial of 0.11.0's compare-clusters.sh is read", async () => {
  const trials = readFileSync(packageFile('test/vectors/key-trials-0.11.0.json'), 'utf8');
  const [{ CustomKeyStoreId, CloudHsmClusterId, Keys }] = JSON.parse(trials).KeyStoreTrials;
  const outputs = JSON.stringify(changeOutputs({}))
    .replaceAll(STORE, CustomKeyStoreId)
    .replaceAll(ID, CloudHsmClusterId);
  const result = await review({ ...JSON.parse(outputs), trials });
  const [, id] = Keys.find(({ Result }) => Result === 'missing').KeyArn.split('/');
  expect(result.problems).toEqual([]);
  expect(result.findings).toMatchObject([{ subject: `key-store-unfit: the material of ${id}` }]);
  expect(findRule(result).caveat).toBe('1 KMS key was not tried: 1 disabled.');
});

test('two different trials are refused', async () => {
  const both = { ...tried([WORKING]), older: tried([MISSING]).trials };
  await expect(reviewWith(both)).rejects.toThrow('different outputs');
});

test('a baseline that accepts one dead key does not hide the next', async () => {
  const { findings } = await reviewWith(tried([MISSING, WORKING]));
  const accepted = new Set(findings.map(({ subject }) => subject));
  expect(accepted).toEqual(new Set(['key-store-unfit: the material of key-0']));
  expect((await reviewWith(tried([MISSING, WORKING]), { accepted })).passed).toBe(true);
  expect((await reviewWith(tried([MISSING, MISSING]), { accepted })).passed).toBe(false);
});

describe('the remedy for missing material', () => {
  const ORIGINAL = 'cluster-original';
  const backup = (BackupId: string, age: number, BackupState = 'READY') => ({
    ...BACKUP,
    BackupId,
    BackupState,
    ClusterId: ORIGINAL,
    CreateTimestamp: NOW / 1_000 - age * DAY,
  });
  const running = { ClusterId: ORIGINAL, State: 'ACTIVE', HsmCount: 2 };
  const LAST = `Begin with last, the last backup of ${ORIGINAL}.`;

  test.each([
    ['a running original', [running], backup('last', 1), `Begin with ${ORIGINAL}.`, []],
    ["a deleted original's last backup", [], backup('last', 400), LAST, []],
    [
      'a backup that is pending deletion',
      [],
      backup('last', 400, 'PENDING_DELETION'),
      LAST,
      ['aws cloudhsmv2 restore-backup --backup-id last --region r-1'],
    ],
    ['nothing that cannot have it', [], backup('older', 700), 'in its backups. Restore', []],
  ])('names %s', async (_, RegionClusters, other, text, commands) => {
    const { findings } = await reviewWith({
      ...tried([MISSING]),
      'clusters.Clusters.0.SourceBackupId': 'source',
      'backups.Backups.1': backup('source', 600),
      'backups.Backups.2': other,
      region: { RegionClusters },
    });
    expect(findings).toMatchObject([{ remedy: expect.stringContaining(text) }]);
    expect(findings[0].steps.flatMap((step) => step.commands)).toEqual(commands);
  });
});
