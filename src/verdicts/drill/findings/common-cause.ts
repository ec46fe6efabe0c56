// One short block for the rows of several failures that reveal the same lack in a program.
import { CLEANS_UP } from '../../../protocol/keyspan/drill/call-kinds.js';
import { formatFinding } from '../../finding-text.js';
import { suggestBaseline, type CommonCause } from '../advice.js';
import { formatPlace, formatResult } from '../row-text.js';
import type { DrillRow } from '../rows.js';
import { formatLaterCalls } from './later-calls.js';
import {
  describeOutcome,
  formatLastProbe,
  formatRepeat,
  nameSeverity,
  quoteOutput,
  suggestOtherCauses,
  type Layout,
} from './row-finding.js';
import { adviseOperator } from './symptoms.js';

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

export function formatCommonCause(cause: CommonCause, rows: Rows, layout: Layout): string {
  const isFull = layout === 'full';
  const example = rows.find(({ injected }) => injected?.error !== undefined) ?? rows[0];
  const result = `Result: ${formatResult(example)}.`;
  const byAdvice = Map.groupBy(rows, ({ advice }) => advice);
  const hints = new Set([...rows.flatMap(suggestOtherCauses), ...rows.flatMap(suggestBaseline)]);
  const lines = formatFinding({
    severity: nameSeverity(example),
    id: listFailures(rows),
    title: CAUSES[cause].title,
    seen: [
      `${rows.length} runs have this cause. ${describeExample(example)} ${result}`,
      ...(isFull && needsLaterCalls(cause, example) ? [formatLaterCalls(example)] : []),
      ...(example.reason ? [example.reason] : []),
      ...(example.unfinished && example.warning ? [example.warning] : []),
      ...(isFull && example.probes ? formatLastProbe(example.probes) : []),
      ...quoteOutput(example),
    ],
    why: isFull ? [CAUSES[cause].why] : [],
    fix: [
      ...[...byAdvice].map(([advice, alike]) => `For ${listFailures(alike)}: ${advice}`),
      ...(hints.size > 0 ? [[...hints].join(' ')] : []),
      ...(isFull ? adviseOperator(rows) : []),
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
