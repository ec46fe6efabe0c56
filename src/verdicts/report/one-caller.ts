// `keyspan report --as`. Pure.
import { shortenArn } from '../../core/arn.js';
import { sum, sumCounts } from '../../core/counts.js';
import { OTHERS, type Gap, type RunRecord } from '../../protocol/keyspan/record.js';
import { isRoot } from '../analysis/used-policies.js';

/** Leaves out the path, and names a session by its role. */
const toName = (arn: string): string =>
  shortenArn(arn)
    .replace(/^assumed-role\/([^/]+).*/s, 'role/$1')
    .replace(/\/.*\//s, '/');

const toAccount = (arn: string): string | undefined => arn.split(':')[4];

/** @param who `root`, `role/NAME`, a user's name, or an ARN */
export function isCaller(arn: string, who: string): boolean {
  const name = toName(arn);
  if (!who.startsWith('arn:')) return name === toName(who) || name === `user/${who}`;
  return name === toName(who) && toAccount(arn) === toAccount(who);
}

const forgetCalls = (gap: Gap): Gap =>
  gap.kind === 'unrecorded-calls' ? { ...gap, count: 0 } : gap;

/** Keeps the AWS requests of one caller. PKCS #11 calls have no such caller. */
export function selectCaller(record: RunRecord, who: string): RunRecord {
  const { requests, callersOfFindings, denials } = record;
  const own = Object.entries(requests.callers).filter(([arn]) => isCaller(arn, who));
  const actions = sumCounts(own.map(([, counts]) => counts));
  const count = sum(Object.values(actions));
  const isOwn = ({ subject }: { readonly subject: string }): boolean =>
    callersOfFindings[subject]?.some((arn) => isCaller(arn, who)) ?? true;
  const isCrowded = [Object.keys(requests.callers), ...Object.values(callersOfFindings)].some(
    (names) => names.includes(OTHERS),
  );
  const gaps: Gap[] = isCrowded ? [{ kind: 'unlisted-callers', subject: '', count: 1 }] : [];
  const hasRoot = own.some(([arn]) => isRoot(arn));
  const none = { calls: 0, findings: [], notes: [], omitted: 0, programs: {}, mechanisms: {} };
  return {
    ...record,
    calls: record.calls && { ...record.calls, ...none, functions: {} },
    tokenUse: undefined,
    // a habit belongs to a process, which may act as several callers
    waste: undefined,
    requests: {
      ...requests,
      requests: count,
      failedRequests: Math.min(requests.failedRequests, count),
      failures: requests.failures?.filter(({ caller }) => isCaller(caller, who)),
      setUpRequests: hasRoot ? Math.min(requests.setUpRequests, count) : 0,
      actions,
      callers: Object.fromEntries(own),
      findings: requests.findings.filter(isOwn),
      notes: requests.notes.filter(isOwn),
    },
    gaps: [...record.gaps.map(forgetCalls), ...gaps],
    denials: denials.filter(({ caller }) => isCaller(caller, who)),
  };
}
