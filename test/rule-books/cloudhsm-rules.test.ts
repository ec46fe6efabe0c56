import { expect, test } from 'vitest';
import {
  CALL_RULES,
  FIPS_RULES,
  MECHANISM_RULES,
  UNCERTAIN_RULES,
} from '../../src/rule-books/call-rules.js';
import { SIZE_RULES, TEMPLATE_RULES } from '../../src/rule-books/object-rules.js';
import { ALL_CLIENTS, type Client, type Rule, type RuleTable } from '../../src/rule-books/rule.js';
import { RULES, RuleSet } from '../../src/rule-books/cloudhsm-rules.js';
import {
  capitalize,
  expectCurrentPage,
  fillSections,
  formatRuleItem,
  quoteNames,
} from '../support/manual/generated-page.js';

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

function formatRule([id, rule]: [string, Rule]): string {
  const { clients, outcome = 'refused', rv } = rule;
  const isForAll = clients.length === ALL_CLIENTS.length;
  const names = isForAll ? 'all clients' : clients.map((one) => CLIENTS[one]).join(', ');
  const code = rv && clients.includes('pkcs11') ? ` (\`CKR_${rv}\`)` : '';
  const result = `${capitalize(outcome)}${code} for ${names}: ${quoteNames(rule.reason)}`;
  return formatRuleItem(id, rule, result);
}

test('the manual is generated from the rules', async () => {
  const page = fillSections(PAGE, (name) => Object.entries(SECTIONS[name] ?? {}).map(formatRule));
  expect(Object.keys(RULES).filter((id) => !page.includes(`(\`${id}\`)`))).toEqual([]);
  await expectCurrentPage(PAGE, page);
});

test('a set has the rules of its client and mode, except those that an option lifts', () => {
  const jce = new RuleSet({ client: 'jce', isFips: true, options: { ecdhWithoutKdf: true } });
  const ids = ['fips-weak-hash', 'java-oaep-mgf', 'oaep-mgf', 'ecdh-without-kdf'] as const;
  expect(ids.filter((id) => jce.has(id))).toEqual(['fips-weak-hash', 'java-oaep-mgf']);
  const library = new RuleSet({ client: 'pkcs11', isFips: false });
  expect(ids.filter((id) => library.has(id))).toEqual(['oaep-mgf', 'ecdh-without-kdf']);
});
