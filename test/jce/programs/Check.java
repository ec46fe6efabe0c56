import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.KeyStoreWithAttributes;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyPairAttributesMap;
import java.nio.charset.StandardCharsets;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.Security;
import java.security.Signature;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Objects;
import java.util.concurrent.ThreadLocalRandom;
import javax.crypto.Cipher;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactory;

/** Assertions and keys for the programs in this folder. Each prints the checks that passed. */
final class Check {
  static final byte[] MESSAGE = "an order".getBytes(StandardCharsets.UTF_8);
  static final String HSM = CloudHsmProvider.PROVIDER_NAME;

  interface Step {
    void run() throws Exception;
  }

  private Check() {}

  static CloudHsmProvider addProvider() throws Exception {
    CloudHsmProvider provider = new CloudHsmProvider();
    Security.addProvider(provider);
    return provider;
  }

  /** Runs a check, and goes on if it fails. */
  static void check(String name, Step step) {
    try {
      step.run();
      System.out.println("ok " + name);
    } catch (Exception | AssertionError e) {
      System.out.println("FAILED " + name + ": " + e);
      e.printStackTrace();
    }
  }

  static void equal(Object expected, Object actual) {
    if (!Objects.deepEquals(expected, actual)) {
      throw new AssertionError("expected " + expected + ", got " + actual);
    }
  }

  static void fails(Class<? extends Exception> type, String message, Step step) {
    try {
      step.run();
    } catch (Exception e) {
      if (e.getClass() == type && String.valueOf(e.getMessage()).contains(message)) {
        return;
      }
      throw new AssertionError(
          "expected " + type.getSimpleName() + ": " + message + ", got " + e, e);
    }
    throw new AssertionError("expected " + type.getSimpleName() + ": " + message);
  }

  static byte[] random(int length) {
    byte[] bytes = new byte[length];
    ThreadLocalRandom.current().nextBytes(bytes);
    return bytes;
  }

  static KeyAttributesMap attributes(Object... pairs) throws AddAttributeException {
    KeyAttributesMap map = new KeyAttributesMap();
    for (int i = 0; i < pairs.length; i += 2) {
      map.put((KeyAttribute) pairs[i], pairs[i + 1]);
    }
    return map;
  }

  static SecretKey importSecret(String algorithm, byte[] value, Object... pairs) throws Exception {
    KeyAttributesMap map = attributes(pairs);
    map.put(KeyAttribute.VALUE, value);
    return SecretKeyFactory.getInstance(algorithm, HSM).generateSecret(map);
  }

  static KeyPair importPair(KeyPair pair) throws Exception {
    KeyFactory factory = KeyFactory.getInstance(pair.getPublic().getAlgorithm(), HSM);
    return new KeyPair(
        (PublicKey) factory.translateKey(pair.getPublic()),
        (PrivateKey) factory.translateKey(pair.getPrivate()));
  }

  static KeyPair generatePair(
      String algorithm, KeyAttributesMap publicKey, KeyAttributesMap privateKey) throws Exception {
    KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm, HSM);
    generator.initialize(new KeyPairAttributesMap(publicKey, privateKey));
    return generator.generateKeyPair();
  }

  static KeyStoreWithAttributes openStore() throws Exception {
    KeyStoreWithAttributes store = KeyStoreWithAttributes.getInstance(HSM);
    store.load(null, null);
    return store;
  }

  static byte[] sign(Signature signer, PrivateKey key, byte[] message) throws Exception {
    signer.initSign(key);
    signer.update(message);
    return signer.sign();
  }

  static boolean verify(Signature verifier, PublicKey key, byte[] message, byte[] signature)
      throws Exception {
    verifier.initVerify(key);
    verifier.update(message);
    return verifier.verify(signature);
  }

  static byte[] mac(Mac mac, Key key) throws Exception {
    mac.init(key);
    return mac.doFinal(MESSAGE);
  }

  static Cipher cipher(String name, String provider, int mode, Key key, AlgorithmParameterSpec spec)
      throws Exception {
    Cipher cipher = Cipher.getInstance(name, provider);
    cipher.init(mode, key, spec);
    return cipher;
  }
}
