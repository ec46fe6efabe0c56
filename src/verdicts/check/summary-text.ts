// Shortens the report of a check to one screen. A Why or a Fix that is shown is always complete.
import { LIMITS } from '../../core/limits.js';
import { count, formatRemark, type Remark } from '../analysis/record-text.js';
import { formatFinding } from '../finding-text.js';
import { describeGroup, joinSubjects } from './group-text.js';
import {
  formatGroup,
  listBody,
  listClosing,
  listOpening,
  listRecap,
  toLines,
  type Block,
} from './report-text.js';
import { listAllRemarks, listSections } from './sections.js';
import { groupByRule, type Group, type Verdict } from './verdict.js';

const REMARK_LINES_SHOWN = 2;
const SUBJECTS_SHOWN = 4;

const isTooWide = (line: string): boolean => line.length > LIMITS.p11_check_summary_columns;

const cut = (line: string): string =>
  isTooWide(line) ? `${line.slice(0, LIMITS.p11_check_summary_columns - 1)}…` : line;

/** One line is left to say where the whole report is. */
const fitsScreen = (blocks: readonly Block[]): boolean =>
  toLines(blocks).length < LIMITS.p11_check_summary_lines;

function shortenRemark({ title, lines }: Remark): Remark {
  const more = lines.length - REMARK_LINES_SHOWN;
  return { title, lines: more > 1 ? [...lines.slice(0, -more), `… and ${more} more`] : lines };
}

/** Only the heading and the subjects. */
function formatBriefly(group: Group): Block {
  const brief = { ...describeGroup(group), seen: [joinSubjects(group)], why: [], fix: [] };
  return formatFinding(brief).map(cut);
}

/** How many rules are shown in full, and how many after those briefly. The rest are counted. */
interface Sizes {
  readonly detailed: number;
  readonly brief: number;
}

function listShort(verdict: Verdict, { detailed, brief }: Sizes): Block[] {
  const groups = groupByRule(verdict.fresh);
  const findings = groups
    .slice(0, detailed)
    .map((group, at) =>
      formatGroup(group, { earlier: groups.slice(0, at), subjectsMax: SUBJECTS_SHOWN }),
    );
  const others = groups.slice(detailed, detailed + brief).flatMap(formatBriefly);
  const unlisted = groups.length - detailed - brief;
  if (unlisted > 0) others.push(`… and ${count(unlisted, 'more rule')}`);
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
  const withShortNotes = listBody(verdict, formatRemark);
  if (fitsScreen([...withShortNotes, ...closing])) return withShortNotes;
  for (const sizes of listSizes(groupByRule(verdict.fresh).length)) {
    const body = listShort(verdict, sizes);
    if (fitsScreen([...body, ...closing])) return body;
  }
  return listShort(verdict, { detailed: 1, brief: 0 });
}

/**
 * A pipe has no screen to fit, so it also gets the recap, with every rule.
 * @param ending the lines that explain the exit code
 */
export function formatSummary(
  verdict: Verdict,
  ending: Block,
  { isPiped = false } = {},
): { text: string; isWhole: boolean } {
  const closing = listClosing(verdict, ending);
  const whole = listBody(verdict);
  const body = fitsScreen([...whole, ...closing]) ? whole : shorten(verdict, closing);
  const lines = toLines([...body, isPiped ? listRecap(verdict) : [], ...closing]);
  const narrow = lines.map(({ text, unbounded }) => (unbounded ? cut(text) : text));
  const losesNames = lines.some(({ text, unbounded }) => unbounded === 'names' && isTooWide(text));
  return { text: narrow.join('\n'), isWhole: body === whole && !losesNames };
}
