// Explains a row of a drill that needs attention.
import { findFailedState } from '../../../core/faults/failed-states.js';
import { LIMITS } from '../../../core/limits.js';
import { line, printable, printableLines } from '../../../core/text/printable-text.js';
import type { FiredFailure, UnreadPages } from '../../../protocol/keyspan/drill/drill.js';
import { formatFinding, indent, type FindingText } from '../../finding-text.js';
import { listLastLines } from '../../runner/output-log.js';
import { suggestBaseline } from '../advice.js';
import { FAILURES } from '../failures.js';
import { formatLaterCalls } from './later-calls.js';
import { formatCall, formatResult } from '../row-text.js';
import { hasFailed } from '../outcome.js';
import { nameCall } from '../call-names.js';
import type { DrillRow } from '../rows.js';
import { describeLastingError } from '../judge/warnings.js';
import { adviseOperator, describeSymptom } from './symptoms.js';
import { describeUnreadPages, hasIgnoredList } from '../judge/unread-pages.js';
import { hasNotRecovered } from '../verdict.js';

type Explanation = Omit<FindingText, 'severity' | 'id'>;

const OTHER_CAUSES =
  'Later calls succeeded, so the program may already do this. If it does, look for the cause in ' +
  "the command's output, and check that the command can run twice.";
const OTHER_TEST = 'If the command runs several tests, the later calls may belong to the next one.';
const MORE_TIME =
  'If the server does recover, but later, raise --recover-within. ' +
  `By default, the drill waits ${LIMITS.drill_recovery_s} s.`;
const SERVER_SCRIPT =
  'If the command only sends requests to a server, which may lose some, add --must-recover.';
const SEVERAL_PLACES = 'Only a run with a single place can fail a program, and none of those has.';
const UNTESTED = 'The drill has not shown whether the program survives this failure.';

export const nameSeverity = (row: DrillRow): string => (hasFailed(row) ? 'Failed' : 'Warning');

export function formatDetails(row: DrillRow): string {
  const { title, seen, why, fix } = explainRow(row);
  const lines = formatFinding({
    severity: nameSeverity(row),
    id: row.failure,
    title,
    seen: [
      ...describePlaces(row),
      ...seen,
      `Result: ${formatResult(row)}.`,
      ...(row.probes ? formatLastProbe(row.probes) : []),
      ...(row.run ? formatOutput(row.run) : []),
    ],
    why,
    fix,
  });
  if (row.run) lines.push(formatRepeat(row));
  return lines.join('\n');
}

function describePlaces(row: DrillRow): string[] {
  const { place, places, injected } = row;
  if (places) return [`The places are ${places.join('; ')}.`];
  return [
    ...([undefined, formatCall(row)].includes(place) ? [] : [`The place is ${place}.`]),
    ...(injected?.test === undefined ? [] : [line`The test is ${injected.test}.`]),
  ];
}

/** The command may contain a script of several lines, which must stay as it is to be copied. */
export const formatRepeat = ({ repeat }: DrillRow): string =>
  `  To repeat: ${printableLines(repeat)}`;

function explainRow(row: DrillRow): Explanation {
  const { injected, description, reason } = row;
  if (!injected || row.result === 'not reached') return explainMiss(row);
  if (row.unreadPages) return explainShortPages(row, injected, row.unreadPages);
  const reasons = reason ? [reason] : [];
  if (row.places && row.result === 'inconclusive') {
    const title = `The command fails when ${description} at several places in one run`;
    return { title, seen: [], why: [SEVERAL_PLACES], fix: reasons };
  }
  const seen = explainInjection(row, injected);
  if (row.result === 'inconclusive') {
    const title = `The drill cannot tell whether the program recovers when ${description}`;
    return { title, seen, why: [UNTESTED], fix: reasons };
  }
  if (row.symptom === 'fails after recovering') {
    const title = 'The command fails, although the program has recovered from the failure';
    return {
      title,
      seen,
      why: ['A row passes only if the command exits with 0.'],
      fix: [row.advice],
    };
  }
  return {
    title: describeSymptom(row),
    seen: [...seen, ...reasons],
    why: [FAILURES[row.failure].cause],
    fix: [
      row.advice,
      ...(row.violation ? [] : suggestOtherCauses(row)),
      ...suggestBaseline(row),
      ...(row.violation ? [] : adviseOperator(row)),
    ],
  };
}

function explainShortPages(row: DrillRow, fired: FiredFailure, unread: UnreadPages): Explanation {
  const { call, program } = fired;
  const place = program === undefined ? '' : ` in ${program}`;
  const pages = unread.first > 0 ? 'first page' : 'first two pages';
  return {
    title: hasIgnoredList(unread)
      ? `The program reads only the ${pages} of ${formatCall(row)}`
      : describeSymptom(row),
    seen: [
      `${formatCall(row)} got an empty first page${place}, with a marker.`,
      describeUnreadPages(call, unread),
    ],
    why: [FAILURES[row.failure].cause],
    fix: [row.advice, ...suggestBaseline(row)],
  };
}

export function suggestOtherCauses({ recovery, run, probes, possibleRetry }: DrillRow): string[] {
  if (probes) return hasNotRecovered(recovery) ? [MORE_TIME] : [];
  if (run?.code === 0 && recovery?.recovered) return [SERVER_SCRIPT];
  if (!possibleRetry || !recovery?.recovered || recovery.restarted) return [];
  // the calls do not show whether a later success was a retry or the next piece of work
  return possibleRetry === 'in its test' ? [OTHER_CAUSES] : [OTHER_CAUSES, OTHER_TEST];
}

function explainMiss({ run, required, failure, probes }: DrillRow): Explanation {
  if (!run) {
    return {
      title: 'The command makes no call that this failure can hit',
      seen: [`--only names ${failure}, which applies to none of the normal run's calls.`],
      why: [UNTESTED],
      fix: [`Remove ${failure} from --only, or drill a command that makes such a call.`],
    };
  }
  const subject = probes ? 'The server' : 'The command';
  const outcome = required ? 'made fewer calls than in the normal run' : 'failed';
  return {
    title: `${subject} ${outcome}, although no failure was injected`,
    seen: ['The normal run passed, but this run ended before the call that was to fail.'],
    why: [UNTESTED],
    fix: [
      'Make the command behave the same in every run. ' +
        'The drill resets Keyspan between runs, but not the files that the command has written.',
    ],
  };
}

export function describeOutcome({ call, error }: FiredFailure): string {
  const verb = findFailedState(call) === error ? 'began work that ended as' : 'got';
  return error ? `${verb} ${error}` : 'succeeded';
}

function explainInjection(row: DrillRow, fired: FiredFailure): string[] {
  const { program } = fired;
  const place = program === undefined ? '' : ` in ${program}`;
  return [
    `${formatCall(row)} ${describeOutcome(fired)}${place}.`,
    ...formatLaterCalls(row),
    ...(row.unfinished && row.warning ? [row.warning] : []),
    ...explainRecovery(row),
  ];
}

function explainRecovery(row: DrillRow): string[] {
  const { shortfall } = row.recovery ?? {};
  const language = { isJava: row.java };
  const lines: string[] = [];
  const lastingError = describeLastingError(row, language);
  if (lastingError) lines.push(lastingError);
  if (shortfall) {
    const { call, succeeded, of } = shortfall;
    const counts = `it succeeded ${succeeded} times, and ${of} times in the normal run`;
    lines.push(`${nameCall(call, language)} did not keep up: ${counts}.`);
  }
  return lines;
}

export function formatOutput({
  output,
  excerpt,
  outputFile,
}: NonNullable<DrillRow['run']>): string[] {
  if (output.trim() === '') return ['The drilled command printed nothing.'];
  const lines = excerpt?.split('\n') ?? listLastLines(output);
  return [
    excerpt === undefined ? "The end of the command's output:" : "The command's output:",
    ...indent(lines.map(printable)),
    ...(outputFile === undefined ? [] : [`The whole output is in ${printable(outputFile)}`]),
  ];
}

export function formatLastProbe({ lastFailure }: NonNullable<DrillRow['probes']>): string[] {
  if (lastFailure === undefined) return [];
  return ['The last probe that failed:', ...indent(listLastLines(lastFailure).map(printable))];
}
