// Shortens the report of a check to one screen. A Why or a Fix that is shown is always complete.
import { LIMITS } from '../../core/limits.js';
import { listCoverage } from '../analysis/coverage.js';
import { count, formatRemark, type Remark } from '../analysis/record-text.js';
import { formatFinding } from '../finding-text.js';
import { describeGroup, joinSubjects } from './group-text.js';
import {
  fitsScreen,
  formatBlocks,
  formatGroups,
  listBody,
  listOpening,
  listRecap,
  type Block,
} from './report-text.js';
import { listAllRemarks, listSections } from './sections.js';
import { groupByRule, type Group, type Verdict } from './verdict.js';

const REMARK_LINES_SHOWN = 2;
const SUBJECTS_SHOWN = 4;

/** the indentation of a call in a section's finding */
const CALL_MARGIN = 10;

const cut = (line: string, columns: number = LIMITS.p11_check_summary_columns): string =>
  line.length > columns ? `${line.slice(0, columns - 1)}…` : line;

const cutCall = (line: string): string => cut(line, LIMITS.p11_check_summary_columns - CALL_MARGIN);

function shortenRemark({ title, lines }: Remark): Remark {
  const more = lines.length - REMARK_LINES_SHOWN;
  return { title, lines: more > 1 ? [...lines.slice(0, -more), `… and ${more} more`] : lines };
}

/** Only the heading and the subjects. */
function formatBriefly(group: Group): Block {
  const brief = { ...describeGroup(group), seen: [joinSubjects(group)], why: [], fix: [] };
  return formatFinding(brief).map((line) => cut(line));
}

/** How many rules are shown in full, and how many after those briefly. The rest are counted. */
interface Sizes {
  readonly detailed: number;
  readonly brief: number;
}

function listShort(verdict: Verdict, { detailed, brief }: Sizes): Block[] {
  const groups = groupByRule(verdict.fresh);
  const findings = formatGroups(groups.slice(0, detailed), {
    cutCall,
    subjectsMax: SUBJECTS_SHOWN,
  });
  const others = groups.slice(detailed, detailed + brief).flatMap(formatBriefly);
  const unlisted = groups.length - detailed - brief;
  if (unlisted > 0) others.push(`… and ${count(unlisted, 'more finding')}`);
  return [
    listOpening(verdict),
    ...findings,
    others,
    listAllRemarks(verdict).map(shortenRemark).flatMap(formatRemark),
    listSections(verdict).flatMap((section) => [`${section.title}:`, cut(`  ${section.brief}`)]),
  ];
}

/** From the longest summary to the shortest, which still explains one rule. */
function* listSizes(rules: number): Iterable<Sizes> {
  for (let detailed = rules; detailed > 1; detailed--) yield { detailed, brief: rules - detailed };
  for (let brief = rules - 1; brief > 0; brief--) yield { detailed: 1, brief };
}

function shorten(verdict: Verdict, closing: readonly Block[]): Block[] {
  const withShortNotes = listBody(verdict, { cutCall }, formatRemark);
  if (fitsScreen([...withShortNotes, ...closing])) return withShortNotes;
  for (const sizes of listSizes(groupByRule(verdict.fresh).length)) {
    const body = listShort(verdict, sizes);
    if (fitsScreen([...body, ...closing])) return body;
  }
  return listShort(verdict, { detailed: 1, brief: 0 });
}

/**
 * A pipe has no screen to fit, so its summary ends with the recap of every finding.
 * @param ending the lines that explain the exit code
 */
export function formatSummary(
  verdict: Verdict,
  ending: Block,
  { isPiped = false } = {},
): { text: string; isWhole: boolean } {
  const coverage = listCoverage(verdict);
  // only the lists of programs and mechanisms are cut, and only they would change without names
  const withoutNames = listCoverage({ ...verdict, programs: {}, mechanisms: {} });
  const narrow = coverage.map((line) => (withoutNames.includes(line) ? line : cut(line)));
  const whole = listBody(verdict, { cutCall });
  const fits = fitsScreen([...whole, narrow, ending]);
  const body = fits ? whole : shorten(verdict, [narrow, ending]);
  return {
    text: formatBlocks(...body, isPiped && !fits ? listRecap(verdict) : [], narrow, ending),
    isWhole: fits && narrow.every((line) => coverage.includes(line)),
  };
}
