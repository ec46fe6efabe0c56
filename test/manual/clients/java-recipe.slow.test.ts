// @module-tag jdk
// @module-tag long
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { packageFile } from '../../../src/core/package-file.js';
import { loadRecipes } from '../../support/manual/recipes.js';
import { InstalledPackage, outputIn } from '../../support/programs/installed-project.js';

const PAGE = 'docs/guides/pkcs11.md';
const PAGE_TEXT = readFileSync(packageFile(PAGE), 'utf8');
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

const afterLogin = (statements: string): string => `
import javax.crypto.*;
import javax.crypto.spec.*;

void main() throws Exception {
  var hsm = Security.getProvider("SunPKCS11").configure("java.cfg");
  KeyStore.getInstance("PKCS11", hsm).load(null, System.getenv("KEYSPAN_P11_PIN").toCharArray());
  ${statements}
}`;

const AGREE = afterLogin(`
  var pair = KeyPairGenerator.getInstance("EC", hsm).generateKeyPair();
  var agreement = KeyAgreement.getInstance("ECDH", hsm);
  agreement.init(pair.getPrivate());
  agreement.doPhase(pair.getPublic(), true);
  agreement.generateSecret();`);

const WRAP = afterLogin(`
  var pair = KeyPairGenerator.getInstance("RSA", hsm).generateKeyPair();
  var cipher = Cipher.getInstance("RSA/ECB/PKCS1Padding", hsm);
  cipher.init(Cipher.WRAP_MODE, pair.getPublic());
  var wrapped = cipher.wrap(KeyGenerator.getInstance("AES", hsm).generateKey());
  cipher.init(Cipher.UNWRAP_MODE, pair.getPrivate());
  cipher.unwrap(wrapped, "AES", Cipher.SECRET_KEY);`);

const COUNT = afterLogin(`
  var key = KeyGenerator.getInstance("AES", hsm).generateKey();
  var counter = new IvParameterSpec("0123456789abcdef".getBytes());
  var cipher = Cipher.getInstance("AES/CTR/NoPadding", hsm);
  cipher.init(Cipher.ENCRYPT_MODE, key, counter);
  var encrypted = cipher.doFinal(new byte[32]);
  cipher.init(Cipher.DECRYPT_MODE, key, counter);
  cipher.doFinal(encrypted);`);

const installed = new InstalledPackage();
afterAll(() => installed[Symbol.dispose]());

const run = (project: string, script: string): Promise<string> =>
  outputIn(project, ['bash', '-euc', `exec 2>&1\n${script}`], installed.withoutNpm);

test("the recipe for Java under CloudHSM's restrictions has no finding", async () => {
  expect(await run(installed.project(), RECIPE)).toContain(NO_FINDINGS);
}, 120_000);

/** Runs the recipe with another program. */
function check(program: string, recipe = RECIPE): Promise<string> {
  const project = installed.project();
  writeFileSync(join(project, 'Other.java'), program);
  return run(project, recipe.replace('java Sign.java', 'java Other.java'));
}

test('its java.cfg causes no finding for a key of any kind', async () => {
  expect(await check(USE_KEYS)).toContain(NO_FINDINGS);
}, 120_000);

test('a program that reads a shared secret still fails', async () => {
  await expect(check(AGREE)).rejects.toThrow(/Refused \[/);
}, 120_000);

test("the page's entry lets a generated key be wrapped, but not in FIPS mode", async () => {
  const [entry] = /attributes\(generate, \*, CKK_AES.*}/.exec(PAGE_TEXT) ?? [];
  const recipe = RECIPE.replace(/attributes\(.*}/, entry ?? '');
  await expect(check(WRAP, recipe)).rejects.toThrow('Refused [fips-rsa-pkcs]');
  const withoutFips = recipe.replace('keyspan check', 'keyspan check --no-fips');
  expect(await check(WRAP, withoutFips)).toContain('no findings in');
}, 120_000);

test('the advice on a call that Java makes by itself leads to a check without findings', async () => {
  const plain = RECIPE.replace('--pkcs11-profile cloudhsm', '');
  await expect(check(COUNT, plain)).rejects.toThrow(/--cloudhsm,\s+and\s+load/);
  const library = '$KEYSPAN_CLOUDHSM_PREFIX/lib/libcloudhsm_pkcs11.so';
  const advised = RECIPE.replace('--pkcs11-profile cloudhsm', '--cloudhsm').replace(
    '> java.cfg',
    () => `| sed "s|^library.*|library = ${library}|" > java.cfg`,
  );
  expect(await check(COUNT, advised)).toContain(NO_FINDINGS);
  expect(await check(COUNT)).toContain(NO_FINDINGS);
}, 120_000);
