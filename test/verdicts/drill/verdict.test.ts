// What one run of a drill has shown, and whether the rows together are a pass.
import { describe, expect, test } from 'vitest';
import { judgeDrill, needsAttention } from '../../../src/verdicts/drill/outcome.js';
import { findRecovery, findVerdict } from '../../../src/verdicts/drill/verdict.js';

const call = 'kms:Sign';
const RUN = {
  code: 0,
  fired: { call, error: 'ThrottlingException' },
  firedAtMs: 5_000,
  endedAtMs: 6_101,
  calls: { [call]: 2 },
  completed: { [call]: 2 },
  processes: 1,
  later: [],
};
const EARLY = { endedAtMs: 6_099 };
const REFUSED = { fired: { call, error: 'KMSInvalidStateException' } };
const HUNG = { isHung: true };
const RECOVERED = { recovery: { recovered: true } };
const STUCK = { recovery: { recovered: false } };
const MUST = { ...STUCK, mustRecover: true };
const strict = true;

const judge = (name: string, run: object, demands: object) =>
  findVerdict({ name, ms: 1_000 } as never, { ...RUN, ...run } as never, demands as never);
const probed = (ending: string, failed = 0) => ({ probes: { ending, failed } });
const thenCalls = (...later: object[]) => ({ later });

type Row = [result: string, run: object, demands: object, reason?: string];

describe.each<[string, Row[]]>([
  [
    'kms-throttles',
    [
      ['passed', {}, {}],
      ['not reached', { fired: undefined }, {}],
      ['failed', { code: 1 }, RECOVERED],
      ['hung', { ...HUNG, code: 1 }, {}],
      ['failed', {}, { isUnfinished: true }],
      ['passed', {}, { isUnfinished: true, mustRecover: true }],
      ['failed', {}, { isUnfinished: true, mustRecover: true, strict }],
      ['passed', {}, { strict }],
      ['failed', {}, { strict, isUnfinished: true }],
      ['passed', {}, STUCK],
      ['failed', {}, { ...STUCK, strict, isUnfinished: true }],
      ['failed', {}, MUST],
      ['failed', EARLY, MUST, 'had time to recover'],
      ['passed', {}, { mustRecover: true }],
      ['passed', EARLY, { ...RECOVERED, mustRecover: true }],
      ['passed', { ...probed('passed', 1), code: 1 }, {}],
      ['passed', probed('passed'), { strict }],
      ['failed', probed('passed', 1), { strict }],
      ['failed', probed('not recovered'), {}],
      ['failed', probed('server exited'), {}, 'The server exited'],
      ['inconclusive', probed('not repeated', 1), {}, 'A cache'],
      ['failed', probed('not repeated', 1), { strict }, 'A cache'],
    ],
  ],
  [
    'request-refused',
    [
      ['not reached', {}, {}],
      ['passed', REFUSED, {}],
      ['passed', { ...REFUSED, code: 1 }, { showsError: true }],
      ['failed', { ...REFUSED, code: 1 }, {}],
      ['inconclusive', { ...REFUSED, code: 1 }, { expectsErrors: true }, 'expected another error'],
      ['inconclusive', { ...REFUSED, code: 1 }, { isTerse: true }, 'may not print it'],
      ['failed', REFUSED, { isUnfinished: true, showsError: true }],
      ['hung', { ...REFUSED, ...HUNG, code: 1 }, { showsError: true }],
      ['failed', { ...REFUSED, code: 1 }, { showsError: true, damage: { reason: 'harm' } }, 'harm'],
      ['passed', { ...REFUSED, ...probed('passed', 1) }, { strict }],
      ['failed', { ...REFUSED, ...probed('server exited') }, { showsError: true }, 'exited'],
      ['failed', { ...REFUSED, code: 1 }, { ...MUST, showsError: true }],
    ],
  ],
  [
    'kms-hangs',
    [
      ['hung', { unansweredRequest: 'overdue', ...probed('passed') }, {}, 'after 1 s'],
      ['inconclusive', { unansweredRequest: 'waiting' }, {}, 'may still have been waiting'],
      ['failed', { unansweredRequest: 'waiting', code: 1 }, {}],
      ['failed', EARLY, MUST],
    ],
  ],
  [
    'kms-away',
    [
      ['passed', { code: 1, ...EARLY }, RECOVERED],
      ['hung', HUNG, RECOVERED],
      ['hung', HUNG, STUCK],
      ['inconclusive', EARLY, MUST, 'had time to recover'],
      ['failed', {}, {}],
      ['failed', thenCalls({ call, error: 'Timeout' }, { call: 's3:GetObject' }), STUCK],
      ['inconclusive', thenCalls({ call, error: 'Timeout' }, { call }), STUCK, 'Other calls'],
      ['failed', thenCalls({ call }), MUST],
      ['failed', thenCalls({ call }), { recovery: { recovered: false, shortfall: {} } }],
    ],
  ],
])('a run with %s', (name, rows) => {
  test.each(rows)('is %s with %j and %j', (result, run, demands, reason?) => {
    const verdict = judge(name, run, demands);
    expect(verdict.result).toBe(result);
    expect(verdict.reason).toEqual(reason && expect.stringContaining(reason));
  });
});

test('the probes say whether a server has recovered', () => {
  const run = { ...probed('passed'), aftermath: { failedCalls: 2 } };
  expect(judge('kms-away', run, {}).recovery).toEqual({ recovered: true, failedCalls: 2 });
  const { recovery } = judge('kms-away', probed('not recovered'), {});
  expect(recovery).toEqual({ recovered: false, failedCalls: 0 });
});

const after = (changes = {}) => ({
  aftermath: { successes: 1, successesInItsTime: 1, errors: [], stalled: [], ...changes },
});
const WORKS = after({ worksIn: 'same process' });
const FAILED_OVER = { fired: { call }, completed: { [call]: 1 } };
const errors = [{ call, error: 'CKR_KEY_HANDLE_INVALID', count: 1, unavoidable: 0 }];
const wentOn = (done: number) => ({ ...after(), hasContinued: true, completed: { [call]: done } });

test.each<[string, string, boolean | undefined, object]>([
  ['kms-throttles', 'no call has failed', undefined, {}],
  ['kms-throttles', 'the call works again', true, WORKS],
  ['kms-throttles', 'only other calls follow', false, wentOn(1)],
  ['hsm-dies', 'the call has failed over', undefined, { ...FAILED_OVER, ...after() }],
  ['hsm-dies', 'one error follows', undefined, { ...FAILED_OVER, ...after({ errors }) }],
  [
    'hsm-dies',
    'work stalls',
    false,
    { ...FAILED_OVER, ...after({ errors, stalled: [`${call}Init`] }) },
  ],
  ['response-lost', 'no change is left', undefined, wentOn(2)],
  ['response-lost', 'a second change is left', false, wentOn(1)],
  ['response-lost', 'the program stops', false, { ...wentOn(2), hasContinued: false }],
  ['response-lost', 'the call is repeated', true, { ...wentOn(2), ...WORKS }],
])('after %s, if %s, "recovered" is %s', (name, _, recovered, run) => {
  const recovery = findRecovery({ name } as never, { ...RUN, ...run } as never, RUN as never);
  expect(recovery?.recovered).toBe(recovered);
});

describe('a drill', () => {
  const ROWS = {
    passed: { result: 'passed' },
    failed: { result: 'failed' },
    hung: { result: 'hung' },
    known: { result: 'failed', failure: 'in the baseline' },
    inconclusive: { result: 'inconclusive', run: { code: 1 } },
    probed: { result: 'inconclusive', probes: { failed: 0 } },
    unreached: { result: 'not reached', run: { code: 0 }, probes: { failed: 0 } },
    'unreached, known': { result: 'not reached', failure: 'in the baseline' },
    'failed before': { result: 'not reached', run: { code: 1 } },
    'probe failed before': { result: 'not reached', probes: { failed: 1 } },
  };
  type Name = keyof typeof ROWS;

  const judgeRows = (names: Name[], demands = {}) =>
    judgeDrill(names.map((name) => ROWS[name]) as never, {
      strict: false,
      isComplete: true,
      isAccepted: ({ failure }) => failure !== undefined,
      ...demands,
    });

  test.each<[Name[], boolean, boolean]>([
    [[], false, false],
    [['passed', 'passed'], true, true],
    [['passed', 'failed'], false, false],
    [['passed', 'hung'], false, false],
    [['passed', 'known'], true, true],
    [['known', 'failed'], false, false],
    [['passed', 'inconclusive'], true, false],
    [['passed', 'unreached'], true, false],
    [['passed', 'unreached, known'], true, true],
    [['unreached', 'inconclusive'], false, false],
    [['unreached', 'probed'], false, false],
    [['failed', 'probed'], false, false],
    [['passed', 'failed before'], false, false],
    [['passed', 'probe failed before'], false, false],
  ])('with the rows %j passes: %s, and with --strict: %s', (names, passes, passesStrictly) => {
    for (const order of [names, names.toReversed()]) {
      expect(judgeRows(order).passed).toBe(passes);
      expect(judgeRows(order, { strict }).passed).toBe(passesStrictly);
      expect(judgeRows(order, { isComplete: false }).passed).toBe(false);
      expect(judgeRows(order, { isPartial: true }).passed).toBe(passes);
      expect(judgeRows(order, { isPartial: true, strict }).passed).toBe(false);
    }
  });

  test('marks only the rows whose effect --strict or the baseline has changed', () => {
    const names: Name[] = ['failed before', 'unreached', 'known'];
    expect(judgeRows(names, { strict }).rows).toEqual([
      ROWS['failed before'],
      { ...ROWS.unreached, required: true },
      { ...ROWS.known, accepted: true },
    ]);
    expect(judgeRows(['unreached, known']).rows).toEqual([ROWS['unreached, known']]);
  });
});

test.each([
  [{ result: 'passed', ...RECOVERED }, false],
  [{ result: 'passed', unfinished: true }, true],
  [{ result: 'failed', accepted: true }, true],
])('the report explains the row %j: %s', (row, isExplained) => {
  expect(needsAttention(row as never)).toBe(isExplained);
});
