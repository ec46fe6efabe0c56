// A program whose fallback cannot work, and its twins, which differ in one thing each.
import { expect, test } from 'vitest';
import { judgeRow } from '../../../support/verdicts/judged-rows.js';

const call = 'kms:Decrypt';
const error = 'KMSInvalidStateException';
const NOT_FOUND = 'NotFoundException';

const retried = (errors: string[], hasSucceeded = false) => ({ retries: { errors, hasSucceeded } });
const BROKEN = { code: 1, output: error, fired: { call, error }, ...retried([NOT_FOUND]) };

const judge = (run: object, normal: object = {}) =>
  judgeRow('request-refused', { run: { ...BROKEN, ...run }, normal });

test.each([
  ['shows the first error', {}, {}],
  ['shows only the second error', { output: NOT_FOUND }, {}],
  ['runs in a terse test', { output: '--- FAIL: TestOpen' }, {}],
  ['also tries a wrong key', retried(['IncorrectKeyException', NOT_FOUND]), {}],
  ['expects that error elsewhere', {}, { serviceErrors: [`kms:DescribeKey ${NOT_FOUND}`] }],
])('a refused fallback fails a program that %s', (_, run, normal) => {
  expect(judge(run, normal)).toMatchObject({
    result: 'failed',
    violation: 'refused fallback',
    reason: expect.stringContaining(NOT_FOUND),
    warning: undefined,
  });
});

test.each([
  ['does not try again', retried([]), {}],
  ['succeeds with its next fallback', { code: 0, ...retried([NOT_FOUND], true) }, {}],
  ['normally gets that error too', {}, { serviceErrors: [`${call} ${NOT_FOUND}`] }],
])('a program passes if it %s', (_, run, normal) => {
  expect(judge(run, normal)).toMatchObject({ result: 'passed', warning: undefined });
});

test.each([
  ['IncorrectKeyException', false],
  ['InvalidCiphertextException', false],
  [NOT_FOUND, true],
])('%s only gets a warning, if a later call has succeeded: %s', (code, hasSucceeded) => {
  expect(judge(retried([code], hasSucceeded))).toMatchObject({
    result: 'passed',
    stoppedCleanly: true,
    warning: expect.stringContaining(code),
  });
});

test('a clean-up of something that does not exist only gets a warning', () => {
  expect(judge({ fired: { call: 'kms:DeleteAlias', error } })).toMatchObject({
    result: 'passed',
    warning: expect.stringContaining(NOT_FOUND),
  });
});
