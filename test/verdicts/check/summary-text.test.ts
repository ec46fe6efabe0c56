import { expect, test } from 'vitest';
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
  const calls = { ...EMPTY, calls: 1, programs: {}, mechanisms: {}, unchecked: {}, ...changes };
  const requests = { ...EMPTY, requests: 0, setUpRequests: 0, actions: {} };
  const record = { calls, requests, running: [], denials: [], gaps: [] };
  const summary = formatSummary(judgeRecord(record as never, { baseline: undefined }), []);
  const cutLines = summary.text.split('\n').filter((line) => line.endsWith('…'));
  expect(cutLines.map((line) => line.split(':')[0]?.trim())).toEqual(cutLabel ? [cutLabel] : []);
  expect(summary.isWhole).toBe(isWhole);
});
