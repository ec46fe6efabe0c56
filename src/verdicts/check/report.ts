// The JSON report of a check (docs/guides/check.md). Pure.
import { assert } from '../../core/assert.js';
import type { CheckReport } from '../../protocol/keyspan/pkcs11-trace.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { AnyFinding, RequestReport } from '../../protocol/keyspan/request-check.js';

type Lists = 'findings' | 'notes';

export interface WholeReport
  extends
    Omit<CheckReport & RequestReport, Lists>,
    Record<Lists, readonly AnyFinding[]>,
    Pick<RunRecord, 'selection' | 'running' | 'denials' | 'gaps'> {
  /** how many calls could not be recorded */
  readonly unseen: number;
  /** absent from the baselines of 0.6.0 and earlier */
  readonly coversSeeds: true;
}

export function toReport(record: RunRecord): WholeReport {
  const { calls, requests, selection, running, denials, gaps } = record;
  assert(calls, "a check's record has its calls");
  return {
    ...calls,
    ...requests,
    findings: [...calls.findings, ...requests.findings],
    notes: [...calls.notes, ...requests.notes],
    omitted: calls.omitted + requests.omitted,
    selection,
    unseen: gaps.find(({ kind }) => kind === 'lost-calls')?.count ?? 0,
    running,
    denials,
    gaps,
    coversSeeds: true,
  };
}
