// Whether `keyspan check` passes a record.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { LIMITS } from '../../../src/core/limits.js';
import { explainMissingEvidence, formatFailures } from '../../../src/verdicts/analysis/evidence.js';
import { readBaseline, type Baseline } from '../../../src/verdicts/check/baseline.js';
import {
  findObstacle,
  groupByRule,
  isClean,
  judgeRecord,
  type Demands,
} from '../../../src/verdicts/check/verdict.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const finding = (subject: string, changes = {}) => ({
  rule: 'mechanism',
  kind: 'mechanism',
  outcome: 'refused',
  count: 1,
  subject,
  firstCall: { function: 'C_Sign' },
  ...changes,
});
const [A, B] = [finding('a'), finding('b')];
const SET_UP = finding('set-up', { kind: 'token' });
const REQUEST = finding('request', { firstCall: { function: 'kms:Sign', caller: 'root' } });
const SEED = finding('seed', { firstCall: { function: 'seed', caller: 'root' } });
const WAIT = { ...REQUEST, rule: 'missing-wait' };

const accepting = (subjects: string[], changes: Partial<Baseline> = {}): Demands => ({
  baseline: {
    entries: subjects.map((subject) => ({ subject })),
    hadCalls: true,
    ...changes,
  },
});
const matching = (pattern: string, rule = 'mechanism'): Demands =>
  accepting([], { entries: [{ subject: '', pattern, rule }] });

interface Changes {
  readonly calls?: object;
  readonly requests?: object;
  readonly [field: string]: unknown;
}

/** Judges a program that has made one call and no request, apart from the changes. */
function judge({ calls, requests, ...rest }: Changes, demands: Partial<Demands> = {}) {
  const lists = { findings: [], notes: [], omitted: 0 };
  const record = {
    calls: { ...lists, calls: 1, programs: { app: 1 }, ...calls },
    requests: { ...lists, requests: 0, setUpRequests: 0, ...requests },
    waste: { notes: [], isIncomplete: false },
    gaps: [],
    ...rest,
  };
  return judgeRecord(record as never, { baseline: undefined, ...demands });
}

test.each<[string, object[], Partial<Demands>, Record<string, string[]>]>([
  ['no finding', [], {}, {}],
  ['two findings', [A, B], {}, { fresh: ['a', 'b'] }],
  ['the first accepted', [A, B], accepting(['a']), { fresh: ['b'], accepted: ['a'] }],
  ['the second accepted', [A, B], accepting(['b']), { fresh: ['a'], accepted: ['b'] }],
  ['both accepted', [A, B], accepting(['b', 'a']), { accepted: ['a', 'b'] }],
  ['a pattern', [A, B], matching('a*'), { fresh: ['b'], accepted: ['a'] }],
  ["another rule's pattern", [A], matching('*', 'other'), { fresh: ['a'] }],
  ['only set-up', [SET_UP], {}, { setup: ['set-up'] }],
  ['set-up and a finding', [SET_UP, A], {}, { setup: ['set-up'], fresh: ['a'] }],
  ['a request and a seed', [REQUEST, SEED], accepting([]), { fresh: ['request', 'seed'] }],
])('with %s, only fresh findings fail the check', (_, findings, demands, expected) => {
  const verdict = judge({ calls: { findings } }, demands);
  for (const list of ['fresh', 'accepted', 'setup'] as const) {
    const subjects = verdict[list].map(({ subject }) => subject);
    expect(subjects, list).toEqual(expected[list] ?? []);
  }
  expect(verdict.hasBaseline).toBe('baseline' in demands);
  expect(isClean(verdict)).toBe(expected['fresh'] === undefined);
});

test.each([
  ['0.5.0', {}],
  ['0.6.0', { requests: 1 }],
  ['0.15.0', { requests: 1, coversSeeds: true }],
])('a baseline of %s accepts only the findings that it lists', (_, fields) => {
  const path = join(temporaryDirectory(), 'baseline.json');
  writeFileSync(path, JSON.stringify({ version: 1, calls: 1, findings: [A], ...fields }));
  const record = { calls: { findings: [A, B] }, requests: { findings: [REQUEST, SEED] } };
  const verdict = judge(record, { baseline: readBaseline(path) });
  expect(verdict).toMatchObject({ accepted: [A], fresh: [B, REQUEST, SEED] });
});

const WASTEFUL = { waste: { notes: [A, B], isIncomplete: false } };
const failOnWaste = true;

test.each<[string, boolean, Changes, Partial<Demands>]>([
  ['a finding about a request', false, { requests: { findings: [REQUEST] } }, {}],
  ['a missing wait', false, { requests: { findings: [WAIT] } }, {}],
  ['an expected missing wait', true, { requests: { findings: [WAIT] } }, { expectErrors: true }],
  ['more than that', false, { requests: { findings: [WAIT, REQUEST] } }, { expectErrors: true }],
  ['notes', true, { calls: { notes: [A] }, requests: { notes: [B] } }, {}],
  ['waste', true, WASTEFUL, {}],
  ['forbidden waste', false, WASTEFUL, { failOnWaste }],
  ['waste that is partly accepted', false, WASTEFUL, { failOnWaste, ...accepting(['a']) }],
  ['accepted waste', true, WASTEFUL, { failOnWaste, ...accepting(['a', 'b']) }],
  ['no waste', true, {}, { failOnWaste }],
  ['waste that was not counted', true, { waste: undefined }, {}],
  ['a harmless gap', true, { gaps: [{ kind: 'unlisted-notes', count: 1 }] }, {}],
  ['only programs that made calls', true, { selection: { silent: [], ignored: [] } }, {}],
])('a record with %s passes: %s', (_, passes, changes, demands) => {
  expect(isClean(judge(changes, demands))).toBe(passes);
});

const NO_CALLS = { calls: 0, programs: {} };
const failures = (...actions: string[]): Changes => ({
  calls: NO_CALLS,
  requests: { requests: 2, failures: actions.map((action) => ({ action, count: 1 })) },
});
const gapAfterAnother = (kind: string): Changes => ({
  gaps: ['unlisted-notes', kind].map((one) => ({ kind: one, subject: '', count: 1 })),
});
const WATCHED = { calls: { foundNoToken: true }, library: 'libsofthsm2.so' };
const UNAUTHENTICATED = { action: 'kms:Sign', caller: 'unknown', error: 'Refused', count: 1 };
const FATAL_GAPS = [
  'lost-calls',
  'missed-failures',
  'unreached-installation',
  'lost-run',
  'ignored-option',
  'unlisted-callers',
  'unscaled-wait',
  'unrecorded-calls',
  'other-machine',
  'idle-installation',
];
const ANSWERED = { requests: { requests: 1 } };
const refusing = (error: string): Changes => ({
  requests: { requests: 1, failures: [{ ...UNAUTHENTICATED, error }] },
});

test.each<[string, Changes, Partial<Demands>?]>([
  ...FATAL_GAPS.map((kind): [string, Changes] => ['could not be checked', gapAfterAnother(kind)]),
  ['No program named b', { selection: { silent: ['b'], ignored: [] } }],
  ['No call reached Keyspan', { calls: NO_CALLS }],
  ['Only set-up commands', { calls: { programs: { 'softhsm2-util': 1, keyspan: 1 } } }],
  ['Only set-up commands', { calls: NO_CALLS, requests: { requests: 2, setUpRequests: 2 } }],
  ['found no token', { calls: { foundNoToken: true } }],
  ['found no token', { calls: { foundNoToken: true }, requests: { requests: 1 } }],
  ['found no token', { ...WATCHED, requests: { requests: 1 } }, { expectsCalls: true }],
  ['found no token', WATCHED],
  ['Only set-up commands', {}, { expectsRequests: true }],
  ["HSM users' commands", { calls: NO_CALLS, requests: { notes: [SEED, REQUEST] } }],
  [
    'Each could not be authenticated',
    { calls: NO_CALLS, requests: { failures: [UNAUTHENTICATED] } },
  ],
  ['calls were expected', failures(), { expectsCalls: true }],
  ['add --expect-errors', failures('kms:Sign', 'kms:Verify')],
  ['an unknown action', failures('kms:Unknown', 's3:Unknown'), { expectErrors: true }],
  ['no other program was seen', { ...ANSWERED, tokenUse: ['softhsm-prepared'] }],
  ['no other program was seen', { tokenUse: ['softhsm-prepared', 'session'] }],
  ['opened no session', { tokenUse: [] }],
  ['opened no session', { ...ANSWERED, tokenUse: [] }, { expectsCalls: true }],
  ['could not be authenticated', refusing('MissingAuthenticationTokenException')],
  ['could not be authenticated', refusing('UnrecognizedClientException')],
  ['could not be authenticated', refusing('others')],
  ['could not be authenticated', refusing('InvalidSignatureException')],
  ['were not counted', { waste: undefined }, { failOnWaste }],
  ['were not counted', { waste: { notes: [], isIncomplete: true } }, { failOnWaste }],
  ['1 more finding', { calls: { omitted: 1 } }],
  ['2 more findings', { requests: { omitted: 2 } }],
])('a record without findings fails with "%s"', (words, changes, demands) => {
  const verdict = judge(changes, demands);
  expect(JSON.stringify(findObstacle(verdict))).toContain(words);
  expect(isClean(verdict)).toBe(false);
});

test.each<[string, Changes, Partial<Demands>?]>([
  ['one of two requests succeeded', failures('kms:Sign')],
  ['a test has altered a signature', refusing('SignatureDoesNotMatch')],
  ['an unknown key is expected', refusing('InvalidClientTokenId'), { expectErrors: true }],
  ['a prepared token is used', { tokenUse: ['softhsm-prepared', 'softhsm-used', 'session'] }],
  ['a library lists the slots beside a request', { ...ANSWERED, tokenUse: [] }],
  ['no call went unrecorded', { gaps: [{ kind: 'unrecorded-calls', count: 0 }] }],
  ['a watched library finds no token beside a request', { ...WATCHED, requests: { requests: 1 } }],
  [
    '--program names a set-up tool',
    { calls: { programs: { keyspan: 1 } }, selection: { silent: [] } },
  ],
  ['errors are expected', failures('kms:Unknown', 'kms:Sign'), { expectErrors: true }],
  ['a program follows the set-up', { calls: { programs: { 'softhsm2-util': 1, app: 1 } } }],
])('there is enough evidence if %s', (_, changes, demands) => {
  expect(isClean(judge(changes, demands))).toBe(true);
});

test.each([
  [{ callCount: 1 }, undefined],
  [{ callCount: 0 }, 'No call reached Keyspan'],
  [{ callCount: 2, drill: { programs: ['keyspan', 'app'] } }, undefined],
  [{ callCount: 2, drill: { programs: ['keyspan'] } }, 'Only set-up commands'],
])('the record %j of a drill or a role lacks evidence: %s', (fields, words) => {
  const requests = { requests: 0, setUpRequests: 0, findings: [], notes: [] };
  const missing = explainMissingEvidence({ requests, ...fields } as never, {});
  expect(missing).toEqual(words && expect.stringContaining(words));
});

test('failed requests are added up, and the most frequent come first', () => {
  const failed = ['Sign', 'Verify', 'Verify'].map((action) => ({
    action,
    error: 'Denied',
    count: 1,
  }));
  expect(formatFailures({ failures: failed } as never)).toEqual([
    'Failed requests: Verify Denied (2), Sign Denied (1)',
  ]);
  expect(formatFailures({})).toEqual([]);
});

test('the list of waste is full with accepted and fresh notes together', () => {
  const notes = [A, ...Array.from({ length: LIMITS.p11_check_findings_max - 1 }, () => B)];
  const waste = { notes, isIncomplete: true };
  const verdict = judge({ waste }, { failOnWaste, ...accepting(['a']) });
  expect(findObstacle(verdict)?.message).toContain('wasteful habits is full');
});

test('refusals come first, and then the rules that were broken most often', () => {
  const findings = [
    finding('a', { rule: 'frequent', outcome: 'differs', count: 9 }),
    finding('b', { rule: 'rare', count: 3 }),
    finding('c', { rule: 'twice', outcome: 'uncertain', count: 2 }),
    finding('d', { rule: 'twice', outcome: 'uncertain', count: 2 }),
  ];
  const groups = groupByRule(findings as never);
  expect(groups.map((group) => group.map(({ subject }) => subject).join(''))).toEqual([
    'cd',
    'b',
    'a',
  ]);
});
