package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import java.security.NoSuchAlgorithmException;
import java.util.Arrays;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Predicate;
import keyspan.jce.bridge.CKK;
import keyspan.jce.bridge.CKM;
import keyspan.jce.bridge.Mechanism;

/** The kinds of keys. */
public enum Family {
  AES("AES", KeyType.AES, CKK.AES, CKM.AES_KEY_GEN),
  DESEDE("DESede", KeyType.DESEDE, CKK.DES3, CKM.DES3_KEY_GEN),
  GENERIC_SECRET(
      "GenericSecret", KeyType.GENERIC_SECRET, CKK.GENERIC_SECRET, CKM.GENERIC_SECRET_KEY_GEN),
  RSA("RSA", KeyType.RSA, CKK.RSA, CKM.RSA_PKCS_KEY_PAIR_GEN),
  EC("EC", KeyType.EC, CKK.EC, CKM.EC_KEY_PAIR_GEN),
  ED25519("EdDSA", KeyType.EC, CKK.EC_EDWARDS, CKM.EC_KEY_PAIR_GEN),
  ML_DSA("ML-DSA", KeyType.MLDSA, CKK.ML_DSA, CKM.CLOUDHSM_ML_DSA_KEY_PAIR_GEN);

  public final String algorithm;
  public final Mechanism generation;
  final KeyType keyType;
  final int number;

  Family(String algorithm, KeyType keyType, int number, int generation) {
    this.algorithm = algorithm;
    this.keyType = keyType;
    this.number = number;
    this.generation = Mechanism.of(generation);
  }

  public boolean isSecret() {
    return this == AES || this == DESEDE || this == GENERIC_SECRET;
  }

  /** Finds the family of one of Java's algorithm names. */
  public static Family named(String algorithm) throws NoSuchAlgorithmException {
    String name = algorithm.toUpperCase(Locale.ROOT);
    if (name.matches("HMACSHA(1|224|256|384|512)")) {
      return GENERIC_SECRET;
    }
    if (name.equals("ED25519")) {
      return ED25519;
    }
    return find(family -> family.algorithm.equalsIgnoreCase(name))
        .orElseThrow(() -> new NoSuchAlgorithmException("CloudHSM has no " + algorithm + " keys"));
  }

  static Optional<Family> find(Predicate<Family> test) {
    return Arrays.stream(values()).filter(test).findFirst();
  }
}
