// How a report groups and orders its rows. After a change, use --update and read the diff.
import { expect, test } from 'vitest';
import type { FailureName } from '../../../../src/protocol/keyspan/drill/drill.js';
import { formatCauses } from '../../../../src/verdicts/drill/findings/causes.js';
import { formatJunit, formatReport } from '../../../../src/verdicts/drill/report-text.js';
import { toSavedReport, type DrillRow } from '../../../../src/verdicts/drill/rows.js';
import { judgeRow } from '../../../support/verdicts/judged-rows.js';

const CALLS = ['C_FindObjectsInit', 'C_GenerateKeyPair', 'C_GenerateKey', 'C_Encrypt', 'C_Sign'];
const NO_CALLS = { failedCalls: 1, successes: 0, successesInItsTime: 0, errors: [], stalled: [] };
const REFUSED = 'KMSInvalidStateException';
const BASELINE = 'accept it with --baseline';

/** The row of a program that exits at its first error, unless `changes` says otherwise. */
function stopAt(failure: FailureName, call: string, error: string, changes = {}): DrillRow {
  const output = `starting\nError: ${error}\n${'  some frame\n'.repeat(9)}`;
  const fired = { call, error, program: 'node' };
  const run = { code: 1, output, fired, aftermath: NO_CALLS, ...changes };
  const row = judgeRow(failure, { run, normal: { completed: { [call]: 8 } } });
  const place = `${call} in node job.js`;
  const repeat = `keyspan drill --only ${failure} --place '${place}' -- node job.js`;
  return { ...row, place, repeat, run: row.run && { ...row.run, excerpt: run.output } };
}

const toReport = (rows: DrillRow[]) =>
  ({
    rows,
    normal: { ms: 100 },
    places: { tried: rows.length, total: rows.length, grouped: [] },
    untried: [],
    tallies: new Map(
      Map.groupBy(rows, ({ failure }) => failure)
        .entries()
        .map(([failure, { length }]) => [failure, { passed: 0, total: length }]),
    ),
    gaps: [],
    denials: [],
  }) as never;

const listHeadings = (rows: DrillRow[]): string[] =>
  formatCauses(rows).map((block) => block.slice(0, block.indexOf(':')));

test('a PKCS #11 program without retries gets at most 40 lines', async () => {
  const failures: [FailureName, string, string[]][] = [
    ['hsm-dies', 'CKR_DEVICE_REMOVED', CALLS.slice(1)],
    ['hsm-hangs', 'CKR_DEVICE_ERROR', CALLS.slice(1)],
    ['hsms-away', 'CKR_DEVICE_REMOVED', CALLS],
    ['session-lost', 'CKR_SESSION_HANDLE_INVALID', CALLS],
    ['login-lost', 'CKR_USER_NOT_LOGGED_IN', CALLS],
    ['cloudhsm-throttles', 'CKR_FUNCTION_FAILED', CALLS],
    ['response-lost', 'CKR_DEVICE_ERROR', CALLS.slice(1, 3)],
  ];
  const rows = failures.flatMap(([failure, error, calls]) =>
    calls.map((call) => stopAt(failure, call, error)),
  );
  const text = formatReport(toReport(rows));
  expect(text.split('\n').length).toBeLessThanOrEqual(40);
  await expect(`${text}\n`).toMatchFileSnapshot('../../snapshots/drill-no-retries.txt');
  // a reader of JUnit sees each test case alone
  expect(formatJunit(toReport(rows)).match(/To repeat/g)).toHaveLength(rows.length);
});

test('explanations are shortened to fit on one screen, unless --all is given', () => {
  const report = toReport([
    stopAt('kms-throttles', 'kms:Sign', 'ThrottlingException'),
    stopAt('kms-internal-error', 'kms:Sign', 'KMSInternalException'),
    stopAt('response-lost', 'kms:CreateGrant', 'no response', { hasSecondGrant: true }),
    stopAt('not-yet-visible', 'kms:Sign', 'NotFoundException'),
    stopAt('request-refused', 'kms:Sign', REFUSED, { output: 'no such key' }),
  ]);
  const brief = formatReport(report);
  const full = formatReport(report, { all: true });
  expect(brief.split('\n').length).toBeLessThanOrEqual(40);
  expect([brief, full].map((text) => text.match(/^ {2}(?:Fix|To repeat):/gm)?.length)).toEqual([
    8, 8,
  ]);
  expect([brief, full].map((text) => text.includes('some frame'))).toEqual([false, true]);
});

test('a particular cause comes before a common one', () => {
  const rows = [
    stopAt('kms-throttles', 'kms:Sign', 'ThrottlingException'),
    stopAt('kms-internal-error', 'kms:Sign', 'KMSInternalException'),
    stopAt('response-lost', 'kms:CreateGrant', 'no response', { hasSecondGrant: true }),
    stopAt('not-yet-visible', 'kms:Sign', 'NotFoundException'),
  ];
  expect(listHeadings(rows)).toEqual([
    'Failed [response-lost]',
    'Failed [not-yet-visible]',
    'Failed [kms-throttles, kms-internal-error]',
  ]);
});

test('the same damage after several failures is explained once, and other damage apart', () => {
  const leave = (failure: FailureName, state: string): DrillRow => {
    const history = { name: 'the key', before: { state: 'Enabled' }, given: [], left: { state } };
    return stopAt(failure, 'kms:Sign', 'ThrottlingException', { resources: { arn: history } });
  };
  const blocks = formatCauses([
    leave('kms-throttles', 'Disabled'),
    leave('kms-throttles', 'PendingDeletion'),
    leave('kms-internal-error', 'Disabled'),
  ]);
  expect(blocks).toEqual([
    expect.stringMatching(/Disabled[^]*The same happens when KMS has an internal error, at /),
    expect.stringContaining('PendingDeletion'),
  ]);
});

test.each([
  ['once', 1],
  ['until the end', 6],
])('a session key that fails %s after a failover gets the advice for that', (_, count) => {
  const series = { count, unavoidable: 1, relapses: count - 1, lastAt: 0, longestGap: 0 };
  const errors = [{ call: 'C_Encrypt', error: 'CKR_DEVICE_REMOVED', ...series }];
  const aftermath = { ...NO_CALLS, errors, stalled: ['C_EncryptInit'] };
  const run = { code: 1, fired: { call: 'C_Sign' }, aftermath };
  const row = judgeRow('hsm-dies', { run, normal: { completed: { C_Encrypt: 8 } } });
  expect(row.advice).toContain('Session keys die with their HSM');
});

test.each([
  ['a hidden error', { output: 'no such key' }, true],
  ['missing work', { code: 0 }, true],
  ['missing work with damage', { code: 0, deletedKeys: ['the key'] }, false],
  ['a refused fallback', { retries: { errors: ['NotFoundException'] } }, false],
])('only some advice suggests a baseline: %s', (_, changes, isSuggested) => {
  const report = toReport([stopAt('request-refused', 'kms:Sign', REFUSED, changes)]);
  const formats = [formatReport(report), formatJunit(report), toSavedReport(report).rows[0].advice];
  expect(formats.map((text) => text.includes(BASELINE))).toEqual(formats.map(() => isSuggested));
});
