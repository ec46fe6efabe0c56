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
import { formatCall, formatPlace, formatResult, listDetails } from '../row-text.js';
import { explainsItself, hasFailed } from '../outcome.js';
import { nameCall } from '../call-names.js';
import type { DrillRow } from '../rows.js';
import { describeLastingError } from '../judge/warnings.js';
import { adviseOperator, describeSymptom } from './symptoms.js';
import { describeUnreadPages, hasIgnoredList } from '../judge/unread-pages.js';
import { hasNotRecovered } from '../verdict.js';

/** A brief explanation has one line for what the drill saw, and one for the fix. */
export type Layout = 'full' | 'brief';

type Explanation = Omit<FindingText, 'severity' | 'id'>;

const MORE_TIME =
  'If the server does recover, but later, raise --recover-within. ' +
  `By default, the drill waits ${LIMITS.drill_recovery_s} s.`;
const SERVER_SCRIPT =
  'If the command only sends requests to a server, which may lose some, add --must-recover.';
const SEVERAL_PLACES = 'Only a run with a single place can fail a program, and none of those has.';
const UNTESTED = 'The drill has not shown whether the program survives this failure.';

export const nameSeverity = (row: DrillRow): string => (hasFailed(row) ? 'Failed' : 'Warning');

export function formatDetails(row: DrillRow, layout: Layout = 'full'): string {
  const isFull = layout === 'full';
  const { title, seen, why, fix } = explainRow(row, layout);
  const account = [
    ...describePlaces(row),
    ...seen,
    ...(row.warning && explainsItself(row) ? [row.warning] : []),
    ...(listDetails(row).length > 0 ? [`Result: ${formatResult(row)}.`] : []),
  ];
  const output = [
    ...(row.probes ? formatLastProbe(row.probes) : []),
    ...(row.run ? formatOutput(row.run) : []),
  ];
  const lines = formatFinding({
    severity: nameSeverity(row),
    id: row.failure,
    title,
    seen: isFull ? [...account, ...output] : [[...account, ...quoteOutput(row)].join(' ')],
    why: isFull ? why : [],
    fix: isFull ? fix : [fix.join(' ')],
  });
  if (row.run) lines.push(formatRepeat(row));
  return lines.join('\n');
}

function describePlaces(row: DrillRow): string[] {
  const { places, injected } = row;
  if (places) return [`The places are ${places.join('; ')}.`];
  const place = formatPlace(row);
  return [
    ...(['-', formatCall(row)].includes(place) ? [] : [`The place is ${place}.`]),
    ...(injected?.test === undefined ? [] : [line`The test is ${injected.test}.`]),
  ];
}

/** The command may contain a script of several lines, which must stay as it is to be copied. */
export const formatRepeat = ({ repeat }: DrillRow): string =>
  `  To repeat: ${printableLines(repeat)}`;

function explainRow(row: DrillRow, layout: Layout): Explanation {
  const { injected, description, reason } = row;
  if (!injected || row.result === 'not reached') return explainMiss(row);
  if (row.unreadPages) return explainShortPages(row, injected, row.unreadPages);
  const reasons = reason ? [reason] : [];
  if (row.places && row.result === 'inconclusive') {
    const title = `The command fails when ${description} at several places in one run`;
    return { title, seen: [], why: [SEVERAL_PLACES], fix: reasons };
  }
  const seen = explainInjection(row, injected, layout);
  if (row.result === 'inconclusive') {
    const title = `The drill cannot tell whether the program recovers when ${description}`;
    return { title, seen, why: [UNTESTED], fix: reasons };
  }
  if (row.symptom === 'fails after recovering') {
    const title = 'The command fails, although the call succeeded as often as usual';
    return {
      title,
      seen,
      why: ['A run passes only if the command exits with 0.'],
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
      ...(row.violation || layout === 'brief' ? [] : adviseOperator([row])),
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

export function suggestOtherCauses({ recovery, run, probes }: DrillRow): string[] {
  if (probes) return hasNotRecovered(recovery) ? [MORE_TIME] : [];
  return run?.code === 0 && recovery?.recovered ? [SERVER_SCRIPT] : [];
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

function explainInjection(row: DrillRow, fired: FiredFailure, layout: Layout): string[] {
  const { program } = fired;
  const place = program === undefined ? '' : ` in ${program}`;
  return [
    `${formatCall(row)} ${describeOutcome(fired)}${place}.`,
    // after a failed attempt, the calls are those of the runner's retry
    ...(layout === 'full' && !row.failedAttempt ? [formatLaterCalls(row)] : []),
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

/** Quotes the first line that names the error, or else the last. `--all` shows more. */
export function quoteOutput({ run, injected }: DrillRow): string[] {
  if (!run || run.output.trim() === '') return [];
  const error = injected?.error;
  const mention = error && run.excerpt?.split('\n').find((text) => text.includes(error));
  const quote = mention
    ? `The command printed "${mention.trim()}".`
    : `The command's last line is "${listLastLines(run.output).at(-1)?.trim()}".`;
  return [run.outputFile ? `${quote} The whole output is in ${run.outputFile}` : quote];
}
