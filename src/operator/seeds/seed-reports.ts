// Tells the user what a seed has done to existing entries, and what it has left undone.
import { line } from '../../core/text/printable-text.js';
import { splitName, type SeedReport } from '../../protocol/seed-rule.js';
import type { EntryChanges, FoundEntry } from './seeded-entries.js';

const ENTRIES_SHOWN_MAX = 20;

type Kind = Exclude<keyof SeedReport, 'entry' | 'primaryEntry' | 'replacedPolicies'>;

const WORDING: Readonly<Record<Kind, (entry: string, names: string) => string>> = {
  replacedLabels: (entry, names) =>
    line`Warning: this seed takes away what a policy may test on ${entry}: ${names}`,
  changed: (entry, names) => line`The seed has changed ${entry}: ${names}`,
  undecided: (entry, names) => line`Warning: ${entry} differs from the seed in: ${names}`,
  kept: (entry, names) => line`Warning: ${entry} keeps what the seed does not list: ${names}`,
  spared: (entry, names) =>
    line`Warning: ${entry} keeps the access keys that running programs may use: ${names}`,
  postponed: (entry, names) =>
    line`Warning: ${entry} is pending deletion, and does not follow the seed in: ${names}`,
};

const UNDECIDED_ADVICE =
  'This home has no record of what an earlier seed gave, so these differences remain. ' +
  'To make them follow the seed, and remove what it does not list, add the line ' +
  '"unrecorded: overwrite" to the seed and apply it again. To accept them, add "unrecorded: keep".';

/** One line for each entry, which may have several reports. */
function describe(reports: readonly SeedReport[], kind: Kind): string[] {
  const lines = [...Map.groupBy(reports, ({ entry }) => entry)].flatMap(([entry, ofEntry]) => {
    const names = new Set(ofEntry.flatMap((report) => report[kind] ?? []));
    return names.size > 0 ? WORDING[kind](entry, [...names].join(', ')) : [];
  });
  return shorten(lines);
}

function shorten(lines: readonly string[]): string[] {
  const more = lines.length - ENTRIES_SHOWN_MAX;
  const rest = more > 0 ? [`That also applies to ${more} more entries.`] : [];
  return [...lines.slice(0, ENTRIES_SHOWN_MAX), ...rest];
}

const formatEntry = ({ entry, names }: FoundEntry): string =>
  names.length > 0 ? `${entry} (${names.join(', ')})` : entry;

const LEFT_OVER = 'this is no longer in the seed, but works until you delete it';

/** No line is left out, because a later application would not repeat it. */
export const describeEntries = ({ recreated, leftOver }: EntryChanges): string[] => [
  ...recreated.map(
    (entry) => line`The seed has created a deleted entry again: ${formatEntry(entry)}`,
  ),
  ...leftOver.map((entry) => line`Warning: ${LEFT_OVER}: ${formatEntry(entry)}`),
];

export const listReplacedPolicies = (reports: readonly SeedReport[]): string[] => [
  ...new Set(reports.flatMap(({ replacedPolicies = [] }) => replacedPolicies)),
];

/** For a layer, each of these may lift a Deny of an earlier seed. */
export const warnOfReplacements = (reports: readonly SeedReport[]): string[] => [
  ...shorten(
    listReplacedPolicies(reports).map((policy) => line`Warning: this seed replaces ${policy}.`),
  ),
  ...describe(reports, 'replacedLabels'),
];

const ROOT_KEYS_ADVICE =
  'To withdraw the access keys of a root, give its account "accessKeys: []".';

export function describeChanges(reports: readonly SeedReport[]): string[] {
  const keptNames = reports.flatMap(({ kept = [] }) => kept);
  const hasRootKeys = keptNames.some((name) => splitName(name).field === 'accessKeys');
  const advice = hasRootKeys ? [ROOT_KEYS_ADVICE] : [];
  return [...describe(reports, 'changed'), ...describe(reports, 'kept'), ...advice];
}

/** The warnings that a part of the file is not in effect. */
export function warnOfDifferences(reports: readonly SeedReport[]): string[] {
  const undecided = describe(reports, 'undecided');
  const advice = undecided.length > 0 ? [UNDECIDED_ADVICE] : [];
  return [
    ...describe(reports, 'postponed'),
    ...describe(reports, 'spared'),
    ...undecided,
    ...advice,
  ];
}
