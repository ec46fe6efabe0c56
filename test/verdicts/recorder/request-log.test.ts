import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { explainEntry } from '../../../src/terminal/denials.js';
import { formatFailures } from '../../../src/verdicts/analysis/evidence.js';
import { isFatal } from '../../../src/verdicts/analysis/record-text.js';
import { RequestLog } from '../../../src/verdicts/recorder/request-log.js';
import { RunningTests } from '../../../src/verdicts/recorder/running-tests.js';
import { selectCaller } from '../../../src/verdicts/report/one-caller.js';
import { mergeRecords } from '../../../src/verdicts/runner/merge-records.js';

const toSession = (role, name) => `arn:aws:sts::123456789012:assumed-role/${role}/${name}`;

/** Each caller causes the same finding, and is then denied something. */
function record(callers) {
  const log = new RequestLog(new RunningTests(), undefined);
  for (const arn of callers) {
    const request = { door: 'aws', service: 'kms', caller: { principal: { arn } } };
    const breaches = [{ rule: 'grant-principal', subject: 'a missing grantee' }];
    log.noteRequest({ ...request, action: 'CreateGrant', breaches });
    log.noteRequest({ ...request, action: 'Sign', code: 'AccessDeniedException', message: '' });
  }
  const { report: requests, callersOfFindings, denials } = log;
  return { requests, callersOfFindings, denials, gaps: log.gaps.filter(({ count }) => count > 0) };
}

const repeat = (length, make) => Array.from({ length }, (_, at) => make(at));

test('many sessions of one role lose nothing about another', () => {
  const whole = record([...repeat(500, (at) => toSession('job', at)), toSession('app', 'one')]);
  expect(selectCaller(whole, 'role/app')).toMatchObject({
    requests: { requests: 2, findings: [{ subject: 'a missing grantee' }] },
    denials: [{ caller: toSession('app', '*'), count: 1 }],
    gaps: [],
  });
  expect(selectCaller(whole, 'role/job').requests.requests).toBe(1_000);
});

test('too many roles leave gaps, and no denial is blamed on another caller', () => {
  const whole = record(repeat(250, (at) => toSession(`role-${at}`, 'one')));
  expect(whole.denials.filter(({ count }) => count > 1)).toEqual([]);
  expect(whole.gaps).toEqual([{ kind: 'unlisted-denials', subject: '', count: 50 }]);
  expect(whole.gaps.some(isFatal)).toBe(false);
  expect(selectCaller(whole, 'role/role-150').gaps.some(isFatal)).toBe(true);
});

function recordDenials(...denied: (readonly [resource: string, reason: string])[]) {
  const log = new RequestLog(new RunningTests(), undefined);
  const caller = { principal: { arn: toSession('app', 'one') } };
  const request = { door: 'aws', service: 'kms', action: 'Sign', caller };
  for (const [resource, message] of denied)
    log.noteRequest({ ...request, code: 'AccessDeniedException', resource, message });
  return {
    requests: log.report,
    callersOfFindings: {},
    denials: log.denials,
    gaps: log.gaps,
    running: [],
  };
}

test('denials of different keys or reasons stay apart, also in merged records', () => {
  const one = recordDenials(['a', 'no Allow'], ['b', 'a Deny'], ['b', 'a Deny']);
  const other = recordDenials(['b', 'no Allow'], ['b', 'a Deny']);
  expect(one.denials.map(({ count }) => count)).toEqual([1, 2]);
  expect(mergeRecords([one, other]).denials).toMatchObject([
    { resource: 'a', reason: 'no Allow', count: 1 },
    { resource: 'b', reason: 'a Deny', count: 3 },
    { resource: 'b', reason: 'no Allow', count: 1 },
  ]);
});

test('one action on many resources does not fill the list of denials', () => {
  const max = LIMITS.record_denials_per_action_max;
  const { denials, gaps } = recordDenials(...repeat(max + 3, (at) => [`key-${at}`, 'a Deny']));
  expect(denials).toHaveLength(max);
  expect(gaps).toEqual([{ kind: 'unlisted-denials', subject: '', count: 3 }]);
});

const UNSIGNED = 'MissingAuthenticationTokenException';
const REMEDY = /keyspan env.*--auth any/s;

function refuse(error, accessKeyId?: string) {
  const log = new RequestLog(new RunningTests(), undefined);
  log.noteRefusal({ requestId: '1', service: 'kms', action: 'Sign', accessKeyId }, error);
  return log;
}

test.each([
  [UNSIGNED, undefined],
  ['MissingAuthenticationToken', undefined],
  ['AuthFailure', undefined],
  ['UnrecognizedClientException', 'dummy'],
  // a key such as "<your key>" cannot be read from the signature
  ['UnrecognizedClientException', undefined],
  ['InvalidClientTokenId', 'dummy'],
  ['InvalidAccessKeyId', 'dummy'],
])('%s with the access key %s is counted, and has a remedy', (error, accessKeyId) => {
  const { report, size } = refuse(error, accessKeyId);
  expect(report).toMatchObject({
    requests: 0,
    failures: [{ action: 'kms:Sign', error, caller: 'unknown', count: 1 }],
  });
  expect(size).toBe(1);
  expect(formatFailures(report).join('\n')).toMatch(REMEDY);
  expect(explainEntry({ errorCode: error }).join('\n')).toMatch(REMEDY);
});

test('a made-up secret has the remedy in a verdict', () => {
  const { report } = refuse('InvalidSignatureException', 'test');
  expect(formatFailures(report).join('\n')).toMatch(REMEDY);
});

test.each(['ExpiredTokenException', 'ThrottlingException', 'AuthenticationFailedException'])(
  'the remedy is not offered for %s',
  (error) => {
    expect(formatFailures(refuse(error, 'test').report)).toHaveLength(1);
    expect(explainEntry({ errorCode: error }).join('\n')).not.toMatch(REMEDY);
  },
);

test('the remedy is not offered to a known caller, whose error was injected', () => {
  const caller = toSession('app', '*');
  const failures = [{ action: 'kms:Sign', error: 'UnrecognizedClientException', caller, count: 1 }];
  expect(formatFailures({ failures })).toHaveLength(1);
});

test.each(['AccessDenied', 'InvalidURI', 'UnknownOperationException'])(
  "a browser's or health check's %s is not counted",
  (error) => {
    expect(refuse(error).report.failures).toEqual([]);
  },
);

test('unsigned requests are bounded, and crowd out no failure that decides a verdict', () => {
  const log = new RequestLog(new RunningTests(), undefined);
  for (let at = 0; at < 3 * LIMITS.record_failures_max; at++)
    log.noteRefusal({ requestId: '1', service: 'kms', action: `Action${at}` }, UNSIGNED);
  expect(log.report.failures).toHaveLength(LIMITS.record_failures_max + 1);
  expect(log.hasProgramRequests).toBe(false);

  const caller = { principal: { arn: toSession('app', 'one') } };
  log.noteRequest({ door: 'aws', service: 'kms', action: 'Unknown', code: 'Unknown', caller });
  expect(log.report.failures).toContainEqual(expect.objectContaining({ action: 'kms:Unknown' }));
  expect(log.hasProgramRequests).toBe(true);
});
