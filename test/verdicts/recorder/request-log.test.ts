import { expect, test } from 'vitest';
import { isFatal } from '../../../src/verdicts/analysis/record-text.js';
import { RequestLog } from '../../../src/verdicts/recorder/request-log.js';
import { RunningTests } from '../../../src/verdicts/recorder/running-tests.js';
import { selectCaller } from '../../../src/verdicts/report/one-caller.js';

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
