// What `keyspan report` and its `--policy` say about a record, for the console. Pure.
import type { OwnRecord, RecordSummary } from '../protocol/keyspan/record.js';
import { listCoverage } from './coverage.js';
import { explainMissingEvidence, findEvidence, formatFailures } from './evidence.js';
import { listKeyStatements, listUnknowns, reviewPolicy } from './policy-remarks.js';
import { describeFatalGaps, describeGap, joinWaits } from './record-text.js';
import { listUsedPolicies } from './used-policies.js';

const NOT_PROVED =
  'This policy was not proved by a replay. Names that differ from run to run are taken literally.';
const LEFT_OUT = "It leaves out what a grant or a resource's own policy has allowed.";

function describePolicies(permissions: OwnRecord['permissions']): RecordSummary['policies'] {
  if (permissions.isTruncated) return [];
  return listUsedPolicies(permissions.uses).map(({ holder, uses, needed, policy }) => {
    const principal =
      holder === 'root' ? uses[0].holder.replace(/[^:]+$/, 'role/YOUR-ROLE') : holder;
    const remarks = [
      NOT_PROVED,
      ...(needed.length < uses.length ? [LEFT_OUT] : []),
      ...reviewPolicy(policy, needed),
      ...listKeyStatements(uses, principal),
      ...listUnknowns(uses, permissions),
    ];
    return { holder, text: JSON.stringify(policy, null, 2), remarks };
  });
}

export function summarize({ record, permissions }: OwnRecord): RecordSummary {
  const { calls, requests, running } = record;
  const { hasCalls, hasRequests } = findEvidence(record);
  return {
    record,
    gaps: joinWaits(record.gaps).map(describeGap),
    failures: formatFailures(requests),
    hasSeen: hasCalls || hasRequests,
    obstacle: describeFatalGaps(record) ?? explainMissingEvidence(record, {}),
    coverage: calls ? listCoverage({ ...calls, ...requests, running }) : [],
    isTruncated: permissions.isTruncated,
    policies: describePolicies(permissions),
  };
}
