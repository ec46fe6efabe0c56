// What verdicts make of the requests that could not be authenticated.
import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { formatFailures } from '../../../src/verdicts/analysis/evidence.js';
import { findObstacle, isClean, judgeRecord } from '../../../src/verdicts/check/verdict.js';
import { RequestLog } from '../../../src/verdicts/recorder/request-log.js';
import { mergeRecords } from '../../../src/verdicts/runner/merge-records.js';

const SIGN = { service: 'kms', action: 'Sign' };
const WRONG = { ...SIGN, accessKeyId: 'test', requestId: '1', userAgent: 'Boto3/1.40 md/Botocore' };
const CALLER = { principal: { arn: 'a' }, origin: { userAgent: 'Boto3/1.41 ua/2.1' } };
const SERVED = { ...SIGN, door: 'aws', caller: CALLER };

/** The program has also made a PKCS #11 call. A refusal's `test` names its test. */
function record(refusals: object[], { isServed = true } = {}) {
  const log = new RequestLog({ findSender: ({ test: name }) => name } as never, undefined);
  if (isServed) log.noteRequest(SERVED as never);
  for (const one of refusals) log.noteRefusal({ ...WRONG, ...one }, 'InvalidSignatureException');
  const calls = { findings: [], notes: [], omitted: 0, calls: 1, programs: { app: 1 } };
  return { calls, requests: log.report, gaps: [], denials: [], running: [], callersOfFindings: {} };
}

const judge = (run: object, demands = {}) =>
  judgeRecord(run as never, { baseline: undefined, ...demands });
const accepting = (run: object) => ({ baseline: { entries: judge(run).fresh, hadCalls: true } });

test.each([
  [{}, 'signed with refused credentials (access key test)', /keyspan env/],
  [
    { test: 'a > b' },
    'signed with refused credentials (access key test), in the test a > b',
    /keyspan env/,
  ],
  [
    { accessKeyId: 's'.repeat(40) },
    'signed with refused credentials (access key ssss…)',
    /keyspan env/,
  ],
  [{ accessKeyId: undefined }, 'without a signature', /keyspan env/],
  [{ fault: 'signature-date' }, 'signed at the wrong time (access key test)', /real time/],
  [
    { fault: 'signature-region', region: 'local' },
    'signed for the region "local" (access key test)',
    /real region/,
  ],
  [{ fault: 'signature-form' }, 'signed incorrectly (access key test)', /SDKs/],
  [{ fault: 'known-secret' }, 'signed with the default secret (access key test)', /cert issue/],
])('%j is the finding "%s", which a baseline accepts', (refusal, words, advice) => {
  const run = record([refusal, refusal]);
  const verdict = judge(run);
  expect(verdict.fresh).toMatchObject([
    { subject: `kms:Sign ${words}`, count: 2, advice: expect.stringMatching(advice) },
  ]);
  expect(findObstacle(verdict)).toBeUndefined();
  expect(formatFailures(run.requests).slice(1)).toEqual([expect.stringMatching(advice)]);
  expect(isClean(judge(run, accepting(run)))).toBe(true);
  expect(isClean(judge(run, { expectErrors: true }))).toBe(true);
});

const NEGATIVE = { test: 'negative', accessKeyId: `AKIA${'A'.repeat(16)}` };

test.each([
  [{ accessKeyId: `AKIA${'B'.repeat(16)}` }, true],
  [{ accessKeyId: `AKIAKEYSPAN${'1'.repeat(12)}AROA${'B'.repeat(17)}` }, true],
  [{ accessKeyId: 'AKIAIOSFODNN7EXAMPLE' }, false],
  [{ accessKeyId: 'other' }, false],
  [{ action: 'Decrypt' }, false],
  [{ test: 'other' }, false],
  [{ test: undefined }, false],
  [{ fault: 'signature-date' }, false],
])("a negative test's baseline accepts %j: %s", (change, passes) => {
  const [known, other] = [record([NEGATIVE]), record([{ ...NEGATIVE, ...change }])];
  expect(isClean(judge(other, accepting(known)))).toBe(passes);
  const { requests } = mergeRecords(
    [known, other].map((one) => ({ ...one, calls: undefined })) as never,
  );
  expect(isClean(judge({ ...known, requests }, accepting(known)))).toBe(passes);
});

const many = Array.from({ length: LIMITS.record_failures_max + 1 }, (_, at) => ({ action: at }));

test.each([
  ['no request was served', record([{}], { isServed: false })],
  ['only another client was served', record([{ userAgent: 'aws-sdk-js/3' }])],
  ['a client without a name was never served', record([{ userAgent: undefined }])],
  ['the list is full', record(many)],
])('no baseline helps if %s', (_, run) => {
  const verdict = judge(run, accepting(run));
  expect(verdict.fresh).toEqual([]);
  expect(findObstacle(verdict)?.message).toContain('could not be authenticated');
});

test("a kit's test may use a client for nothing but a wrong secret", () => {
  const run = record([{ userAgent: 'curl/8', test: 'negative' }]);
  expect(isClean(judge(run, accepting(run)))).toBe(true);
});

test('a client that only another shard has served counts as served', () => {
  const shards = [record([{}], { isServed: false }), record([])];
  const { requests } = mergeRecords(shards.map((one) => ({ ...one, calls: undefined })) as never);
  const run = { ...shards[0], requests };
  expect(isClean(judge(run, accepting(run)))).toBe(true);
});
