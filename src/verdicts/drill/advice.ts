// What a row of a drill tells the reader to do, and what it warns of.
import { PKCS11_CREATIONS } from '../../protocol/keyspan/call-kinds.js';
import type { AddingChange, FailureName, PlannedFailure } from '../../protocol/keyspan/drill.js';
import { nameForJava } from '../runner/java-names.js';
import { FAILURES } from './failures.js';
import type { ObservedRun } from './observed-run.js';
import type { Verdict } from './verdict.js';
import { countSuccesses } from './comparison.js';
import { advisePaginator } from './unread-pages.js';

/** The failures whose advice is about getting back to work, and not only about retrying. */
const NEED_REPAIR: ReadonlySet<FailureName> = new Set([
  'hsm-dies',
  'hsms-away',
  'session-lost',
  'login-lost',
  'kms-hangs',
  'library-stuck',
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
  "The program made up for the failed call, so look for the cause in the command's output. " +
  'Check that the command can run twice, because the drill does not reset its files.';

type Runs = Readonly<Record<'run' | 'normal', ObservedRun>>;

interface Diagnosis extends Pick<Verdict, 'symptom'> {
  readonly advice: string;
}

/** Leaves out what the program already does. */
export function advise(name: FailureName, verdict: Verdict, runs: Runs): Diagnosis {
  const { run } = runs;
  const { recovery } = verdict;
  if (name === 'short-pages' && run.fired) return { advice: advisePaginator(run.fired.call) };
  if (recovery?.keepsDeadSession) return { advice: DROP_SESSION };
  if (recovery?.shortfall && !recovery.lastingError) return { advice: KEEP_CALLING };
  // repeating a change whose response was lost can itself be the cause
  if (name !== 'response-lost' && failsAfterRetrying(verdict, runs)) {
    return { symptom: 'fails after recovering', advice: LOOK_ELSEWHERE };
  }
  if (NEED_REPAIR.has(name) && hasReconnected(verdict, run)) return { advice: ONLY_REPEAT };
  const { advice, jceAdvice = advice } = FAILURES[name];
  return { advice: run.hasStruckJce ? jceAdvice : advice };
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

/** Names each change that took effect more often than in the normal run. */
export function warnOfRepeatedChanges(failure: PlannedFailure, runs: Runs): string[] {
  return [...warnOfSecondObject(failure, runs), ...warnOfAddedResources(failure, runs)];
}

function warnOfSecondObject({ name, call }: PlannedFailure, { run, normal }: Runs): string[] {
  if (name !== 'response-lost' || !PKCS11_CREATIONS.test(call)) return [];
  const isRepeated = (run.calls[call] ?? 0) > (normal.calls[call] ?? 0);
  if (!isRepeated) return [];
  const javaName = run.hasStruckJce ? nameForJava(call) : undefined;
  return [describeRepetition(javaName ?? call, SECOND_KEY)];
}

/** A program that starts its job again also repeats the changes before the failed call. */
function warnOfAddedResources(failure: PlannedFailure, { run, normal }: Runs): string[] {
  if (!run.fired) return [];
  return (Object.keys(SECOND_EFFECTS) as AddingChange[]).flatMap((call) => {
    const isLost = failure.name === 'response-lost' && failure.call === call;
    // a server gets more probes after a failure, and may rightly add something for each
    if (run.probes && !isLost) return [];
    const usual = normal.added?.[call] ?? 0;
    const isRepeated = usual > 0 && (run.added?.[call] ?? 0) > usual;
    return isRepeated ? [describeRepetition(call, SECOND_EFFECTS[call])] : [];
  });
}

/** Without a kit, Keyspan does not know where one test ends and the next begins. */
export type PossibleRetry = 'in its test' | 'in any test';

/** Says whether a later success may have been a retry of the failed call. */
export function judgeRepetition({ run, normal }: Runs): PossibleRetry | undefined {
  if (!run.fired || run.repeatedIn === 'other or unknown test') return undefined;
  if (run.repeatedIn === 'same test') return 'in its test';
  // a run with exactly the usual calls has had no room for a retry
  const { call } = run.fired;
  return run.calls[call] === normal.calls[call] ? undefined : 'in any test';
}
