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

/** Uses generated and imported keys of each kind. */
const USE_KEYS = `
import javax.crypto.*;
import javax.crypto.spec.*;

Provider hsm;

void sign(String name, KeyPair pair) throws Exception {
  var signature = java.security.Signature.getInstance(name, hsm);
  signature.initSign(pair.getPrivate());
  var made = signature.sign();
  signature.initVerify(pair.getPublic());
  if (!signature.verify(made)) throw new SignatureException(name);
}

void encrypt(String name, Key first, Key second) throws Exception {
  var cipher = Cipher.getInstance(name + "/ECB/NoPadding", hsm);
  cipher.init(Cipher.ENCRYPT_MODE, first);
  var encrypted = cipher.doFinal("sixteen letters.".getBytes());
  cipher.init(Cipher.DECRYPT_MODE, second);
  cipher.doFinal(encrypted);
}

void main() throws Exception {
  hsm = Security.getProvider("SunPKCS11").configure("java.cfg");
  KeyStore.getInstance("PKCS11", hsm).load(null, System.getenv("KEYSPAN_P11_PIN").toCharArray());
  var rsa = KeyPairGenerator.getInstance("RSA", hsm).generateKeyPair();
  sign("SHA256withRSA", rsa);
  encrypt("RSA", rsa.getPublic(), rsa.getPrivate());
  sign("SHA384withECDSA", KeyPairGenerator.getInstance("EC").generateKeyPair());
  var aes = KeyGenerator.getInstance("AES", hsm).generateKey();
  for (var key : List.of(aes, new SecretKeySpec(new byte[32], "AES"))) encrypt("AES", key, key);
  var hmac = KeyGenerator.getInstance("HmacSHA256", hsm).generateKey();
  for (var key : List.of(hmac, new SecretKeySpec(new byte[32], "HmacSHA256"))) {
    var mac = Mac.getInstance("HmacSHA256", hsm);
    mac.init(key);
    mac.doFinal(new byte[1]);
  }
}`;

const installed = new InstalledPackage();
afterAll(() => installed[Symbol.dispose]());

const run = (project: string, script: string): Promise<string> =>
  outputIn(project, ['bash', '-euc', `exec 2>&1\n${script}`], installed.withoutNpm);

test("the recipe for Java under CloudHSM's restrictions has no finding", async () => {
  expect(await run(installed.project(), RECIPE)).toContain(NO_FINDINGS);
}, 120_000);

test('its java.cfg causes no finding for a key of any kind', async () => {
  const project = installed.project();
  writeFileSync(join(project, 'Use.java'), USE_KEYS);
  const [, forHmac] = /keys, append `(.+)`/.exec(readFileSync(packageFile(PAGE), 'utf8')) ?? [];
  const use = `echo "${forHmac}" >> java.cfg\n  java Use.java`;
  expect(await run(project, RECIPE.replace('java Sign.java', use))).toContain(NO_FINDINGS);
}, 120_000);
