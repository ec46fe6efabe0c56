// @module-tag jdk
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { loadRecipes } from '../../support/manual/recipes.js';
import { InstalledPackage, outputIn } from '../../support/programs/installed-project.js';

const PAGE = 'docs/guides/pkcs11.md';
const RECIPE = loadRecipes(PAGE)("Java under CloudHSM's restrictions");
const NO_FINDINGS = 'CloudHSM check (FIPS mode): no findings in';

const GENERATE_KEYS = `
import javax.crypto.*;

void main(String[] names) throws Exception {
  var provider = Security.getProvider("SunPKCS11").configure("java.cfg");
  var pin = System.getenv("KEYSPAN_P11_PIN").toCharArray();
  KeyStore.getInstance("PKCS11", provider).load(null, pin);
  KeyPairGenerator.getInstance("RSA", provider).generateKeyPair();
  for (var name : names) KeyGenerator.getInstance(name, provider).generateKey();
}`;

const installed = new InstalledPackage();
const project = installed.project();
afterAll(() => installed[Symbol.dispose]());

const run = (script: string): Promise<string> =>
  outputIn(project, ['bash', '-euc', `exec 2>&1\n${script}`], installed.withoutNpm);

test("the recipe for Java under CloudHSM's restrictions has no finding", async () => {
  expect(await run(RECIPE)).toContain(NO_FINDINGS);
}, 120_000);

test('its java.cfg causes no finding for a generated key of any kind', async () => {
  writeFileSync(join(project, 'Generate.java'), GENERATE_KEYS);
  const [, forHmac] = /also append `(.+)`/.exec(readFileSync(packageFile(PAGE), 'utf8')) ?? [];
  const generate = `echo "${forHmac}" >> java.cfg\n  java Generate.java AES HmacSHA256`;
  expect(await run(RECIPE.replace('java Sign.java', generate))).toContain(NO_FINDINGS);
}, 120_000);
