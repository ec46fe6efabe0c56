// What `keyspan report` and its `--policy` say about a record, for the console. Pure.
import type { OwnRecord, RecordSummary } from '../../protocol/keyspan/record.js';
import { addAuthenticationFaults } from './authentication.js';
import { listCoverage } from './coverage.js';
import {
  explainMissingEvidence,
  explainUnauthenticated,
  findEvidence,
  formatFailures,
} from './evidence.js';
import { describeFatalGaps, describeGap, isFatal, joinWaits } from './record-text.js';
import { listPolicyRemarks, listUsedPolicies, NOT_PROVED } from './used-policies.js';

function describePolicies(permissions: OwnRecord['permissions']): RecordSummary['policies'] {
  if (permissions.isTruncated) return [];
  return listUsedPolicies(permissions.uses).map((used) => ({
    holder: used.holder,
    text: JSON.stringify(used.policy, null, 2),
    remarks: [NOT_PROVED, ...listPolicyRemarks(used, permissions)],
  }));
}

export function summarize({ record, permissions }: OwnRecord): RecordSummary {
  const { calls, requests, running } = record;
  const { hasCalls, hasRequests } = findEvidence(record);
  const hasSeen = hasCalls || hasRequests;
  // once an application has been seen, the page shows the fatal gaps as the obstacle
  const gaps = record.gaps.filter((gap) => !(hasSeen && isFatal(gap)));
  return {
    record: { ...record, requests: addAuthenticationFaults(requests) },
    gaps: joinWaits(gaps).map(describeGap),
    failures: formatFailures(requests),
    hasSeen,
    obstacle:
      describeFatalGaps(record) ??
      explainMissingEvidence(record, {}) ??
      explainUnauthenticated(record, {}),
    coverage: calls ? listCoverage({ ...calls, ...requests, running }) : [],
    isTruncated: permissions.isTruncated,
    policies: describePolicies(permissions),
  };
}
