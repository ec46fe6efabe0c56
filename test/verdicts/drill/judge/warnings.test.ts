// A run that lacks only a tag gets a warning, and its twin, which lacks more, fails.
import { expect, test } from 'vitest';
import { judgeRow } from '../../../support/verdicts/judged-rows.js';

const REFUSED = 'KMSInvalidStateException';

test.each([
  ['request-refused', 'kms:TagResource', REFUSED],
  ['request-refused', 'cloudhsm:TagResource', 'CloudHsmServiceException'],
  ['kms-throttles', 'kms:TagResource', 'ThrottlingException'],
] as const)('after %s, a missing %s only gets a warning', (failure, call, error) => {
  const normal = { completed: { [call]: 1, 'kms:Encrypt': 1 } };
  const judge = (completed: object) =>
    judgeRow(failure, { run: { fired: { call, error }, completed }, normal });
  expect(judge(normal.completed)).toMatchObject({ result: 'passed', warning: undefined });

  const untagged = judge({ 'kms:Encrypt': 1 });
  expect([untagged.result, untagged.unfinished]).toEqual(['passed', undefined]);
  expect(untagged.warning).toContain('left tags unset');

  expect(judge({})).toMatchObject({ result: 'failed', unfinished: true });
});

test('a removed tag gets a warning, but a tag with a wrong value is damage', () => {
  const judge = (left: object) => {
    const before = { state: 'Enabled', 'tag team': 'sales' };
    const resources = { arn: { name: 'the key', before, given: [left], left } };
    const run = { fired: { call: 'kms:Sign', error: REFUSED }, resources };
    return judgeRow('request-refused', { run, normal: {} });
  };
  expect(judge({ 'tag team': '' })).toMatchObject({
    result: 'passed',
    warning: expect.stringContaining('removed the tag team of the key'),
  });
  expect(judge({ 'tag team': 'other' }).violation).toBe('changed state');
  expect(judge({ 'tag team': '', state: 'Disabled' }).violation).toBe('changed state');
});
