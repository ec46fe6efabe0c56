// Finds the failed tests that a runner has hidden by repeating them. Pure.
import { printable } from '../../../core/text/printable-text.js';
import type { FailedAttempt } from '../../../protocol/keyspan/drill/drill-tests.js';
import type { ObservedRun } from '../observed-run.js';

type Run = Pick<ObservedRun, 'code' | 'probes' | 'failedAttempts'>;

const listHidden = ({ code, probes, failedAttempts = [] }: Run): readonly FailedAttempt[] =>
  code === 0 && !probes ? failedAttempts : [];

const passesAtOnce = ({ test }: FailedAttempt, normals: readonly Run[]): boolean =>
  !normals.some(({ failedAttempts = [] }) => failedAttempts.some((usual) => usual.test === test));

/** @returns the attempt that the failure has made fail, although the command has exited with 0 */
export function findFailedAttempt(run: Run, normals: readonly Run[]): FailedAttempt | undefined {
  const failed = listHidden(run).filter(
    (attempt) => attempt.isHit && passesAtOnce(attempt, normals),
  );
  // a subtest fails its parent too, and only one of them may have the error
  return failed.find(({ failure }) => failure !== undefined) ?? failed[0];
}

/** Names the first failed attempt that may or may not be due to the failure. */
export function warnOfFailedAttempts(run: Run, normals: readonly Run[]): string | undefined {
  if (findFailedAttempt(run, normals)) return undefined;
  const doubtful = listHidden(run).find(
    (attempt) => attempt.isHit || passesAtOnce(attempt, normals),
  );
  if (!doubtful) return undefined;
  const name = printable(doubtful.test);
  return (
    `The command exited with 0, although an attempt of ${name} had failed. The drill cannot ` +
    "tell whether its failure was the cause. Turn the test runner's retries off for a drill."
  );
}
