// The lines in which a drill says what it has not tried.
import { printable } from '../../../core/text/printable-text.js';
import { count } from '../../analysis/record-text.js';
import { nameCall } from '../call-names.js';
import type { CoverageReport, UntriedPlace, UntriedReason } from './coverage.js';
import { groupBy } from './group-by.js';
import type { SiteGroup } from './grouping.js';

/** how many keys and processes are named for each call */
const DETAILS_SHOWN = 3;

const DEFINITION = 'a failure, a call, its key and its process';
const TRY_ALL = 'keyspan drill --exhaustive tries each.';
const UNKNOWN_PROCESSES =
  'Keyspan could not find the process behind some calls, so those count as one process.';

/** The start of the line for each reason, in the order of the lines. */
const HEADINGS: Readonly<Record<UntriedReason, (failures: string) => string>> = {
  'no-run': (failures) => `Not tried with ${failures}`,
  unseen: (failures) => `Not tried with ${failures}, for any other key or process`,
  'not-reached': (failures) => `Not reached by ${failures}`,
  inconclusive: (failures) => `Inconclusive with ${failures}`,
  'start-up': (failures) => `Not tried with ${failures}, because the server was still starting`,
  'no-failure': (failures) =>
    failures ? `Lists that ${failures} cannot test yet` : 'Calls that no failure can hit yet',
};

const formatCall = ({ call, java }: UntriedPlace): string =>
  printable(nameCall(call, { isJava: java }));

function formatDetail({ key, process }: UntriedPlace): string {
  return [key, process && `in ${process}`].filter(Boolean).join(' ');
}

function formatCalls(sites: readonly UntriedPlace[]): string {
  const calls = [...groupBy(sites, formatCall)].map(([call, ofCall]) => {
    const details = ofCall.map(formatDetail).filter(Boolean);
    const hidden = details.length - DETAILS_SHOWN;
    const shown = [...details.slice(0, DETAILS_SHOWN), ...(hidden > 0 ? [`${hidden} more`] : [])];
    return shown.length === 0 ? call : `${call} (${shown.join('; ')})`;
  });
  return calls.join(', ');
}

/** The sites that lack the same failures share a line. */
function formatReason(reason: UntriedReason, untried: readonly UntriedPlace[]): string[] {
  const places = untried.filter((place) => place.reason === reason);
  const bySite = groupBy(places, ({ call, key, process }) => JSON.stringify([call, key, process]));
  const listFailures = (ofSite: readonly UntriedPlace[]): string =>
    [...new Set(ofSite.flatMap(({ failure }) => failure ?? []))].join(', ');
  return [...groupBy([...bySite.values()], listFailures)].map(([failures, sites]) => {
    const calls = formatCalls(sites.flatMap((ofSite) => ofSite.slice(0, 1)));
    return `  ${HEADINGS[reason](failures)}: ${calls}.`;
  });
}

const formatGroup = ({ call, of, count: size, places }: SiteGroup): string =>
  `${size} similar ${of} at ${printable(nameCall(call))} count as ${places}`;

export function formatCoverage(
  { places, untried }: CoverageReport,
  { exhaustive }: { readonly exhaustive?: true | undefined },
): string[] {
  const { tried, total, grouped, hasUnknownProcesses } = places;
  if (total === 0) return [];
  const canTryMore = untried.some(({ reason }) => reason === 'no-run' || reason === 'unseen');
  // if nothing was tried, the hint would be mistaken for the fix
  const hint = canTryMore && !exhaustive && tried > 0 ? ` ${TRY_ALL}` : '';
  const groups = [...new Set(grouped.map(formatGroup))];
  return [
    `Tried ${tried} of ${count(total, 'place')} (${DEFINITION}).${hint}`,
    ...(Object.keys(HEADINGS) as UntriedReason[]).flatMap((reason) =>
      formatReason(reason, untried),
    ),
    ...(groups.length > 0 ? [`  ${groups.join(', ')}.`] : []),
    ...(hasUnknownProcesses ? [`  ${UNKNOWN_PROCESSES}`] : []),
  ];
}
