import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import type { AwsRuleId } from '../../../src/protocol/rules/aws-rules.js';
import type { RuleId } from '../../../src/protocol/rules/cloudhsm-rules.js';
import type { Rule } from '../../../src/protocol/rules/rule.js';

/** Returns a page with new lines between each `<!-- generated: NAME -->` and `<!-- end -->`. */
export const fillSections = (path: string, format: (name: string) => string[]): string =>
  readFileSync(packageFile(path), 'utf8').replaceAll(
    /(<!-- generated: (.+?) -->\n)[^]*?(?=<!-- end -->)/g,
    (_, start: string, name: string) => `${start}\n${format(name).join('\n')}\n\n`,
  );

/** Fails if the page differs from `text`, except that vitest's `--update` writes it instead. */
export async function expectCurrentPage(path: string, text: string): Promise<void> {
  const advice = `${path} is stale (scripts/generate-pages rewrites it)`;
  await expect(text).toMatchFileSnapshot(packageFile(path), advice);
}

/** Breaks text at spaces, and indents all lines but the first. */
export function wrap(text: string, at: { indent: number; columns: number }): string {
  const line = new RegExp(`(.{1,${at.columns}})(?: |$)`, 'g');
  return text.replaceAll(line, `$1\n${' '.repeat(at.indent)}`).trimEnd();
}

/** Turns a text of `--help` into a sentence in Markdown. */
export function formatHelpText(text: string): string {
  const code =
    /(`.+?`|(?<=: )(?:keyspan|eval) .+|(?<![\w-])--[a-z][\w-]*|[^\s"]*(?:[$_]|:\/\/)\S*\w)/;
  const marked = text
    .split(code)
    .map((part, at) => (at % 2 === 0 || part.startsWith('`') ? part : `\`${part}\``))
    .join('')
    .replaceAll(/\(docs\/(\w+\/([\w-]+\.md))\)/g, '([$2](../$1))');
  return marked.endsWith('…') ? marked : `${marked}.`;
}

export const capitalize = (text: string): string =>
  text.replace(/^(?!hsm\d|kill )./, (one) => one.toUpperCase());

export const quoteNames = (text: string): string =>
  text.replaceAll(
    /\bCK?[A-Z]*_\w+(?:=\w+)?|(?:configure-\w+ )?--[a-z-]+|\b(?:arn|cloudhsm|iam|kms):[\w:]+/g,
    '`$&`',
  );

/** Baselines contain titles, so these cannot be reworded. The manual shows the problem instead. */
const WITH_UNCLEAR_TITLE: ReadonlySet<string> = new Set<AwsRuleId | RuleId>([
  'certificate-storage',
  'default-no-use',
  'ec2-permission',
  'enforcement-login',
  'java-oaep-mgf',
  'mechanism-use',
  'missing-wait',
  'oaep-mgf',
  'ownership-permission',
  'parameter-partition',
  'permission-condition',
  'recreated-principal',
  'region-partition',
  'template-placeholder',
]);

/** Names in the headings of rules that `quoteNames` does not recognize. */
const OTHER_NAMES = /\b(?:Mode|CreateBucket|ObjectOwnership|s3:\w+|cluster mtls [\w-]+)\b/g;

/** Formats one of CloudHSM's or AWS's rules as a list item. The advice is left to the report. */
export function formatRuleItem(
  id: string,
  { title, problem, source }: Pick<Rule, 'title' | 'problem' | 'source'>,
  result: string,
): string {
  const heading = quoteNames(WITH_UNCLEAR_TITLE.has(id) ? problem : title);
  const text = `${result}. *Source: ${source}.*`;
  const lines = wrap(text, { indent: 2, columns: 125 });
  return `- **${capitalize(heading.replaceAll(OTHER_NAMES, '`$&`'))}** (\`${id}\`).\n  ${lines}`;
}
