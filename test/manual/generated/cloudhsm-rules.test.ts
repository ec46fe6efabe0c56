import { expect, test } from 'vitest';
import {
  CALL_RULES,
  FIPS_RULES,
  MECHANISM_RULES,
  UNCERTAIN_RULES,
} from '../../../src/protocol/rules/call-rules.js';
import { SIZE_RULES, TEMPLATE_RULES } from '../../../src/protocol/rules/object-rules.js';
import {
  ALL_CLIENTS,
  type Client,
  type Rule,
  type RuleTable,
} from '../../../src/protocol/rules/rule.js';
import { RULES } from '../../../src/protocol/rules/cloudhsm-rules.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  formatRuleItem,
  quoteNames,
} from '../../support/manual/generated-page.js';

const PAGE = 'docs/reference/cloudhsm-rules.md';
const SECTIONS: Readonly<Record<string, RuleTable>> = {
  templates: TEMPLATE_RULES,
  sizes: SIZE_RULES,
  mechanisms: MECHANISM_RULES,
  calls: CALL_RULES,
  fips: FIPS_RULES,
  uncertain: UNCERTAIN_RULES,
};
const CLIENTS: Readonly<Record<Client, string>> = {
  pkcs11: 'PKCS #11',
  jce: 'JCE',
  openssl: 'OpenSSL',
  cli: 'the CLI',
};

function describeOutcome({ clients, outcome, rv }: Rule): string[] {
  // the introduction of their section says what happens
  if (outcome === 'uncertain') return [];
  if (outcome === 'different') return ['Not refused, but the result differs'];
  const hasCode = rv && clients.includes('pkcs11');
  const refusal = hasCode ? `Refused with \`CKR_${rv}\`` : 'The call is refused';
  return [outcome === 'tolerated' ? `${refusal}, which programs usually expect` : refusal];
}

function formatRule([id, rule]: [string, Rule]): string {
  const isForAll = rule.clients.length === ALL_CLIENTS.length;
  const names = isForAll ? 'all' : rule.clients.map((client) => CLIENTS[client]).join(', ');
  const reason = capitalize(quoteNames(rule.reason));
  // the page's introduction gives the default
  const clients = names === CLIENTS.pkcs11 ? [] : [`Clients: ${names}`];
  const sentences = [reason, ...describeOutcome(rule), ...clients];
  return formatRuleItem(id, rule, sentences.join('. '));
}

test('the manual is generated from the rules', async () => {
  const page = fillSections(PAGE, (name) => Object.entries(SECTIONS[name] ?? {}).map(formatRule));
  expect(Object.keys(RULES).filter((id) => !page.includes(`(\`${id}\`)`))).toEqual([]);
  await expectCurrentPage(PAGE, page);
});
