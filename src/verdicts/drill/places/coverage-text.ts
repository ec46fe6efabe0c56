// The line in which a drill says what it has not tried.
import { printable } from '../../../core/text/printable-text.js';
import { count } from '../../analysis/record-text.js';
import { nameCall } from '../call-names.js';
import type { DrillReport } from '../rows.js';
import type { UntriedPlace, UntriedReason } from './coverage.js';

/** how many calls or places are named for each reason. The JSON report has all */
const NAMES_SHOWN = 3;

const PARTIAL = 'The result is partial. To try more, raise --max-runs.';
const OTHER_CODE = 'code that the normal run does not reach';
const KMS_CREATIONS = /^kms:(?:Create(?:Key|Alias|Grant)|ReplicateKey)$/;

const formatCall = ({ call, java }: UntriedPlace): string =>
  printable(nameCall(call, { isJava: java }));

function formatPlace(place: UntriedPlace): string {
  const { failure, key, process } = place;
  const words = [
    failure,
    'at',
    formatCall(place),
    key && `with ${key}`,
    process && `in ${process}`,
  ];
  return words.filter(Boolean).join(' ');
}

export function formatNames(all: readonly string[]): string {
  const names = [...new Set(all)];
  const hidden = names.length - NAMES_SHOWN;
  return names.slice(0, NAMES_SHOWN).join(', ') + (hidden > 0 ? ` and ${hidden} more` : '');
}

const listPlaces = (places: UntriedPlace[]): string => formatNames(places.map(formatPlace));
const listCalls = (places: UntriedPlace[]): string => formatNames(places.map(formatCall));

function describeSetUp(places: UntriedPlace[]): string {
  const calls = `${listCalls(places)} in the tests' set-up and tear-down`;
  const creates = places.some(({ call }) => KMS_CREATIONS.test(call));
  const spared = creates ? `${calls}, and not-yet-visible for what is created there` : calls;
  return `${spared}, which --include-set-up adds`;
}

/** The places that were not reached or are inconclusive have rows that say so. */
const DESCRIPTIONS: Partial<Record<UntriedReason, (places: UntriedPlace[]) => string>> = {
  'after-failure': ({ length }) =>
    `${count(length, 'place')} of the failures that have already failed the drill, ` +
    'which --exhaustive adds',
  'no-run': listPlaces,
  unseen: (places) => `further keys and processes of ${listCalls(places)}`,
  'start-up': (places) => `${listCalls(places)} while the server starts`,
  'own-fault': (places) => `${listCalls(places)} where the command injects its own faults`,
  kit: (places) => `short pages for ${listCalls(places)} of the kit's own clients`,
  'set-up': describeSetUp,
  'no-failure': (places) => `${listCalls(places)}, which no failure can hit`,
};

export function formatUntried(report: DrillReport): string {
  const { places, untried, leftOut = [], varyingWork = [], selection } = report;
  const byReason = Map.groupBy(untried, ({ reason }): string => reason);
  const ofPlaces = Object.entries(DESCRIPTIONS).flatMap(([reason, describe]) => {
    const ofReason = byReason.get(reason);
    return ofReason ? describe(ofReason) : [];
  });
  const describeAny = (names: readonly string[], describe: (list: string) => string): string[] =>
    names.length > 0 ? [describe(printable(formatNames(names)))] : [];
  const grouped = places.grouped.map(({ call }) => nameCall(call));
  const varying = varyingWork.map((call) => nameCall(call));
  const parts = [
    ...ofPlaces,
    ...describeAny(grouped, (calls) => `most of the similar keys or processes of ${calls}`),
    ...(places.hasUnknownProcesses ? ['each of the processes that Keyspan could not find'] : []),
    ...describeAny(varying, (calls) => `a loss of ${calls}, whose count varies from run to run`),
    ...describeAny(selection?.ignored ?? [], (programs) => `${programs}, which --program left out`),
    ...describeAny(leftOut, (failures) => `${failures}, which --severe adds`),
    OTHER_CODE,
  ];
  return `Not tried: ${parts.join('; ')}.${report.partial ? ` ${PARTIAL}` : ''}`;
}
