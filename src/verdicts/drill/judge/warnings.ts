// What a row warns of, although it does not fail for that. Pure.
import type { FailureName } from '../../../protocol/keyspan/drill/drill.js';
import { warnOfRepeatedChanges } from '../advice.js';
import { nameCall } from '../call-names.js';
import type { ObservedRun } from '../observed-run.js';
import { isForServer, type DrillPlan } from '../plan.js';
import { claimsSuccess, type Verdict } from '../verdict.js';
import { warnOfRemovedTag } from './damage.js';
import { findRefusedFallback } from './fallback.js';
import { warnOfUnreadPages } from './unread-pages.js';
import { warnOfMissingTags } from './work.js';

interface Runs extends Pick<DrillPlan, 'mustRecover' | 'probe'> {
  readonly run: ObservedRun;
  readonly normal: ObservedRun;
  readonly normals: readonly ObservedRun[];
}

export function findWarning(name: FailureName, verdict: Verdict, runs: Runs): string | undefined {
  const { unreadPages, fired, hasStruckJce: isJava = false } = runs.run;
  if (!unreadPages) {
    const warnings = [
      ...warnOfRepeatedChanges(name, runs),
      warnOfLastingError(verdict, { isJava }),
      warnOfFallback(verdict, runs),
      warnOfTags(name, verdict, runs),
    ];
    return warnings.filter(Boolean).join(' ') || undefined;
  }
  return verdict.result === 'passed' && fired
    ? warnOfUnreadPages(fired.call, unreadPages, runs.run)
    : undefined;
}

/** A program that has gone on to do all its work has had a fallback that works. */
function warnOfFallback({ violation }: Verdict, { run, normals }: Runs): string | undefined {
  if (run.code === 0 || run.probes || violation === 'refused fallback') return undefined;
  return findRefusedFallback(run, normals)?.reason;
}

function warnOfTags(name: FailureName, { result }: Verdict, runs: Runs): string | undefined {
  if (result !== 'passed') return undefined;
  const { run, normals } = runs;
  const unset = claimsSuccess(name, run) ? warnOfMissingTags(run, normals) : undefined;
  return unset ?? (isForServer(runs) ? undefined : warnOfRemovedTag(run, normals));
}

/** Says what went on failing, whether or not the program has recovered in spite of it. */
export function describeLastingError(
  { recovery }: Verdict,
  { isJava = false },
): string | undefined {
  if (!recovery?.lastingError) return undefined;
  const { call, error, count } = recovery.lastingError;
  return `${nameCall(call, { isJava })} got ${error} until the end, ${count} times in all.`;
}

function warnOfLastingError(verdict: Verdict, { isJava = false }): string | undefined {
  if (!verdict.recovery?.recovered) return undefined;
  const text = describeLastingError(verdict, { isJava });
  return text && `The program kept up with the normal run, but ${text}`;
}
