import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.spec.GCMUnwrapKeySpec;
import com.amazonaws.cloudhsm.jce.provider.spec.IvUnwrapKeySpec;
import com.amazonaws.cloudhsm.jce.provider.spec.OAEPUnwrapKeySpec;
import java.io.ByteArrayOutputStream;
import java.security.Key;
import java.security.KeyPair;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import javax.crypto.AEADBadTagException;
import javax.crypto.BadPaddingException;
import javax.crypto.Cipher;
import javax.crypto.IllegalBlockSizeException;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.ShortBufferException;
import javax.crypto.spec.GCMParameterSpec;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.OAEPParameterSpec;
import javax.crypto.spec.PSource;
import javax.crypto.spec.SecretKeySpec;

/** Compares every cipher with SunJCE's. */
final class Ciphers {
  private static final String JDK = "SunJCE";
  private static final byte[] VALUE = Check.random(24);
  private static final SecretKey PLAIN_AES = new SecretKeySpec(VALUE, "AES");

  private Ciphers() {}

  static void run(KeyPair plainRsa, KeyPair rsa) throws Exception {
    SecretKey aes = Check.importSecret("AES", VALUE);
    SecretKey des = Check.importSecret("DESede", VALUE);
    for (String mode :
        List.of("ECB/NoPadding", "ECB/PKCS5Padding", "CBC/NoPadding", "CBC/PKCS5Padding")) {
      Check.check("AES/" + mode, () -> blocks("AES/" + mode, aes, 16));
      Check.check("DESede/" + mode, () -> blocks("DESede/" + mode, des, 8));
    }
    Check.check("AES/CTR/NoPadding", () -> blocks("AES/CTR/NoPadding", aes, 16));
    Check.check("AES/GCM/NoPadding", () -> gcm(aes));
    Check.check("AES key wrap", () -> keyWrap(aes));
    Check.check("RSA/ECB/PKCS1Padding", () -> rsa("PKCS1Padding", null, plainRsa, rsa, aes));
    Check.check(
        "RSA/ECB/NoPadding",
        () ->
            Check.equal(
                Check.cipher(
                        "RSA/ECB/NoPadding", JDK, Cipher.ENCRYPT_MODE, plainRsa.getPublic(), null)
                    .doFinal(VALUE),
                Check.cipher(
                        "RSA/ECB/NoPadding", Check.HSM, Cipher.ENCRYPT_MODE, rsa.getPublic(), null)
                    .doFinal(VALUE)));
    for (String hash : List.of("", "SHA-1", "SHA-224", "SHA-256", "SHA-384", "SHA-512")) {
      String padding = hash.isEmpty() ? "OAEPPadding" : "OAEPWith" + hash + "ANDMGF1Padding";
      String name = hash.isEmpty() ? "SHA-1" : hash;
      var spec =
          new OAEPParameterSpec(
              name, "MGF1", new MGF1ParameterSpec(name), PSource.PSpecified.DEFAULT);
      Check.check("RSA/ECB/" + padding, () -> rsa(padding, spec, plainRsa, rsa, aes));
      Check.check("RSAAESWrap/ECB/" + padding, () -> rsaAes(padding, spec, plainRsa, rsa, aes));
    }
  }

  /** The data is longer than one operation of the HSM, and the counter carries within it. */
  private static void blocks(String name, SecretKey key, int blockSize) throws Exception {
    byte[] data = Check.random(name.contains("PKCS5") || name.contains("CTR") ? 40_003 : 40_000);
    byte[] ones = new byte[blockSize];
    Arrays.fill(ones, (byte) -1);
    ones[0] = 0;
    IvParameterSpec iv = name.contains("ECB") ? null : new IvParameterSpec(ones);
    Key plain = new SecretKeySpec(VALUE, key.getAlgorithm());
    byte[] expected = Check.cipher(name, JDK, Cipher.ENCRYPT_MODE, plain, iv).doFinal(data);
    Cipher encryptor = Check.cipher(name, Check.HSM, Cipher.ENCRYPT_MODE, key, iv);
    Check.equal(expected, encryptor.doFinal(data));
    ByteArrayOutputStream parts = new ByteArrayOutputStream();
    parts.write(encryptor.update(data, 0, 5));
    parts.write(encryptor.update(data, 5, 20_000));
    parts.write(encryptor.doFinal(data, 20_005, data.length - 20_005));
    Check.equal(expected, parts.toByteArray());
    shortBuffers(encryptor, data, expected);
    Cipher decryptor = Check.cipher(name, Check.HSM, Cipher.DECRYPT_MODE, key, iv);
    Check.fails(
        ShortBufferException.class,
        "",
        () -> decryptor.doFinal(expected, 0, expected.length, new byte[9]));
    byte[] decrypted = new byte[data.length];
    decryptor.doFinal(expected, 0, expected.length, decrypted);
    Check.equal(data, decrypted);
    if (!name.contains("CTR")) {
      Check.fails(IllegalBlockSizeException.class, "", () -> decryptor.doFinal(new byte[3]));
    }
    if (name.contains("PKCS5")) {
      byte[] zeros =
          Check.cipher(name.replace("PKCS5", "No"), JDK, Cipher.ENCRYPT_MODE, plain, iv)
              .doFinal(new byte[blockSize]);
      Check.fails(BadPaddingException.class, "", () -> decryptor.doFinal(zeros));
    }
  }

  /** A call whose output does not fit has no effect, whichever call comes next. */
  private static void shortBuffers(Cipher cipher, byte[] data, byte[] expected) throws Exception {
    ByteArrayOutputStream parts = new ByteArrayOutputStream();
    parts.write(cipher.update(data, 0, 21));
    int size = cipher.getOutputSize(30);
    Check.fails(ShortBufferException.class, "", () -> cipher.update(data, 21, 30, new byte[1]));
    Check.equal(size, cipher.getOutputSize(30));
    parts.write(cipher.update(data, 21, 30));
    int rest = data.length - 51;
    Check.fails(ShortBufferException.class, "", () -> cipher.doFinal(data, 51, rest, new byte[1]));
    parts.write(cipher.doFinal(data, 51, rest));
    Check.equal(expected, parts.toByteArray());
  }

  private static void gcm(SecretKey key) throws Exception {
    String name = "AES/GCM/NoPadding";
    byte[] ignored = Check.random(12);
    Cipher encryptor =
        Check.cipher(name, Check.HSM, Cipher.ENCRYPT_MODE, key, new GCMParameterSpec(96, ignored));
    encryptor.updateAAD(VALUE);
    Check.fails(ShortBufferException.class, "", () -> encryptor.doFinal(VALUE, 0, 9, new byte[9]));
    byte[] sealed = encryptor.doFinal(Check.MESSAGE);
    Check.equal(false, Arrays.equals(ignored, encryptor.getIV()));
    var spec = new GCMParameterSpec(96, encryptor.getIV());
    for (Cipher decryptor :
        List.of(
            Check.cipher(name, JDK, Cipher.DECRYPT_MODE, PLAIN_AES, spec),
            Check.cipher(name, Check.HSM, Cipher.DECRYPT_MODE, key, spec))) {
      decryptor.updateAAD(VALUE);
      Check.equal(Check.MESSAGE, decryptor.doFinal(sealed));
      Check.fails(AEADBadTagException.class, "", () -> decryptor.doFinal(sealed));
    }
    Check.fails(
        IllegalBlockSizeException.class, "at most", () -> encryptor.doFinal(new byte[17_000]));
    Cipher wrapper = Check.cipher(name, Check.HSM, Cipher.WRAP_MODE, key, null);
    byte[] wrapped = wrapper.wrap(key);
    var wrapSpec = new GCMParameterSpec(128, wrapper.getIV());
    Check.equal(
        VALUE, Check.cipher(name, JDK, Cipher.DECRYPT_MODE, PLAIN_AES, wrapSpec).doFinal(wrapped));
    unwrap(
        name,
        key,
        new GCMUnwrapKeySpec(wrapSpec, Check.attributes(KeyAttribute.LABEL, "unwrapped")),
        wrapped,
        VALUE);
    Check.equal(true, Check.openStore().isKeyEntry("unwrapped"));
  }

  private static void keyWrap(SecretKey key) throws Exception {
    Map<String, String> names =
        Map.of(
            "NoPadding",
            "KW/NoPadding",
            "PKCS5Padding",
            "KW/PKCS5Padding",
            "ZeroPadding",
            "KWP/NoPadding");
    for (Map.Entry<String, String> padding : names.entrySet()) {
      String name = "AESWrap/ECB/" + padding.getKey();
      byte[] wrapped = Check.cipher(name, Check.HSM, Cipher.WRAP_MODE, key, null).wrap(key);
      Check.equal(
          Check.cipher("AES/" + padding.getValue(), JDK, Cipher.ENCRYPT_MODE, PLAIN_AES, null)
              .doFinal(VALUE),
          wrapped);
      unwrap(name, key, null, wrapped, VALUE);
    }
    byte[] value = Check.random(32);
    IvParameterSpec iv = new IvParameterSpec(Check.random(16));
    byte[] wrapped =
        Check.cipher("AES/CBC/NoPadding", JDK, Cipher.ENCRYPT_MODE, PLAIN_AES, iv).doFinal(value);
    unwrap(
        "AES/CBC/NoPadding", key, new IvUnwrapKeySpec(iv, new KeyAttributesMap()), wrapped, value);
  }

  private static void rsa(
      String padding, OAEPParameterSpec spec, KeyPair plain, KeyPair own, SecretKey aes)
      throws Exception {
    String name = "RSA/ECB/" + padding;
    Cipher decryptor = Check.cipher(name, JDK, Cipher.DECRYPT_MODE, plain.getPrivate(), spec);
    Check.equal(
        VALUE,
        decryptor.doFinal(
            Check.cipher(name, Check.HSM, Cipher.ENCRYPT_MODE, own.getPublic(), null)
                .doFinal(VALUE)));
    Check.equal(
        VALUE,
        decryptor.doFinal(
            Check.cipher(name, Check.HSM, Cipher.WRAP_MODE, own.getPublic(), null).wrap(aes)));
    byte[] encrypted =
        Check.cipher(name, JDK, Cipher.ENCRYPT_MODE, plain.getPublic(), spec).doFinal(VALUE);
    Check.equal(
        VALUE,
        Check.cipher(name, Check.HSM, Cipher.DECRYPT_MODE, own.getPrivate(), spec)
            .doFinal(encrypted));
    unwrap(
        name,
        own.getPrivate(),
        spec == null ? null : new OAEPUnwrapKeySpec(spec, new KeyAttributesMap()),
        encrypted,
        VALUE);
  }

  private static void rsaAes(
      String padding, OAEPParameterSpec spec, KeyPair plain, KeyPair own, SecretKey aes)
      throws Exception {
    String name = "RSAAESWrap/ECB/" + padding;
    byte[] wrapped =
        Check.cipher(name, Check.HSM, Cipher.WRAP_MODE, own.getPublic(), null).wrap(aes);
    byte[] temporary =
        Check.cipher("RSA/ECB/OAEPPadding", JDK, Cipher.DECRYPT_MODE, plain.getPrivate(), spec)
            .doFinal(wrapped, 0, 256);
    Cipher inner =
        Check.cipher(
            "AES/KWP/NoPadding",
            JDK,
            Cipher.DECRYPT_MODE,
            new SecretKeySpec(temporary, "AES"),
            null);
    Check.equal(VALUE, inner.doFinal(wrapped, 256, wrapped.length - 256));
    unwrap(name, own.getPrivate(), null, wrapped, VALUE);
  }

  private static void unwrap(
      String name, Key key, AlgorithmParameterSpec spec, byte[] wrapped, byte[] value)
      throws Exception {
    Key unwrapped =
        Check.cipher(name, Check.HSM, Cipher.UNWRAP_MODE, key, spec)
            .unwrap(wrapped, "HmacSHA256", Cipher.SECRET_KEY);
    Check.equal(
        Check.mac(Mac.getInstance("HmacSHA256", JDK), new SecretKeySpec(value, "HmacSHA256")),
        Check.mac(Mac.getInstance("HmacSHA256", Check.HSM), unwrapped));
  }
}
