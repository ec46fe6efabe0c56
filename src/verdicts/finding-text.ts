// The layout of a finding, which all reports share.
import { printable } from '../core/text/printable-text.js';

/** Each list has one line per element. A line that begins with spaces keeps its indentation. */
export interface FindingText {
  /** how serious the finding is, such as Failed or Advice */
  readonly severity: string;
  /** the id of the rule, clause or failure */
  readonly id: string;
  /** what is wrong, in words that can be understood alone */
  readonly title: string;
  readonly seen: readonly string[];
  /** why it matters */
  readonly why: readonly string[];
  readonly fix: readonly string[];
}

const LABEL_COLUMNS = '  Seen: '.length;

export const indent = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

export function formatHeading({ severity, id, title }: FindingText): string {
  return printable(`${severity} [${id}]: ${title}`);
}

function formatPart(label: string, lines: readonly string[]): string[] {
  return lines.map((line, index) => {
    const margin = index === 0 ? `  ${label}:` : '';
    return `${margin.padEnd(LABEL_COLUMNS)}${printable(line)}`.trimEnd();
  });
}

/** Escapes each line, so that users' text cannot pass for a part of the report. */
export function formatFinding(finding: FindingText): string[] {
  return [
    formatHeading(finding),
    ...formatPart('Seen', finding.seen),
    ...formatPart('Why', finding.why),
    ...formatPart('Fix', finding.fix),
  ];
}

/** @param reasons clauses that can follow "because", such as "2 rows failed" */
export function explainExitCode(code: number, reasons: readonly string[]): string {
  const explanation =
    reasons.length > 2
      ? `for ${reasons.length} reasons: ${reasons.join('; ')}`
      : `because ${reasons.join(', and because ')}`;
  return printable(`The exit code is ${code} ${explanation}.`);
}
