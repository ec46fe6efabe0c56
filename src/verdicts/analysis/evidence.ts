// What shows that a verdict has seen the program under test. Pure.
import { sum, sumCounts } from '../../core/counts.js';
import { line } from '../../core/text/printable-text.js';
import {
  OWN_PROGRAM,
  SOFTHSM_UTIL,
  UNKNOWN_CALLER,
  type RunRecord,
} from '../../protocol/keyspan/record.js';
import { isAboutSeed, type RequestReport } from '../../protocol/keyspan/request-check.js';
import { adviseOnAuthentication, listUnauthenticated } from './authentication.js';

export const isSetUpProgram = (name: string): boolean =>
  name === SOFTHSM_UTIL || name === OWN_PROGRAM;

/** Seeds, hooks, `softhsm2-util` and Keyspan's set-up commands are not the program. */
interface Evidence {
  /** whether it has made PKCS #11 calls */
  readonly hasCalls: boolean;
  /** whether it has sent AWS requests */
  readonly hasRequests: boolean;
  /** whether a request had valid credentials and a known action */
  readonly hasReachedAction: boolean;
  /** whether a request has succeeded. One that fails can break no rule */
  readonly hasAnswers: boolean;
}

export function findEvidence(record: RunRecord): Evidence {
  const { callCount, calls, drill, selection } = record;
  const { requests, setUpRequests, failures = [] } = record.requests;
  const programs = calls ? Object.keys(calls.programs) : drill?.programs;
  const isTested = (name: string): boolean => !!selection || !isSetUpProgram(name);
  const counted = failures.filter(({ caller }) => caller !== UNKNOWN_CALLER);
  const unknownActions = counted.filter(({ action }) => action.endsWith(':Unknown'));
  return {
    hasCalls: programs?.some(isTested) ?? callCount > 0,
    hasRequests: requests > setUpRequests || failures.length > 0,
    hasReachedAction: requests > setUpRequests + sum(unknownActions.map(({ count }) => count)),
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

const NO_TOKEN =
  'The program found no token, so its PKCS #11 calls were not checked. ' +
  'With --no-cluster, the command must first create and activate a cluster.';
const NO_SESSION =
  'The program loaded a PKCS #11 library, but opened no session. It may have skipped its tests.';
const UNUSED_TOKEN =
  'softhsm2-util prepared a token, but no other program was seen to use SoftHSM2.';
const ALL_FAILED = 'Every AWS request failed, so nothing was checked.';

/** Says why no verdict on this record can be a pass, although it may have no findings. */
export function explainMissingEvidence(
  record: RunRecord,
  { expectsCalls, expectsRequests, expectErrors }: Expectations,
): string | undefined {
  const { hasCalls, hasRequests, hasReachedAction, hasAnswers } = findEvidence(record);
  if (!hasCalls && !hasRequests && isEmpty(record)) return explainEmptyRecord(record);
  const lacksToken = hasCalls && Boolean(record.calls?.foundNoToken);
  const lacksSession = hasCalls && record.tokenUse?.includes('session') === false;
  if (expectsCalls && !hasCalls) return 'PKCS #11 calls were expected, but the program made none.';
  // a TLS library may load a watched module by itself, but Keyspan's is loaded on purpose
  const needsToken = expectsCalls === true || record.library === undefined;
  if (lacksToken && needsToken && !expectsRequests) return NO_TOKEN;
  if (hasUnusedToken(record)) return UNUSED_TOKEN;
  if (lacksSession && expectsCalls) return NO_SESSION;

  if (hasAnswers) return undefined;
  if (hasReachedAction && expectErrors) return undefined;
  if (hasCalls && !expectsRequests) {
    if (lacksToken) return NO_TOKEN;
    return lacksSession ? NO_SESSION : undefined;
  }

  if (hasReachedAction) return `${ALL_FAILED} If that is intended, add --expect-errors.`;
  if (hasRequests)
    return `${ALL_FAILED} Each could not be authenticated, or had an unknown action.`;
  return 'Only set-up commands were seen, so the program was not checked.';
}

/** The program for which the token was meant has then probably run unseen. */
export const hasUnusedToken = ({ tokenUse = [] }: RunRecord): boolean =>
  tokenUse.includes('softhsm-prepared') && !tokenUse.includes('softhsm-used');

export const UNAUTHENTICATED =
  'Some AWS requests could not be authenticated, so they were not checked. ' +
  'If that is intended, add --expect-errors.';

/**
 * Beside a served request, those that could not be authenticated are ordinary findings. Without
 * one, or if the record does not name them, no baseline may accept them. Outside a kit's tests, the
 * served request must be from the same SDK or tool, or it may only have prepared the run.
 */
export function explainUnauthenticated(
  record: RunRecord,
  { expectErrors }: Pick<Expectations, 'expectErrors'>,
): string | undefined {
  const refused = listUnauthenticated(record.requests);
  if (refused.length === 0 || expectErrors) return undefined;
  const causes = refused.flatMap(({ unauthenticated }) => unauthenticated ?? []);
  if (causes.length < refused.length || !findEvidence(record).hasAnswers) return UNAUTHENTICATED;
  const { servedClients = [] } = record.requests;
  const unserved = causes.find(
    ({ test, client = '' }) => test === undefined && !servedClients.includes(client),
  );
  if (!unserved) return undefined;
  const client = unserved.client ? line`"${unserved.client}"` : 'without a User-Agent header';
  return `No request of the client ${client} has succeeded. ${UNAUTHENTICATED}`;
}

const isEmpty = ({ calls, callCount, requests }: RunRecord): boolean =>
  (calls?.calls ?? callCount) + requests.requests === 0;

function explainEmptyRecord({ requests: { findings, notes } }: RunRecord): string {
  return [...findings, ...notes].every(isAboutSeed)
    ? 'No call reached Keyspan, so nothing was checked.'
    : "HSM users' commands were judged, but a pass needs a PKCS #11 call or an AWS request.";
}

/**
 * Lists the program's failed requests by action and error, the most frequent first, with advice for
 * those that could not be authenticated.
 */
export function formatFailures({ failures = [] }: Pick<RequestReport, 'failures'>): string[] {
  const counts = sumCounts(failures.map((one) => ({ [`${one.action} ${one.error}`]: one.count })));
  const sorted = Object.entries(counts).sort(([, a], [, b]) => b - a);
  const list = sorted.map(([name, times]) => `${name} (${times})`).join(', ');
  if (!list) return [];
  return [`Failed requests: ${list}`, ...adviseOnAuthentication({ failures })];
}
