import { expect, test } from 'vitest';
import { RuleSet } from '../../../src/protocol/rules/cloudhsm-rules.js';

test('a set has the rules of its client and mode, except those that an option lifts', () => {
  const jce = new RuleSet({ client: 'jce', isFips: true, options: { ecdhWithoutKdf: true } });
  const ids = ['fips-weak-hash', 'java-oaep-mgf', 'oaep-mgf', 'ecdh-without-kdf'] as const;
  expect(ids.filter((id) => jce.has(id))).toEqual(['fips-weak-hash', 'java-oaep-mgf']);
  const library = new RuleSet({ client: 'pkcs11', isFips: false });
  expect(ids.filter((id) => library.has(id))).toEqual(['oaep-mgf', 'ecdh-without-kdf']);
});
