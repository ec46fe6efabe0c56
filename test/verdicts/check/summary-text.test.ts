import { expect, test } from 'vitest';
import { explainEnding, listCauses } from '../../../src/verdicts/check/exit-text.js';
import { formatReport } from '../../../src/verdicts/check/report-text.js';
import { formatSummary } from '../../../src/verdicts/check/summary-text.js';
import { judgeRecord } from '../../../src/verdicts/check/verdict.js';

const LONG = 'x'.repeat(200);
const finding = {
  rule: 'mechanism',
  kind: 'mechanism',
  outcome: 'refused',
  count: 1,
  subject: 'CKM_MD5',
  reason: 'it is missing',
  advice: 'Use another one.',
  firstCall: { function: 'C_DigestInit', application: 1, arguments: {} },
};
const withLongCall = { ...finding, firstCall: { ...finding.firstCall, arguments: { [LONG]: 1 } } };
const EMPTY = { findings: [], notes: [], omitted: 0 };

function judge(changes: object) {
  const calls = { ...EMPTY, calls: 1, programs: {}, mechanisms: {}, unchecked: {}, ...changes };
  const requests = { ...EMPTY, requests: 0, setUpRequests: 0, actions: {} };
  const record = { calls, requests, running: [], denials: [], gaps: [] };
  return judgeRecord(record as never, { baseline: undefined });
}

test.for([
  ['cuts a long call', { findings: [withLongCall] }, 'First call', true],
  [
    'cuts a long call in a note',
    { notes: [{ ...withLongCall, outcome: 'uncertain' }] },
    'First call',
    true,
  ],
  ['cuts the list of programs', { programs: { [LONG]: 1 } }, 'Calls by program', false],
  ['cuts the list of mechanisms', { mechanisms: { [LONG]: 1 } }, 'Mechanisms', false],
  ['does not cut advice', { findings: [{ ...finding, advice: LONG }] }, undefined, true],
] as const)('the summary %s', ([, changes, cutLabel, isWhole]) => {
  const summary = formatSummary(judge(changes), []);
  const cutLines = summary.text.split('\n').filter((line) => line.endsWith('…'));
  expect(cutLines.map((line) => line.split(':')[0]?.trim())).toEqual(cutLabel ? [cutLabel] : []);
  expect(summary.isWhole).toBe(isWhole);
});

test.for([
  [1, false],
  [40, true],
] as const)('with %i mechanisms, the report has a recap: %s', ([length, hasRecap]) => {
  const mechanisms = Array.from({ length }, (_, at) => ({ ...finding, subject: `CKM_${at}` }));
  const verdict = judge({ findings: [...mechanisms, { ...finding, rule: 'curve' }] });
  const ending = explainEnding(listCauses(verdict));
  const summary = formatSummary(verdict, ending, { isPiped: true });
  for (const text of [formatReport(verdict, ending), summary.text]) {
    expect(text.includes('In short:')).toBe(hasRecap);
    expect(text.match(/^Refused \[/gm)).toHaveLength(2);
    expect(text.match(/\d+ findings/g)).toEqual(['2 findings', '2 findings']);
  }
});

test('findings about tokens that have the same advice share a line', () => {
  const labels = ['a', 'b'].map((subject) => ({ ...finding, kind: 'token', subject }));
  expect(formatReport(judge({ findings: labels }), [])).toContain('\n  a, b: Use another one.\n');
});
