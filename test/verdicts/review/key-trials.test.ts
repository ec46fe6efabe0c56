// What the review makes of the trial of a key store's KMS keys.
import { describe, expect, test } from 'vitest';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { formatJunit, formatReview } from '../../../src/verdicts/review-report.js';
import { BACKUP, ID, NOW, review } from '../../support/review/saved-outputs.js';
import { changeOutputs, DAY, STORE } from '../../support/review/whole-outputs.js';

const WORKING = { Result: 'working', Reason: null };
const MISSING = { Result: 'missing' };
const untried = (Reason: string) => ({ Result: 'untried', Reason });

function tried(keys: object[], more = {}) {
  const Keys = keys.map((key, at) => ({ KeyArn: `arn:aws:kms:r-1:1:key/key-${at}`, ...key }));
  const trial = { CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys, ...more };
  return { trials: { KeyStoreTrials: [trial] } };
}

const reviewWith = (changes: Record<string, unknown>, plan = {}) =>
  review(changeOutputs(changes), plan);
const findRule = ({ rules }: Review) => rules.find(({ id }) => id === 'key-store-unfit');
const NOT_TRIED = expect.stringContaining('were not tried');

test.each<[string, Record<string, unknown>, string, unknown]>([
  ['no trial', {}, 'passed', NOT_TRIED],
  ['no keys', tried([]), 'passed', undefined],
  ['working keys', tried([WORKING, WORKING]), 'passed', undefined],
  ['missing material', tried([WORKING, MISSING]), 'fault', undefined],
  ['a disabled key', tried([untried('Disabled')]), 'passed', expect.stringContaining('1 disabled')],
  ['a key that is pending deletion', tried([untried('PendingDeletion')]), 'passed', undefined],
  ['a denied key', tried([WORKING, untried('AccessDeniedException')]), 'not checked', undefined],
  ['a disconnection during the trial', tried([untried('Unavailable')]), 'not checked', undefined],
  ['a refused login', tried([untried('login-refused')]), 'fault', undefined],
  [
    'a trial before a move',
    tried([WORKING], { CloudHsmClusterId: 'cluster-b' }),
    'passed',
    NOT_TRIED,
  ],
  ["another store's trial", tried([MISSING], { CustomKeyStoreId: 'cks-2' }), 'passed', NOT_TRIED],
])('the rule about the key store, with %s', async (_, changes, result, caveat) => {
  const usual = await reviewWith(changes);
  expect(findRule(usual)).toMatchObject({ result, caveat });
  expect(usual.passed).toBe(result !== 'fault');
  expect((await reviewWith(changes, { strict: true })).passed).toBe(result === 'passed');
});

test('without a trial the report says so, and its JUnit results are the same', async () => {
  const without = await reviewWith({}, { strict: true });
  const withTrial = await reviewWith(tried([WORKING]), { strict: true });
  expect(formatReview(without)).toContain(`The KMS keys of ${STORE} were not tried`);
  expect(formatJunit(without)).toBe(formatJunit(withTrial));
});

test.each([{ Result: 'hunter2' }, untried('the password hunter2 is wrong')])(
  'an unknown value in a trial fails the review, and is not quoted: %j',
  async (key) => {
    const result = await reviewWith(tried([key]));
    expect(result).toMatchObject({ passed: false, inDoubt: ['key-store-unfit'] });
    expect(JSON.stringify(result)).not.toContain('hunter2');
  },
);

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
