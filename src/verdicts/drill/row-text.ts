// The cells of a row in a drill's table. Scripts search for their words.
import { count } from '../analysis/record-text.js';
import { needsAttention } from './outcome.js';
import { nameCall } from './call-names.js';
import type { DrillRow } from './rows.js';
import { hasIgnoredList } from './judge/unread-pages.js';

export const formatCall = ({ injected, java }: DrillRow): string =>
  nameCall(injected?.call ?? '', { isJava: java });
const formatSeconds = (ms: number): string => `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)} s`;

export const formatExit = ({ code, signal }: { code: number; signal?: string | null }): string =>
  signal ? `killed by ${signal}` : `exit code ${code}`;

export const formatPlace = ({ place, places }: DrillRow): string =>
  place ?? (places ? count(places.length, 'place') : '-');

function formatOutcome(row: DrillRow): string {
  const { result, run, unfinished, reason, stoppedCleanly, failedAttempt } = row;
  if (!run) return 'not reached: the command makes no such call';
  switch (result) {
    case 'hung':
      return reason ? 'HUNG, kept waiting' : `HUNG, stopped after ${formatSeconds(run.ms)}`;
    case 'passed':
      if (stoppedCleanly) return 'passed, stopped cleanly';
      return unfinished ? 'passed, but UNFINISHED' : 'passed';
    case 'failed':
      if (failedAttempt) return 'FAILED, failed attempt';
      if (unfinished) return 'FAILED, unfinished';
      return run.code === 0 ? 'FAILED' : `FAILED, ${formatExit(run)}`;
    case 'not reached':
      return run.code === 0 ? 'not reached' : `not reached, and FAILED, ${formatExit(run)}`;
    case 'inconclusive':
      return 'inconclusive';
  }
}

function formatRecovery(row: DrillRow): string | undefined {
  if (!row.recovery) return undefined;
  // recovery is all that kms-away tests, so that row shows it even if it has passed
  if (!needsAttention(row) && row.failure !== 'kms-away') return undefined;
  const { recovered, restarted, failedCalls } = row.recovery;
  if (!recovered) return 'never recovered';
  if (row.probes) return 'recovered';
  const calls = `${failedCalls} failed call${failedCalls === 1 ? '' : 's'}`;
  return `recovered ${restarted ? 'in a new process ' : ''}after ${calls}`;
}

export const formatResult = (row: DrillRow): string =>
  [
    formatOutcome(row),
    row.violation,
    formatRecovery(row),
    hasIgnoredList(row.unreadPages) && 'marker never followed',
    row.probes && `${row.probes.failed} of ${row.probes.sent} probes failed`,
    row.phases && `in ${row.phases.join(' and ')}`,
    row.required && 'which --strict fails',
    row.accepted && 'as in the baseline',
  ]
    .filter(Boolean)
    .join(', ');
