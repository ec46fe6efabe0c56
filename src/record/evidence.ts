// What shows that a verdict has seen the program under test. Pure.
import { sum, sumCounts } from '../core/counts.js';
import { OWN_PROGRAM, UNKNOWN_CALLER, type RunRecord } from '../protocol/keyspan/record.js';
import { isAboutSeed, type RequestReport } from '../protocol/keyspan/request-check.js';

const SET_UP_PROGRAMS: readonly string[] = ['softhsm2-util', OWN_PROGRAM];

/** Seeds, hooks, `softhsm2-util` and Keyspan's set-up commands are not the program. */
interface Evidence {
  /** whether it has made PKCS #11 calls */
  readonly hasCalls: boolean;
  /** whether it has sent AWS requests */
  readonly hasRequests: boolean;
  /** whether one of those has succeeded. One that fails can break no rule */
  readonly hasAnswers: boolean;
}

export function findEvidence(record: RunRecord): Evidence {
  const { callCount, calls, drill, selection } = record;
  const { requests, setUpRequests, failures = [] } = record.requests;
  const programs = calls ? Object.keys(calls.programs) : drill?.programs;
  const isTested = (name: string): boolean => !!selection || !SET_UP_PROGRAMS.includes(name);
  const counted = failures.filter(({ caller }) => caller !== UNKNOWN_CALLER);
  return {
    hasCalls: programs?.some(isTested) ?? callCount > 0,
    hasRequests: requests > setUpRequests || failures.length > 0,
    hasAnswers: requests > setUpRequests + sum(counted.map(({ count }) => count)),
  };
}

export interface Expectations {
  /** whether AWS requests alone are not enough */
  readonly expectsCalls?: boolean | undefined;
  /** whether PKCS #11 calls alone are not enough */
  readonly expectsRequests?: boolean | undefined;
  /** `--expect-errors`: requests that have failed are enough */
  readonly expectErrors?: boolean | undefined;
}

/** Says why no verdict on this record can be a pass, although it may have no findings. */
export function explainMissingEvidence(
  record: RunRecord,
  { expectsCalls, expectsRequests, expectErrors }: Expectations,
): string | undefined {
  const { hasCalls, hasRequests, hasAnswers } = findEvidence(record);
  if (
    (record.calls?.calls ?? record.callCount) + record.requests.requests === 0 &&
    !hasCalls &&
    !hasRequests
  ) {
    const { findings, notes } = record.requests;
    return [...findings, ...notes].every(isAboutSeed)
      ? 'No call reached Keyspan, so nothing was checked.'
      : "HSM users' commands were judged, but a pass needs a PKCS #11 call or an AWS request.";
  }
  if (expectsCalls && !hasCalls) return 'PKCS #11 calls were expected, but the program made none.';
  if ((hasCalls && !expectsRequests) || hasAnswers || (hasRequests && expectErrors))
    return undefined;
  return hasRequests
    ? 'Every AWS request failed, so nothing was checked. If that is intended, add --expect-errors.'
    : 'Only set-up commands were seen, so the program was not checked.';
}

/** Lists the program's failed requests by action and error, the most frequent first. */
export function formatFailures({ failures = [] }: Pick<RequestReport, 'failures'>): string[] {
  const counts = sumCounts(failures.map((one) => ({ [`${one.action} ${one.error}`]: one.count })));
  const sorted = Object.entries(counts).sort(([, a], [, b]) => b - a);
  const list = sorted.map(([name, times]) => `${name} (${times})`).join(', ');
  return list ? [`Failed requests: ${list}`] : [];
}
