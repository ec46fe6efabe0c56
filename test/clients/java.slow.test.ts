// Checks what the table in docs/reference/pkcs11.md says about Java, with Keyspan's module and
// with p11-kit's client.
// @module-tag jdk
// @module-tag p11-kit
// @module-tag long
import { readFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { clientVersion } from '../../src/native-files/client-module.js';
import { packageFile } from '../../src/core/package-file.js';
import { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { RecipeFolder } from '../support/manual/recipes.js';

let daemon: DaemonFixture;
let folder: RecipeFolder;
beforeAll(async () => {
  daemon = await DaemonFixture.start({ hsms: 1 });
  folder = new RecipeFolder(daemon.home.root);
});
afterAll(async () => {
  folder[Symbol.dispose]();
  await daemon[Symbol.asyncDispose]();
});

/** Pairs the start of each table row's name with the Java operation that uses that mechanism. */
const JAVA_OPERATIONS: readonly (readonly [string, string])[] = [
  ['RSA PKCS #1', 'cipher:RSA/ECB/PKCS1Padding'],
  ['RSA PKCS #1 with SHA-1', 'signature:SHA512withRSA'],
  ['RSA X.509', 'cipher:RSA/ECB/NoPadding'],
  ['RSA-PSS of a digest', 'signature:RSASSA-PSS'],
  ['RSA-PSS with the hash', 'signature:SHA256withRSASSA-PSS'],
  ['RSA-OAEP', 'cipher:RSA/ECB/OAEPWithSHA-256AndMGF1Padding'],
  ['ECDSA of a digest', 'signature:NONEwithECDSA'],
  ['ECDSA with the hash', 'signature:SHA384withECDSA'],
  ['EdDSA', 'signature:Ed25519'],
  ['ECDH', 'agreement:ECDH'],
  ['AES-ECB', 'cipher:AES/ECB/PKCS5Padding'],
  ['AES-CBC', 'cipher:AES/CBC/PKCS5Padding'],
  ['AES-CBC', 'cipher:AES/CTR/NoPadding'],
  ['AES-GCM', 'cipher:AES/GCM/NoPadding'],
  ['AES-CMAC', 'mac:AESCMAC'],
  ['HMAC', 'mac:HmacSHA256'],
  ['digests', 'digest:SHA-512'],
  ['wrapping with RSA PKCS #1', 'wrap:RSA/ECB/PKCS1Padding'],
  ['wrapping with AES-KEY-WRAP', 'wrap:AESWrap'],
];

const TRY = `
import java.security.*;
import java.security.spec.*;
import java.util.Arrays;
import javax.crypto.*;
import javax.crypto.spec.*;

public class Try {
  static final byte[] DATA = new byte[256];
  static Provider provider;
  static KeyPair rsa, ec;
  static SecretKey aes;

  public static void main(String[] args) throws Exception {
    provider = Security.getProvider("SunPKCS11").configure(args[0]);
    KeyStore.getInstance("PKCS11", provider).load(null, args[1].toCharArray());
    KeyPairGenerator pairs = KeyPairGenerator.getInstance("RSA", provider);
    pairs.initialize(2048);
    rsa = pairs.generateKeyPair();
    pairs = KeyPairGenerator.getInstance("EC", provider);
    pairs.initialize(256);
    ec = pairs.generateKeyPair();
    KeyGenerator keys = KeyGenerator.getInstance("AES", provider);
    keys.init(256);
    aes = keys.generateKey();
    for (String asked : Arrays.copyOfRange(args, 2, args.length)) {
      String[] parts = asked.split(":");
      boolean works;
      try {
        works = attempt(parts[0], parts[1]);
      } catch (GeneralSecurityException | ProviderException error) {
        works = false;
      }
      System.out.println("tried " + asked + " " + works);
    }
  }

  static boolean attempt(String kind, String name) throws Exception {
    boolean isRsa = name.contains("RSA");
    switch (kind) {
      case "cipher": {
        Cipher cipher = Cipher.getInstance(name, provider);
        byte[] data = Arrays.copyOf(DATA, name.endsWith("PKCS1Padding") ? 20 : 256);
        cipher.init(Cipher.ENCRYPT_MODE, isRsa ? rsa.getPublic() : aes);
        byte[] sealed = cipher.doFinal(data);
        AlgorithmParameters same = isRsa ? null : cipher.getParameters();
        cipher.init(Cipher.DECRYPT_MODE, isRsa ? rsa.getPrivate() : aes, same);
        return Arrays.equals(data, cipher.doFinal(sealed));
      }
      case "signature": {
        Signature signature = Signature.getInstance(name, provider);
        KeyPair pair = isRsa ? rsa : ec;
        if (name.equals("RSASSA-PSS")) {
          MGF1ParameterSpec mask = MGF1ParameterSpec.SHA256;
          signature.setParameter(new PSSParameterSpec("SHA-256", "MGF1", mask, 32, 1));
        }
        signature.initSign(pair.getPrivate());
        signature.update(DATA, 0, 32);
        byte[] made = signature.sign();
        signature.initVerify(pair.getPublic());
        signature.update(DATA, 0, 32);
        return signature.verify(made);
      }
      case "agreement": {
        KeyAgreement agreement = KeyAgreement.getInstance(name, provider);
        agreement.init(ec.getPrivate());
        agreement.doPhase(ec.getPublic(), true);
        return agreement.generateSecret().length == 32;
      }
      case "mac": {
        Mac mac = Mac.getInstance(name, provider);
        mac.init(new SecretKeySpec(DATA, 0, 32, name));
        return mac.doFinal(DATA).length > 0;
      }
      case "digest":
        return MessageDigest.getInstance(name, provider).digest(DATA).length > 0;
      default: {
        Cipher cipher = Cipher.getInstance(name, provider);
        cipher.init(Cipher.WRAP_MODE, isRsa ? rsa.getPublic() : aes);
        byte[] wrapped = cipher.wrap(new SecretKeySpec(DATA, 0, 32, "AES"));
        cipher.init(Cipher.UNWRAP_MODE, isRsa ? rsa.getPrivate() : aes);
        return cipher.unwrap(wrapped, "AES", Cipher.SECRET_KEY) != null;
      }
    }
  }
}`;

/**
 * Whether the table says that Java can use this mechanism. The module must support what Java
 * requests, unless Java has a workaround of its own.
 */
function isPromised(row: string, module: 'ours' | 'stock'): boolean {
  const lines = readFileSync(packageFile('docs/reference/pkcs11.md'), 'utf8').split('\n');
  const found = lines.filter((line) => line.startsWith(`| ${row}`));
  // take the row with the shortest name, because longer names may start with the same words
  const [line = ''] = found.sort((a, b) => a.indexOf(' |') - b.indexOf(' |'));
  const cells = line.split('|').map((cell) => cell.trim());
  const [, , old = '', wide = '', , java = ''] = cells;
  if (java === '' || java.startsWith('no')) return false;
  const stock = clientVersion()?.isWide ? wide : old;
  const carried = module === 'ours' ? 'yes' : stock;
  return java.includes('hashes itself') || carried.startsWith('yes');
}

test.each([
  ['ours', ''],
  ['stock', '--stock'],
] as const)('Java can do exactly what the table in the docs says: %s', (module, option) => {
  folder.write('Try.java', TRY);
  const asked = JAVA_OPERATIONS.map(([, what]) => what);
  const output = folder.run(
    `keyspan pkcs11 config java ${option} --out java.cfg
     java Try.java java.cfg "$KEYSPAN_P11_PIN" ${asked.join(' ')}`,
  );
  const tried = output.split('\n').filter((line) => line.startsWith('tried'));
  expect(tried).toEqual(
    JAVA_OPERATIONS.map(([row, what]) => `tried ${what} ${isPromised(row, module)}`),
  );
});

const DERIVE = `
import javax.crypto.*;
import javax.crypto.spec.*;

String derive(Provider provider, String hash) throws Exception {
  var parts = HKDFParameterSpec.ofExtract().addIKM(new byte[32]).addSalt(new byte[16]);
  var key = KDF.getInstance("HKDF-" + hash, provider)
      .deriveKey("AES", parts.thenExpand(new byte[] {1}, 32));
  var cipher = Cipher.getInstance("AES/ECB/NoPadding", provider);
  cipher.init(Cipher.ENCRYPT_MODE, key);
  return HexFormat.of().formatHex(cipher.doFinal(new byte[16]));
}

void main(String[] args) throws Exception {
  var token = Security.getProvider("SunPKCS11").configure("java.cfg");
  KeyStore.getInstance("PKCS11", token).load(null, args[0].toCharArray());
  for (var hash : List.of("SHA256", "SHA384", "SHA512")) {
    IO.println(derive(token, hash).equals(derive(Security.getProvider("SunJCE"), hash)));
  }
}`;

test("HKDF gives the same key as Java's own provider", () => {
  folder.write('Derive.java', DERIVE);
  const output = folder.run(`keyspan pkcs11 config java --out java.cfg > /dev/null
    java Derive.java "$KEYSPAN_P11_PIN"`);
  expect(output.match(/^(?:true|false)$/gm)).toEqual(['true', 'true', 'true']);
});
