import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import {
  CALL_RULES,
  FIPS_RULES,
  MECHANISM_RULES,
  UNCERTAIN_RULES,
} from '../../../src/protocol/cloudhsm/call-rules.js';
import { SIZE_RULES, TEMPLATE_RULES } from '../../../src/protocol/cloudhsm/object-rules.js';
import {
  ALL_CLIENTS,
  type Client,
  type Rule,
  type RuleTable,
} from '../../../src/protocol/cloudhsm/rule.js';
import { RULES, RuleSet } from '../../../src/protocol/cloudhsm/rules.js';

const PAGE = packageFile('docs/cloudhsm-rules.md');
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
  api: 'the CloudHSM API',
};

const quoteNames = (text: string): string =>
  text.replaceAll(/\bCK?[A-Z]*_\w+(?:=\w+)?|(?:configure-\w+ )?--[a-z-]+/g, '`$&`');
const capitalize = (text: string): string =>
  text.replace(/^(?!hsm\d)./, (one) => one.toUpperCase());
const wrap = (text: string): string => text.replaceAll(/(.{1,125})(?: |$)/g, '  $1\n').trimEnd();

function formatRule([id, rule]: [string, Rule]): string {
  const { title, clients, outcome = 'refused', rv, reason, advice, source } = rule;
  const isForAll = clients.length === ALL_CLIENTS.length;
  const names = isForAll ? 'all clients' : clients.map((one) => CLIENTS[one]).join(', ');
  const code = rv && clients.includes('pkcs11') ? ` (\`CKR_${rv}\`)` : '';
  const result = `${capitalize(outcome)}${code} for ${names}`;
  const text = `${result}: ${quoteNames(`${reason}. ${advice}`)} *Source: ${source}.*`;
  return `- **${capitalize(quoteNames(title))}** (\`${id}\`).\n${wrap(text)}`;
}

test('the manual is generated from the rules; --update writes it', async () => {
  const page = readFileSync(PAGE, 'utf8').replaceAll(
    /(<!-- generated: (\w+) -->\n)[^]*?(?=<!-- end -->)/g,
    (_, start: string, name: string) =>
      `${start}\n${Object.entries(SECTIONS[name] ?? {})
        .map(formatRule)
        .join('\n')}\n\n`,
  );
  expect(Object.keys(RULES).filter((id) => !page.includes(`(\`${id}\`)`))).toEqual([]);
  await expect(page).toMatchFileSnapshot(PAGE);
});

test('a set has the rules of its client and mode, except those that an option lifts', () => {
  const jce = new RuleSet({ client: 'jce', isFips: true, options: { ecdhWithoutKdf: true } });
  const ids = ['fips-weak-hash', 'java-oaep-mgf', 'oaep-mgf', 'ecdh-without-kdf'] as const;
  expect(ids.filter((id) => jce.has(id))).toEqual(['fips-weak-hash', 'java-oaep-mgf']);
  const library = new RuleSet({ client: 'pkcs11', isFips: false });
  expect(ids.filter((id) => library.has(id))).toEqual(['oaep-mgf', 'ecdh-without-kdf']);
});
