// The JSON report of a check (docs/guides/check.md). Pure.
import { assert } from '../../core/assert.js';
import type { CheckReport } from '../../protocol/keyspan/pkcs11-trace.js';
import type { RunRecord } from '../../protocol/keyspan/record.js';
import type { AnyFinding, RequestReport } from '../../protocol/keyspan/request-check.js';
import type { WasteNote } from '../../protocol/keyspan/waste.js';
import { addAuthenticationFaults } from '../analysis/authentication.js';
import type { Expectations } from '../analysis/evidence.js';

type Lists = 'findings' | 'notes';

export interface WholeReport
  extends
    Omit<CheckReport & RequestReport, Lists>,
    Record<Lists, readonly AnyFinding[]>,
    Pick<RunRecord, 'selection' | 'running' | 'denials' | 'gaps'> {
  readonly waste: readonly WasteNote[];
  /** false if notes about waste may be missing */
  readonly coversWaste: boolean;
  /** how many calls could not be recorded */
  readonly unseen: number;
}

/** A program that expects errors may provoke a refusal on purpose. */
function excuseMissingWaits(requests: RequestReport): RequestReport {
  const waits = requests.findings.filter(({ rule }) => rule === 'missing-wait');
  const notes = waits.map((finding) => ({ ...finding, outcome: 'uncertain' as const }));
  return {
    ...requests,
    findings: requests.findings.filter((finding) => !waits.includes(finding)),
    notes: [...requests.notes, ...notes],
  };
}

export function toReport(
  record: RunRecord,
  { expectErrors }: Pick<Expectations, 'expectErrors'> = {},
): WholeReport {
  const { calls, selection, running, denials, gaps } = record;
  const requests = expectErrors
    ? excuseMissingWaits(record.requests)
    : addAuthenticationFaults(record.requests);
  assert(calls, "a check's record has its calls");
  return {
    ...calls,
    ...requests,
    findings: [...calls.findings, ...requests.findings],
    notes: [...calls.notes, ...requests.notes],
    omitted: calls.omitted + requests.omitted,
    functions: calls.functions ?? {},
    waste: record.waste?.notes ?? [],
    coversWaste: record.waste?.isIncomplete === false,
    selection,
    unseen: gaps.find(({ kind }) => kind === 'lost-calls')?.count ?? 0,
    running,
    denials,
    gaps,
  };
}
