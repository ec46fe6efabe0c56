// The words for the place and the result of a drill's row.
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

export const formatPlace = ({ place, places, shownPlace }: DrillRow): string =>
  shownPlace ?? place ?? (places ? count(places.length, 'place') : '-');

/** From the worst to the best. */
export const VERDICTS = [
  'FAILED',
  'HUNG',
  'not reached',
  'inconclusive',
  'UNFINISHED',
  'accepted',
  'passed',
] as const;

export function formatVerdict(row: DrillRow): (typeof VERDICTS)[number] {
  const { result, accepted, unfinished } = row;
  if (accepted) return 'accepted';
  if (result === 'failed') return 'FAILED';
  if (result === 'hung') return 'HUNG';
  return result === 'passed' && unfinished ? 'UNFINISHED' : result;
}

function formatEnding(row: DrillRow): string | undefined {
  const { result, run, unfinished, reason, stoppedCleanly, failedAttempt } = row;
  if (!run) return 'the command makes no such call';
  if (result === 'hung') return reason ? 'kept waiting' : `stopped after ${formatSeconds(run.ms)}`;
  if (stoppedCleanly) return 'stopped cleanly';
  if (result === 'passed' || result === 'inconclusive') return undefined;
  if (failedAttempt) return 'failed attempt';
  if (unfinished) return 'unfinished';
  return run.code === 0 ? undefined : formatExit(run);
}

function formatRecovery(row: DrillRow): string | undefined {
  if (!row.recovery) return undefined;
  // recovery is all that kms-away tests, so that row shows it even if it has passed
  if (!needsAttention(row) && row.failure !== 'kms-away') return undefined;
  const { recovered, restarted, failedCalls } = row.recovery;
  if (!recovered) return 'never recovered';
  if (!row.isRecoveryKnown) return undefined;
  if (row.probes) return 'recovered';
  const calls = `${failedCalls} failed call${failedCalls === 1 ? '' : 's'}`;
  return `recovered ${restarted ? 'in a new process ' : ''}after ${calls}`;
}

export const listDetails = (row: DrillRow): string[] =>
  [
    formatEnding(row),
    row.violation,
    formatRecovery(row),
    hasIgnoredList(row.unreadPages) && 'marker never followed',
    row.probes && `${row.probes.failed} of ${row.probes.sent} probes failed`,
    row.phases && `in ${row.phases.join(' and ')}`,
    row.required && 'which --strict fails',
  ].filter((detail) => typeof detail === 'string');

export const formatResult = (row: DrillRow): string =>
  [formatVerdict(row), ...listDetails(row)].join(', ');
