import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { formatReport } from '../../../src/verdicts/check/report-text.js';
import { judgeRecord } from '../../../src/verdicts/check/verdict.js';
import { addTextToJobSummary } from '../../../src/verdicts/runner/report-file.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

const TEXT = '\r\n<h1>[a](https://www.example.com)|*b*';

test("nothing that a program has named becomes markup in GitHub's summary", () => {
  const finding = {
    rule: 'key-policy-principal',
    kind: 'principal',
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
  const path = join(temporaryDirectory(), 'summary.md');
  vi.stubEnv('GITHUB_STEP_SUMMARY', path);
  addTextToJobSummary('Check', formatReport(verdict, []));
  const summary = readFileSync(path, 'utf8');
  expect(summary).toContain('<h1>');
  expect(summary.split(/[\r\n]/).filter((line) => /^ {0,3}\S/.test(line))).toEqual(['### Check']);
});
