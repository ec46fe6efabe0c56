// Finds the error at which a program's recovery has ended, if the drill has not injected it. Pure.
import { nameInit } from '../../../protocol/keyspan/drill/call-kinds.js';
import type { ErrorSeries, FailureName } from '../../../protocol/keyspan/drill/drill.js';
import { compareRuns, countSuccesses, type ComparedRun } from '../comparison.js';
import { FAILURES, JCE_SESSION_KEYS } from '../failures.js';
import type { ObservedRun } from '../observed-run.js';

const LOST_KEY = /^CKR_\w*(?:KEY|OBJECT)_HANDLE_INVALID$/;
const RECONNECTS = /^C_(?:Initialize|OpenSession|Login)/;
const FIND_KEY =
  'Use token keys, and find each one again after a failure, because its handle may change. A ' +
  'session key is gone, and a new one cannot decrypt what the old one has encrypted.';
const FIND_CAUSE =
  'Repeating the call does not help. Look for what the error handling has lost or changed, such ' +
  'as a key, a region or a parameter.';
const REMEDIES: Readonly<Record<string, string>> = {
  CKR_SESSION_HANDLE_INVALID: 'The session is gone. Open a new one, and find the key again.',
  CKR_USER_NOT_LOGGED_IN: 'The login is gone. Call C_Login again, and find the key again.',
  CKR_OPERATION_NOT_INITIALIZED: 'An error ends the operation, so begin again with its Init call.',
};
/** The advice for these failures already says what a plain repetition lacks. */
const HAVE_OWN_REMEDY: ReadonlySet<FailureName> = new Set(['response-lost', 'library-stuck']);

type Runs = Readonly<Record<'run' | 'normal', ComparedRun>>;

export function findOtherError(runs: Runs): string | undefined {
  const error = findLastError(runs)?.error;
  return error === runs.run.fired?.error ? undefined : error;
}

function findLastError({ run, normal }: Runs): ErrorSeries | undefined {
  const comparison = compareRuns(run, normal, {});
  if (!comparison || !run.fired) return undefined;
  const { newErrors, lastingErrors } = comparison;
  const { call } = run.fired;

  const hasStalled = run.aftermath?.stalled.includes(nameInit(call));
  const ofRetries = (hasStalled ? newErrors : lastingErrors).findLast(
    (series) => nameInit(series.call) === nameInit(call) && series.count > series.unavoidable,
  );
  // another operation may fail only because the program has never repeated the failed one
  const isMadeUp = countSuccesses(run.completed, call) >= countSuccesses(normal.completed, call);
  return ofRetries ?? lastingErrors.findLast((series) => isMadeUp || RECONNECTS.test(series.call));
}

export function adviseOnOtherError(name: FailureName, error: string, run: ObservedRun): string {
  const remedy = chooseRemedy(name, error, run);
  return `The error that lasts is ${error}, and not the injected one. ${remedy}`;
}

function chooseRemedy(name: FailureName, error: string, { hasStruckJce }: ObservedRun): string {
  if (LOST_KEY.test(error)) return hasStruckJce ? JCE_SESSION_KEYS : FIND_KEY;
  // the JCE provider keeps its sessions to itself
  const remedy = hasStruckJce ? undefined : REMEDIES[error];
  return remedy ?? (HAVE_OWN_REMEDY.has(name) ? FAILURES[name].advice : FIND_CAUSE);
}
