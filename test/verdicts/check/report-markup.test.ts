import { expect, test } from 'vitest';
import { formatJobSummary, formatLostSummary } from '../../../src/verdicts/check/report-markup.js';
import { judgeRecord } from '../../../src/verdicts/check/verdict.js';

const TEXT = '<h1>[a](https://www.example.com)|*b*';
const ESCAPED = String.raw`\<h1\>\[a\](https\://www\.example.com)\|\*b\*`;

test("nothing that a program has named becomes markup in GitHub's summary", () => {
  const finding = {
    rule: 'key-policy-principal',
    outcome: 'refused',
    count: 1,
    subject: TEXT,
    reason: TEXT,
    advice: TEXT,
    firstCall: { function: TEXT, caller: TEXT, test: TEXT },
  };
  const named = { [TEXT]: 1 };
  const report = {
    calls: 1,
    requests: 1,
    findings: [finding],
    notes: [finding, { ...finding, outcome: 'uncertain' }],
    programs: named,
    mechanisms: named,
    actions: named,
    unchecked: {},
    running: [TEXT],
    setUpRequests: 0,
    denials: [{ action: TEXT, caller: TEXT, resource: TEXT, reason: TEXT, count: 1 }],
    gaps: ['unreached-installation', 'bypassed-role', 'unserved-request'].map((kind) => ({
      kind,
      subject: TEXT,
      caller: TEXT,
      count: 1,
    })),
    selection: { silent: [TEXT], ignored: [TEXT] },
  };
  const failures = [{ action: TEXT, error: TEXT, caller: TEXT, count: 1 }];
  const record = { ...report, calls: report, requests: { ...report, failures } };
  const verdict = judgeRecord(record as never, { baseline: undefined });
  for (const summary of [formatJobSummary(verdict), formatLostSummary(TEXT)]) {
    expect(summary).toContain(ESCAPED);
    expect(summary.replaceAll(ESCAPED, '')).not.toContain('h1');
  }
});
