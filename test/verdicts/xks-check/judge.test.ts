// How the clauses of `keyspan xks check` end, and which results fail the proxy.
import { expect, test } from 'vitest';
import { XksFailure } from '../../../src/protocol/xks/failure.js';
import { CAUSES } from '../../../src/verdicts/xks-check/advice/causes.js';
import type { Clause } from '../../../src/verdicts/xks-check/clause.js';
import { Judge } from '../../../src/verdicts/xks-check/judge.js';
import {
  checkEach,
  requireAsKms,
  requireGiven,
  requireThat,
  Untested,
  Violation,
  type Evidence,
} from '../../../src/verdicts/xks-check/outcomes.js';
import { listFailures } from '../../../src/verdicts/xks-check/report-text.js';

const ADVICE = { title: 'title', why: 'why', fix: 'fix' };
const exchange = {
  request: { method: 'POST', target: '/health', headers: {}, body: Buffer.of() },
} as never;

const passes = async (): Promise<void> => requireThat(requireGiven(true, 'give it'), 'wrong');
const untested = async (): Promise<void> => requireGiven(undefined, 'give it');
const violates =
  (evidence: Evidence = {}) =>
  async (): Promise<void> =>
    requireThat(false, 'wrong', { advice: ADVICE, ...evidence });
const throws = (error: Error) => (): never => {
  throw error;
};

/** The clauses get the ids a, b, c and so on. */
async function judgeAll(clauses: Omit<Clause, 'id' | 'rule'>[], isOutage = false) {
  const probe = {
    plan: { access: { endpoint: '', secretAccessKey: Buffer.from('secret') } },
    passed: new Set<string>(),
    exchanges: new Map(),
    isOutage: async () => isOutage,
  };
  const judge = new Judge(probe as never);
  const results = [];
  for (const [at, clause] of clauses.entries())
    results.push(await judge.judge({ id: 'abcd'.charAt(at), rule: 'rule', ...clause }));
  return { results, passed: [...probe.passed] };
}

const inParts =
  (...parts: (() => Promise<void>)[]) =>
  () =>
    checkEach(parts, (part) => part());

test.each<[string, boolean | undefined, Clause['check']]>([
  ['holds', true, passes],
  ['is violated', false, violates()],
  ['lacks an option', undefined, untested],
  ["meets KMS's demand", true, () => requireAsKms(() => undefined, {})],
  ['holds in both parts', true, inParts(passes, passes)],
  ['is violated in its second part', false, inParts(passes, violates())],
  ['is violated after an untested part', false, inParts(untested, violates())],
  ['has an untested first part', undefined, inParts(untested, passes)],
  ['has an untested second part', undefined, inParts(passes, untested)],
])('for a clause that %s, "passed" is %s', async (_, expected, check) => {
  const { results, passed } = await judgeAll([{ check }]);
  expect(results.map((one) => ('passed' in one ? one.passed : undefined))).toEqual([expected]);
  expect(passed).toEqual(expected ? ['a'] : []);
});

test.each([
  ['Unreachable', CAUSES.lostConnection],
  ['TlsRefused', CAUSES.lostConnection],
  ['InvalidResponse', CAUSES.brokenResponse],
])('a request that ends with %s fails its clause', async (fault, advice) => {
  const { results } = await judgeAll([{ check: throws(new XksFailure(fault as never, 'lost')) }]);
  expect(results).toMatchObject([{ passed: false, reason: 'lost', ...advice }]);
});

test('an answer that KMS would refuse is a violation, but a bug is no verdict', async () => {
  const refusal = new XksFailure('Unreachable', 'refused');
  const check = () => requireAsKms(throws(refusal), { advice: ADVICE });
  expect((await judgeAll([{ check }])).results).toMatchObject([{ passed: false, ...ADVICE }]);
  const bug = new TypeError('a bug');
  await expect(judgeAll([{ check: () => requireAsKms(throws(bug), {}) }])).rejects.toBe(bug);
});

test.each([new Violation('wrong', { advice: ADVICE }), new Untested('give it')])(
  'a clause is not tested if its second need ends with %s, and nor are those that need it',
  async (error) => {
    const { results, passed } = await judgeAll([
      { check: passes },
      { check: throws(error), needs: ['a'] },
      { check: passes, needs: ['a', 'b'] },
      { check: passes, needs: ['c'] },
    ]);
    const skipped = 'it needs the clause b';
    expect(results.slice(1)).toMatchObject(
      [error.message, skipped, skipped].map((reason) => ({ reason })),
    );
    expect(passed).toEqual(['a']);
  },
);

const symptom = 'same';
const OTHER_FIX = { symptom, advice: { ...ADVICE, fix: 'another' } };
const answered = (kind: string, status: number) => ({ observed: { kind, status } as never });

test.each<[Evidence, string | undefined, object]>([
  [{}, undefined, {}],
  [{ symptom }, undefined, { groupedWith: 'a' }],
  [OTHER_FIX, undefined, {}],
  [OTHER_FIX, 'a', { groupedWith: 'a' }],
  [{ ...OTHER_FIX, ...answered('not-refused', 200) }, undefined, { resembles: 'a' }],
  [{ ...OTHER_FIX, ...answered('not-refused', 500) }, undefined, {}],
  [{ ...OTHER_FIX, ...answered('refused', 200) }, undefined, {}],
])(
  'a second violation with %j, implied by %s, fails with %j',
  async (evidence, impliedBy, links) => {
    const { results } = await judgeAll([
      { check: violates({ symptom }) },
      { check: violates(evidence), ...(impliedBy && { impliedBy }) },
    ]);
    const { passed, groupedWith, resembles } = results[1] as never;
    expect({ passed, groupedWith, resembles }).toEqual({ passed: false, ...links });
  },
);

test.each([
  [true, { ...answered('refused', 500), exchange }, CAUSES.outage],
  [false, { ...answered('refused', 500), exchange }, ADVICE],
  [true, { exchange }, ADVICE],
  [true, answered('refused', 500), ADVICE],
])('an outage (%s) explains a wrong answer, which still fails', async (isOut, evidence, advice) => {
  const { results } = await judgeAll([{ check: violates(evidence) }], isOut);
  expect(results).toMatchObject([{ passed: false, ...advice }]);
});

test.each([
  [[true, true], 'passed', []],
  [[true, false], 'passed', ['1']],
  [[false, false], 'passed', ['0', '1']],
  [[true, true], 'failed', ['latency']],
  [[true, true], 'untested', []],
  [[true, false], 'untested', ['1']],
])('the clauses %j, with the latency %s, have the failures %j', (outcomes, latency, ids) => {
  const report = {
    clauses: outcomes.map((passed, at) => ({ id: String(at), passed })),
    latency: { requests: 0, passed: latency === 'passed' },
    untested: [{ id: 'another' }, ...(latency === 'untested' ? [{ id: 'latency' }] : [])],
  };
  expect(listFailures(report as never).map(({ id }) => id)).toEqual(ids);
});
