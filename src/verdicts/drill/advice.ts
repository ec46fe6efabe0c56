// What a row of a drill tells the reader to do, and what it warns of.
import { nameInit, PKCS11_CREATIONS } from '../../protocol/keyspan/drill/call-kinds.js';
import type { AddingChange, FailureName } from '../../protocol/keyspan/drill/drill.js';
import { nameForJava } from '../runner/java-names.js';
import { FAILURES } from './failures.js';
import type { ObservedRun } from './observed-run.js';
import { isForServer, type DrillPlan } from './plan.js';
import { hasNotRecovered, type Verdict } from './verdict.js';
import { countSuccesses } from './comparison.js';
import { adviseOnOtherError, findOtherError } from './findings/other-error.js';
import { advisePaginator } from './judge/unread-pages.js';

/** The failures whose advice is about getting back to work, and not only about retrying. */
const NEED_REPAIR: ReadonlySet<FailureName> = new Set([
  'hsm-dies',
  'hsms-away',
  'session-lost',
  'login-lost',
  'kms-hangs',
  'library-stuck',
]);
/** The failures that cost a program its session keys, but not its sessions. */
const FAIL_OVER: ReadonlySet<FailureName> = new Set(['hsm-dies', 'hsm-hangs']);
/** The failures that are over after a moment, so that one loop of retries can survive them all. */
const TEMPORARY: ReadonlySet<FailureName> = new Set([
  'hsms-away',
  'session-lost',
  'login-lost',
  'cloudhsm-throttles',
  'kms-throttles',
  'kms-internal-error',
  'response-lost',
]);
const ONLY_REPEAT =
  'The program recovers by itself. If it must not lose a request, let it also repeat the ' +
  'operation that failed.';
const KEEP_CALLING =
  'The operation works again, but the program makes it less often than before. Look for a cached ' +
  'error, a circuit breaker that stays open, or a session that stays marked as lost.';
const DROP_SESSION =
  'Other sessions work, but the program keeps using the lost one. Remove a session from the pool ' +
  'when it returns CKR_SESSION_HANDLE_INVALID.';
const LOOK_ELSEWHERE =
  "Look for the cause in the command's output. Check that the command can run twice, because " +
  'the drill does not reset its files.';

const PREVENTIONS: Readonly<Record<NonNullable<Verdict['violation']>, string>> = {
  'second grant': 'Give the grant a Name. KMS then returns the same grant for a repeated request.',
  'deleted key': 'Delete a key only after every request that needs it has succeeded.',
  'changed state':
    'Stop before the next change, or undo the changes that depend on the failed request. Do not ' +
    'take an unexpected error for an answer, such as "not found". Remove a resource only once ' +
    'its replacement works.',
  'refused fallback':
    'Correct the request that the program sends after the error, and give that code a test. In ' +
    "another region, for example, it must name that region's key, and not the first one's ARN.",
  'unread state':
    'Read the state until the operation has ended, and look for DEGRADED or FAILED. Then try ' +
    'again, or exit with a code other than 0 and print the state.',
  'hidden error':
    'Do not take an unexpected error for an answer, such as "not found" or "invalid". If the ' +
    "program cannot go on, print the error's code or message, or AWS's name for the state.",
};

type Runs = Readonly<Record<'run' | 'normal', ObservedRun>>;

/** A lack of the program that several failures reveal, although each has its own advice. */
export type CommonCause = 'other error' | 'failover' | 'temporary error';

export interface Diagnosis extends Pick<Verdict, 'symptom'> {
  readonly advice: string;
  /** Saved reports do not have it */
  readonly commonCause?: CommonCause | undefined;
}

/** Leaves out what the program already does. */
export function advise(name: FailureName, verdict: Verdict, runs: Runs & DrillPlan): Diagnosis {
  const { run } = runs;
  const isOwn = knowsWhoWentOn(runs);
  const { recovery, violation } = verdict;
  if (violation) return { advice: PREVENTIONS[violation] };
  if (name === 'short-pages' && run.fired) return { advice: advisePaginator(run.fired.call) };
  if (recovery?.keepsDeadSession && !FAIL_OVER.has(name)) return { advice: DROP_SESSION };
  // the advice for a failover is about its session keys, whichever error their loss causes
  const other = hasNotRecovered(recovery) && !FAIL_OVER.has(name) && findOtherError(runs);
  if (other) return { advice: adviseOnOtherError(name, other, run), commonCause: 'other error' };
  if (isOwn && callsLessOften(verdict, run)) return { advice: KEEP_CALLING };
  // repeating a change whose response was lost can itself be the cause
  if (name !== 'response-lost' && failsAfterRetrying(verdict, runs)) {
    return { symptom: 'fails after recovering', advice: LOOK_ELSEWHERE };
  }
  if (isOwn && NEED_REPAIR.has(name) && hasReconnected(verdict, run))
    return { advice: ONLY_REPEAT, commonCause: 'temporary error' };
  const { advice, jceAdvice = advice } = FAILURES[name];
  const commonCause = findCommonCause(name, verdict);
  return { advice: run.hasStruckJce ? jceAdvice : advice, commonCause };
}

function findCommonCause(name: FailureName, { result }: Verdict): CommonCause | undefined {
  if (result === 'hung') return undefined;
  if (FAIL_OVER.has(name)) return 'failover';
  return TEMPORARY.has(name) ? 'temporary error' : undefined;
}

/** An operation that has stopped at an error does not work again. */
function callsLessOften({ recovery }: Verdict, { aftermath }: ObservedRun): boolean {
  if (!recovery?.shortfall || recovery.lastingError) return false;
  return !aftermath?.stalled.includes(nameInit(recovery.shortfall.call));
}

const ACCEPT_RESULT =
  'If you intend this result, save the report with --report, and accept it with --baseline.';

/** A program may have its reasons to hide an error or to leave work out, but not to do damage. */
export function suggestBaseline(
  row: Verdict & { readonly unfinished?: true | undefined },
): string[] {
  const { result, violation, unfinished } = row;
  const isHarmless = violation === 'hidden error' || violation === 'unread state';
  const mayBeIntended = violation ? isHarmless : unfinished;
  return result === 'failed' && mayBeIntended ? [ACCEPT_RESULT] : [];
}

function failsAfterRetrying(verdict: Verdict, { run, normal }: Runs): boolean {
  if (!run.fired || run.probes || run.code === 0) return false;
  if (!hasReconnected(verdict, run)) return false;
  const { call } = run.fired;
  return countSuccesses(run.completed, call) >= countSuccesses(normal.completed, call);
}

function hasReconnected({ recovery, result }: Verdict, run: ObservedRun): boolean {
  if (!recovery) return false;
  if (result === 'hung' || run.unansweredRequest === 'waiting') return false;
  return recovery.recovered && !recovery.restarted;
}

const SECOND_KEY = 'left a second key';
const SECOND_EFFECTS: Readonly<Record<AddingChange, string>> = {
  'kms:CreateKey': SECOND_KEY,
  'kms:CreateGrant': 'left a second grant',
  'kms:RotateKeyOnDemand': 'rotated a key twice',
};

const describeRepetition = (call: string, effect: string): string =>
  `The command repeated ${call}, which may have ${effect}.`;

const describeAddition = (call: string): string =>
  `After the failure, the command called ${call}, which its normal run does not. ` +
  'It may have taken the error for "not found".';

/** Names each change that took effect more often than in the normal run. */
export function warnOfRepeatedChanges(name: FailureName, runs: Runs): string[] {
  const hit = name === 'response-lost' ? (runs.run.hitSites ?? []) : [];
  const lost = [...new Set(hit.map(({ call }) => call))];
  const ofObjects = lost.flatMap((call) => warnOfSecondObject(call, runs));
  return [...ofObjects, ...warnOfAddedResources(lost, runs)];
}

function warnOfSecondObject(call: string, { run, normal }: Runs): string[] {
  const isRepeated = (run.calls[call] ?? 0) > (normal.calls[call] ?? 0);
  if (!PKCS11_CREATIONS.test(call) || !isRepeated) return [];
  const javaName = run.hasStruckJce ? nameForJava(call) : undefined;
  return [describeRepetition(javaName ?? call, SECOND_KEY)];
}

/**
 * A program that starts its job again also repeats the changes before the failed call.
 * @param lost the calls whose responses were lost
 */
function warnOfAddedResources(lost: readonly string[], { run, normal }: Runs): string[] {
  if (!run.fired) return [];
  return (Object.keys(SECOND_EFFECTS) as AddingChange[]).flatMap((call) => {
    const isLost = lost.includes(call);
    // the verdict knows for certain whether a lost response has left a grant
    if (isLost && call === 'kms:CreateGrant') return [];
    // a server gets more probes after a failure, and may rightly add something for each
    if (run.probes && !isLost) return [];
    const usual = normal.added?.[call] ?? 0;
    if ((run.added?.[call] ?? 0) <= usual) return [];
    return usual > 0 ? describeRepetition(call, SECOND_EFFECTS[call]) : describeAddition(call);
  });
}

/** Whether the call that succeeded after the failure is known to be the same test's or server's. */
export const knowsWhoWentOn = (runs: Runs & DrillPlan): boolean =>
  isForServer(runs) || runs.run.repeatedIn === 'same test';
