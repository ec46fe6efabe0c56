import { expect, test } from 'vitest';
import type { AwsRule } from '../../../src/protocol/rules/aws-rule.js';
import { AWS_RULES } from '../../../src/protocol/rules/aws-rules.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  formatRuleItem,
  quoteNames,
} from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/aws-differences.md';

function formatRule([id, rule]: [string, AwsRule]): string {
  const codes = rule.error?.replaceAll(/[A-Z]\w+/g, '`$&`');
  const result = codes ? `Refused with ${codes}` : capitalize(quoteNames(rule.reason));
  return formatRuleItem(id, rule, rule.doubt ? `${result}. The rule is off by default` : result);
}

test('the manual is generated from the rules', async () => {
  const page = fillSections(PAGE, (name) =>
    Object.entries(AWS_RULES)
      .filter(([, { kind, outcome = kind }]) => outcome === name)
      .map(formatRule),
  );
  expect(Object.keys(AWS_RULES).filter((id) => !page.includes(`(\`${id}\`)`))).toEqual([]);
  await expectCurrentPage(PAGE, page);
});
