// One short block for the rows of several failures that reveal the same lack in a program.
import { CLEANS_UP } from '../../../protocol/keyspan/drill/call-kinds.js';
import { formatFinding } from '../../finding-text.js';
import { listLastLines } from '../../runner/output-log.js';
import { suggestBaseline, type CommonCause } from '../advice.js';
import { formatPlace } from '../row-text.js';
import type { DrillRow } from '../rows.js';
import { formatLaterCalls } from './later-calls.js';
import {
  describeOutcome,
  formatLastProbe,
  formatRepeat,
  nameSeverity,
  suggestOtherCauses,
} from './row-finding.js';
import { listWorkarounds, WITHOUT_CODE } from './symptoms.js';

export type Rows = readonly [DrillRow, ...DrillRow[]];

const CAUSES: Readonly<Record<CommonCause, { readonly title: string; readonly why: string }>> = {
  'other error': {
    title: "The program's recovery ends at another error",
    why: 'The injected failure ends, but it can cost the program a session, a login or a key.',
  },
  failover: {
    title: 'The program does not survive a failover to another HSM',
    why: 'AWS replaces HSMs while your program is running, and only token keys are on every HSM.',
  },
  'temporary error': {
    title: 'The program does not handle temporary errors',
    why: 'Each of these errors can occur in production, and is over after a moment.',
  },
};

const listFailures = (rows: readonly DrillRow[]): string =>
  [...new Set(rows.map(({ failure }) => failure))].join(', ');

export function formatCommonCause(cause: CommonCause, rows: Rows): string {
  const example = rows.find(({ injected }) => injected?.error !== undefined) ?? rows[0];
  const byAdvice = Map.groupBy(rows, ({ advice }) => advice);
  const hints = new Set([...rows.flatMap(suggestOtherCauses), ...rows.flatMap(suggestBaseline)]);
  const workarounds = listWorkarounds(rows);
  const lines = formatFinding({
    severity: nameSeverity(example),
    id: listFailures(rows),
    title: CAUSES[cause].title,
    seen: [
      `${rows.length} rows have this cause. ${describeExample(example)}`,
      ...(needsLaterCalls(cause, example) ? formatLaterCalls(example) : []),
      ...(example.reason ? [example.reason] : []),
      ...(example.unfinished && example.warning ? [example.warning] : []),
      ...(example.probes ? formatLastProbe(example.probes) : []),
      ...quoteOutput(example),
    ],
    why: [CAUSES[cause].why],
    fix: [
      ...[...byAdvice].map(([advice, alike]) => `For ${listFailures(alike)}: ${advice}`),
      ...(hints.size > 0 ? [[...hints].join(' ')] : []),
      ...(workarounds.length > 0 ? [[WITHOUT_CODE, ...workarounds].join(' ')] : []),
    ],
  });
  return [...lines, formatRepeat(example)].join('\n');
}

function describeExample(row: DrillRow): string {
  const { injected, description } = row;
  const outcome = injected ? describeOutcome(injected) : 'failed';
  const test = injected?.test === undefined ? '' : ` The test is ${injected.test}.`;
  return `When ${description}, for example, ${formatPlace(row)} ${outcome}.${test}`;
}

/** The injected error says it all, unless there was none, or the program kept trying in vain. */
function needsLaterCalls(cause: CommonCause, { injected, later }: DrillRow): boolean {
  if (cause === 'failover') return injected?.error === undefined;
  return later.some(({ call, error }) => error !== undefined && !CLEANS_UP.test(call));
}

/** Quotes the first line that names the error, or else the last. A repetition shows more. */
function quoteOutput({ run, injected }: DrillRow): string[] {
  if (!run || run.output.trim() === '') return [];
  const error = injected?.error;
  const mention = error && run.excerpt?.split('\n').find((text) => text.includes(error));
  const quote = mention
    ? `The command printed "${mention.trim()}".`
    : `The command's last line is "${listLastLines(run.output).at(-1)?.trim()}".`;
  return [run.outputFile ? `${quote} The whole output is in ${run.outputFile}` : quote];
}
