import { formatXml, QUERY_XML, REST_XML, UNWRAPPED, type XmlFields } from '../../core/text/xml.js';
import type { Remark } from '../analysis/record-text.js';

export interface TestCase {
  readonly name: string;
  readonly ms?: number | undefined;
  readonly failure?: { readonly message: string; readonly text: string } | undefined;
  /** why it is skipped */
  readonly skipped?: string | undefined;
  readonly output?: string | undefined;
}

/** A remark is a skipped test, so that CI shows it. */
export const toSkippedCase = ({ title, lines }: Remark): TestCase => ({
  name: title,
  skipped: title,
  output: lines.join('\n'),
});

/** Repeats the elements of a list, and replaces the characters that XML forbids. */
const JUNIT_XML = { ...REST_XML, escape: QUERY_XML.escape };

/** Writes an element's name with its attributes, as `formatXml` takes it. */
const tag = (name: string, attributes: Readonly<Record<string, string | number>>): string =>
  Object.entries(attributes).reduce(
    (text, [key, value]) => `${text} ${key}="${JUNIT_XML.escape(String(value))}"`,
    name,
  );

export function formatJunitSuite(command: string, cases: readonly TestCase[]): string {
  const toElement = ({ name, ms = 0, failure, skipped, output }: TestCase): XmlFields => ({
    [tag('testcase', {
      classname: `keyspan.${command.replace(' ', '.')}`,
      name,
      time: ms / 1_000,
    })]: {
      ...(failure && { [tag('failure', { message: failure.message })]: failure.text }),
      ...(skipped !== undefined && { [tag('skipped', { message: skipped })]: '' }),
      'system-out': output,
    },
  });
  const suite = tag('testsuite', {
    name: `keyspan ${command}`,
    tests: cases.length,
    failures: cases.filter(({ failure }) => failure).length,
    skipped: cases.filter(({ skipped }) => skipped !== undefined).length,
  });
  const elements = { [UNWRAPPED]: cases.map(toElement) };
  return `${formatXml({ testsuites: { [suite]: elements } }, JUNIT_XML)}\n`;
}
