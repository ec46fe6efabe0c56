import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfFixedInputData;
import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfParameterSpec;
import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.spec.IvUnwrapKeySpec;
import java.io.ByteArrayOutputStream;
import java.security.Key;
import java.security.KeyStore;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.IvParameterSpec;
import javax.crypto.spec.SecretKeySpec;

/** Each way in which the provider creates a key. */
final class NewKeys {
  private NewKeys() {}

  /** Creates one token key with this label, through this PKCS #11 call. */
  static String create(String call, String label) throws Exception {
    KeyAttributesMap map = Check.attributes(KeyAttribute.LABEL, label, KeyAttribute.TOKEN, true);
    switch (call) {
      case "C_GenerateKey" -> generate(map);
      case "C_GenerateKeyPair" ->
          Check.generatePair(
              "EC", Check.attributes(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_PRIME256), map);
      case "C_CreateObject" ->
          Check.importSecret(
              "AES", new byte[16], KeyAttribute.LABEL, label, KeyAttribute.TOKEN, true);
      case "C_UnwrapKey" -> unwrap(Check.random(16), map);
      case "C_DeriveKey" -> derive(map);
      case "C_CopyObject" -> store(label);
      default -> throw new IllegalArgumentException(call);
    }
    return "created";
  }

  static Key generate(KeyAttributesMap map) throws Exception {
    KeyGenerator generator = KeyGenerator.getInstance("AES", Check.HSM);
    map.put(KeyAttribute.SIZE, 128);
    generator.init(map);
    return generator.generateKey();
  }

  /** Without padding, any block is a wrapped key. */
  static Key unwrap(byte[] iv, KeyAttributesMap map) throws Exception {
    Key key = generate(new KeyAttributesMap());
    var spec = new IvUnwrapKeySpec(new IvParameterSpec(iv), map);
    return Check.cipher("AES/CBC/NoPadding", Check.HSM, Cipher.UNWRAP_MODE, key, spec)
        .unwrap(new byte[16], "AES", Cipher.SECRET_KEY);
  }

  private static void derive(KeyAttributesMap map) throws Exception {
    var base = Check.importSecret("AES", new byte[16], KeyAttribute.DERIVE, true);
    var input = new AesCmacKdfFixedInputData(8, new byte[] {7}, new byte[] {9});
    map.put(KeyAttribute.SIZE, 128);
    SecretKeyFactory.getInstance("AES", Check.HSM)
        .generateSecret(new AesCmacKdfParameterSpec(map, input, base));
  }

  private static void store(String label) throws Exception {
    KeyStore store = Check.openStore();
    store.setKeyEntry(label, new SecretKeySpec(new byte[16], "AES"), null, null);
    store.store(new ByteArrayOutputStream(), null);
  }
}
