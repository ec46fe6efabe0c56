// The advice for a program whose recovery ends at an error that the drill has not injected.
import { expect, test } from 'vitest';
import type { FailureName } from '../../../../src/protocol/keyspan/drill/drill.js';
import { FAILURES } from '../../../../src/verdicts/drill/failures.js';
import { formatCauses } from '../../../../src/verdicts/drill/findings/causes.js';
import { judgeRow } from '../../../support/verdicts/judged-rows.js';

const NO_SESSION = 'CKR_SESSION_HANDLE_INVALID';
const NO_KEY = 'CKR_KEY_HANDLE_INVALID';
type Failed = readonly [call: string, error: string, count?: number];

/** The row of a program that exits after these errors. The first is the injected one. */
function judgeErrors(failure: FailureName, [call, error]: Failed, ...later: Failed[]) {
  const distances = { unavoidable: 0, relapses: 1, firstAt: 0, lastAt: 0, longestGap: 0 };
  const errors = later.map(([name, code, count = 8]) => ({ call: name, error: code, count }));
  const aftermath = {
    failedCalls: 9,
    successes: 0,
    successesInItsTime: 0,
    errors: errors.map((series) => ({ ...series, ...distances })),
    stalled: later.map(([name]) => name),
  };
  const run = { code: 1, fired: { call, error }, aftermath, later: errors };
  return judgeRow(failure, { run, normal: { completed: { [call]: 8 } } });
}

test.each([1, 8])('a key that is gone at %d retries gets no advice on retries', (count) => {
  const afterRetry: Failed = ['C_SignInit', NO_KEY, count];
  const rows = [
    judgeErrors('session-lost', ['C_Sign', NO_SESSION], afterRetry),
    judgeErrors('hsms-away', ['C_Sign', 'CKR_DEVICE_REMOVED'], afterRetry),
  ];
  for (const text of [...formatCauses(rows), ...formatCauses(rows.slice(1))]) {
    expect(text).toMatch(new RegExp(`Fix:.*${NO_KEY}.*Use token keys`));
    expect(text).not.toMatch(/temporary errors|retry|growing pauses/i);
  }
});

test('any other error is named, without the settings for retries', () => {
  const row = judgeErrors(
    'kms-throttles',
    ['kms:Sign', 'ThrottlingException'],
    ['kms:Sign', 'NotFoundException'],
  );
  expect(row.advice).toContain('NotFoundException');
  expect(formatCauses([row]).join()).not.toMatch(/retries|AWS_MAX_ATTEMPTS/);
});

test.each<[string, FailureName, Failed, Failed]>([
  ['is the injected one', 'session-lost', ['C_Sign', NO_SESSION], ['C_SignInit', NO_SESSION]],
  [
    'follows from a call that was never repeated',
    'kms-throttles',
    ['kms:CreateAlias', 'ThrottlingException'],
    ['kms:Sign', 'NotFoundException'],
  ],
])('the advice on retries stays if the lasting error %s', (_, failure, injected, lasting) => {
  expect(judgeErrors(failure, injected, lasting)).toMatchObject({
    advice: FAILURES[failure].advice,
    commonCause: 'temporary error',
  });
});

test('advice that creates session keys again first offers token keys', () => {
  const texts = Object.values(FAILURES).flatMap(({ advice, jceAdvice = '' }) => [
    advice,
    jceAdvice,
  ]);
  const aboutKeys = texts.filter((text) => /session keys?/i.test(text));
  expect(aboutKeys.length).toBeGreaterThan(0);
  for (const text of aboutKeys) expect(text).toMatch(/^(?:(?!create).)*use token keys/i);
});
