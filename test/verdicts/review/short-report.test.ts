// What the text prints without --steps.
import { describe, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { sh } from '../../../src/core/text/shell-words.js';
import type { Review } from '../../../src/protocol/cloudhsm/review.js';
import { formatJunit, formatReview } from '../../../src/verdicts/review-report.js';
import { REVIEW_RULES } from '../../../src/verdicts/review/review.js';
import { admin, BACKUP, cli, hsms, ID, NOW, review } from '../../support/review/saved-outputs.js';
import { changeOutputs, cryptoUser, DAY, STORE } from '../../support/review/whole-outputs.js';

type Changes = Record<string, unknown>;

const CLUSTER = 'clusters.Clusters.0';
const SCRIPT = sh`bash ${packageFile('docs/key-store-runbook.sh')}`;

const reviewWith = (changes: Changes, plan = {}) =>
  review(changeOutputs(changes), { production: false, ...plan });
const listStages = (result: Review): string[] =>
  formatReview(result)
    .split('\n')
    .filter((text) => text.includes(SCRIPT))
    .map((text) =>
      text.trim().replace(`AWS_REGION=r-1 CLUSTER=${ID} `, '').replace(`${SCRIPT} `, ''),
    );
const backupOfOriginal = (BackupId: string, age: number) => ({
  ...BACKUP,
  BackupId,
  ClusterId: 'cluster-original',
  CreateTimestamp: NOW / 1_000 - age * DAY,
});

const LOCKOUT = Object.fromEntries(
  [0, 1, 2].map((at) => [`users.data.users.${at}.locked`, 'true']),
);
const DELETED_SUBNET = { 'subnets.Subnets.0.SubnetId': 'subnet-other' };
const OLD_RESTORE = {
  [`${CLUSTER}.SourceBackupId`]: 'source',
  'backups.Backups.1': backupOfOriginal('source', 600),
  'backups.Backups.2': backupOfOriginal('newer', 550),
};
const Keys = [
  {
    KeyArn: 'arn:aws:kms:r-1:1:key/lost',
    Result: 'missing',
    CreationDate: NOW / 1_000 - 580 * DAY,
  },
];
const LOST_MATERIAL = {
  trials: { KeyStoreTrials: [{ CustomKeyStoreId: STORE, CloudHsmClusterId: ID, Keys }] },
};
const ENFORCED = { enforcement: cli({ 'mtls-enforcement-level': 'cluster' }) };

const ADVICE: Record<string, Changes> = {
  'no quorum': { values: cli({ user: 1, quorum: 1, cluster: 1 }) },
  'one zone': { [`${CLUSTER}.Hsms`]: hsms('a') },
  'no remote copy': { 'copies.Backups': [] },
  'an old restore': OLD_RESTORE,
};
const FAULTS: Record<string, Changes> = {
  'a locked user': { 'users.data.users.3.locked': 'true' },
  'a locked kmsuser': { 'users.data.users.4.locked': 'true' },
  'mutual TLS': ENFORCED,
  'a lockout': LOCKOUT,
  'a deleted subnet': DELETED_SUBNET,
  'lost material': LOST_MATERIAL,
};

test('the fix of every rule fits on one line', () => {
  for (const { fix } of Object.values(REVIEW_RULES)) expect(fix).toMatch(/^[A-Z].{10,100}\.$/);
});

describe.each(Object.entries(ADVICE))('the advice about %s', (_, advice) => {
  test('has a heading and one line, and its steps on request', async () => {
    const result = await reviewWith(advice);
    const [text, whole] = [formatReview(result), formatReview(result, { steps: true })];
    expect(result.findings).not.toEqual([]);
    for (const { rule, title, fix, steps, ...finding } of result.findings) {
      expect(text).toContain(finding.text);
      expect(text).toContain(`Advice [${rule}]: ${title}\n  Fix:  ${fix}\n\n`);
      for (const command of steps.flatMap((step) => step.commands)) {
        expect(text).not.toContain(command);
        expect(whole).toContain(command);
      }
    }
    expect(text).toContain('--steps');
    expect(text).not.toContain('keyspan env');
  });

  test.each(Object.entries(FAULTS))('is not needed by the steps for %s', async (_name, fault) => {
    const result = await reviewWith({ ...advice, ...fault });
    const skipped = result.findings.filter(({ fails }) => !fails).map(({ subject }) => subject);
    const without = await reviewWith({ ...advice, ...fault }, { accepted: new Set(skipped) });
    const listSteps = (reviewed: Review) => {
      const blocks = formatReview(reviewed).split('\n\n');
      // this variable is set for the sake of a later copy, and nothing else depends on it
      return blocks
        .filter((block) => block.startsWith('FAULT'))
        .join()
        .replaceAll(/ +BEFORE=.*\n/g, '');
    };
    expect(listSteps(result)).toContain('Fix:  1. ');
    expect(listSteps(result)).toBe(listSteps(without));
  });
});

const MOVE = `STORE=${STORE} move`;

test.each<[string, Changes, string[]]>([
  ['a lockout', LOCKOUT, ['BACKUP="${EARLIER_BACKUP:?}" restore', MOVE, 'gate']],
  ['a deleted subnet', DELETED_SUBNET, ['SUBNETS="${SUBNETS:?}" restore', MOVE, 'gate']],
  ['an old restore', OLD_RESTORE, ['BACKUP=newer restore', MOVE, 'gate']],
  [
    'an old restore without a store',
    { ...OLD_RESTORE, 'stores.CustomKeyStores': [], ...ENFORCED },
    ['BACKUP=newer restore', 'gate'],
  ],
  [
    'only a remote copy',
    { [`${CLUSTER}.Hsms`]: [], 'backups.Backups': [] },
    ['BACKUP="${BACKUP:?}" restore', MOVE],
  ],
  ['deleted material', LOST_MATERIAL, [`BACKUP=b STORE=${STORE} recover`]],
  [
    'material that a restore lacks',
    { ...LOST_MATERIAL, ...OLD_RESTORE, region: { RegionClusters: [] } },
    [`BACKUP=newer STORE=${STORE} recover`],
  ],
])("%s is left to the runbook's stages, but only in the short text", async (_, changes, stages) => {
  const result = await reviewWith(changes, { production: true });
  expect(listStages(result)).toEqual(stages);
  const text = formatReview(result, { home: '/home' });
  expect(text).not.toMatch(/create-cluster|bash compare-clusters|NEW_CLUSTER|retire/);
  expect(text.split('Fix:')[0]).toMatch(/keyspan env[^]*configure-cli --cluster-id/);
  const steps = JSON.stringify(result.findings.map((finding) => finding.steps));
  for (const whole of [steps, formatJunit(result), formatReview(result, { steps: true })]) {
    expect(whole).toContain('compare-clusters.sh');
    expect(whole).not.toContain('key-store-runbook.sh');
  }
});

test('what the backup must have is still done before the stage that takes it', async () => {
  const text = formatReview(await reviewWith({ ...DELETED_SUBNET, ...ENFORCED }));
  expect(text).toMatch(/set-enforcement --level none[^]*delete no key or user[^]* restore$/m);
});

test('--steps prints the steps for any number of keys', async () => {
  const matched_keys = Array.from({ length: 13 }, (_, at) => ({
    'key-reference': `0x${at}`,
    'key-info': { 'key-owners': [{ username: 'app' }] },
    attributes: { label: `key-${at}`, class: 'private-key', extractable: true },
  }));
  const text = formatReview(await reviewWith({ keys: cli({ matched_keys }) }), { steps: true });
  expect(text.match(/key set-attribute/g)).toHaveLength(13);
});

test('advice keeps its lines Seen and Why only in a pipe, and has no steps in either', async () => {
  const result = await reviewWith(ADVICE['one zone']);
  expect(formatReview(result)).toMatch(/^Advice \[.+\n {2}Fix: +\D.+\n\n/m);
  expect(formatReview(result, { isPiped: true })).toMatch(
    /^Advice \[.+\n {2}Seen: .+\n {2}Why: .+\n {2}Fix: +\D.+\n\n/m,
  );
});

describe('a review with a fault', () => {
  const ONE_DEAD_HSM = {
    [`${CLUSTER}.State`]: 'DEGRADED',
    [`${CLUSTER}.Hsms.2.State`]: 'DEGRADED',
    'users.data.users': [admin('admin'), cryptoUser('app'), cryptoUser('kmsuser')],
    ...ADVICE['no quorum'],
    ...ADVICE['no remote copy'],
    groups: undefined,
    keys: undefined,
    trials: {
      KeyStoreTrials: [
        {
          CustomKeyStoreId: STORE,
          CloudHsmClusterId: ID,
          Keys: [{ ...Keys[0], Result: 'working', CreationDate: NOW / 1_000 + 1 }],
        },
      ],
    },
  };

  test.each([
    [{ home: '/home', isPiped: true }, {}],
    [{ isPiped: false }, { production: true }],
    [
      { home: '/home', isPiped: true },
      { production: true, strict: true },
    ],
  ])('takes at most 350 words for one dead HSM, with %j and %j', async (options, plan) => {
    const text = formatReview(await reviewWith(ONE_DEAD_HSM, plan), options);
    expect(text).toMatch(/^FAULT \[hsm-degraded\][^]*create-hsm[^]*key list[^]*delete-hsm/m);
    expect(text.split(/\s+/).length, text).toBeLessThanOrEqual(350);
  });

  test('has one line for each piece of advice, even if a baseline accepts it', async () => {
    const result = await reviewWith(ONE_DEAD_HSM, { accepted: new Set(['one-admin']) });
    const advice = result.findings.filter(({ kind }) => kind === 'advice');
    const lines = advice.map(
      ({ rule, text, accepted }) => `Advice [${rule}]: ${text}${accepted ? ' (accepted)' : ''}`,
    );
    expect(lines).toHaveLength(4);
    expect(formatReview(result, { isPiped: true }).split('\n\n')).toContain(lines.join('\n'));
    const whole = formatReview(result, { all: true });
    for (const { fix } of advice.filter(({ accepted }) => !accepted)) expect(whole).toContain(fix);
  });

  test('leaves the rules that were not checked to --all', async () => {
    const strict = await reviewWith(ONE_DEAD_HSM, { strict: true });
    expect(formatReview(strict)).toMatch(/5 rules could not be checked[^]*--all[^]*--strict/);
    expect(formatReview(strict)).not.toContain('open-group');
    expect(formatReview(strict, { all: true })).toContain('open-group: ');
  });
});
