import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.InvalidKeyException;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.Signature;
import java.security.SignatureException;
import javax.crypto.Cipher;
import javax.crypto.KeyGenerator;

/** What a cluster of hsm1.medium in FIPS mode refuses for good, and so must not call throttling. */
public final class ClusterRules {
  private static final String FIPS = "FIPS mode";
  private static final String V1_5 = "RSA/ECB/PKCS1Padding";

  private ClusterRules() {}

  public static void main(String[] args) throws Exception {
    Check.addProvider();
    KeyPair rsa = KeyPairGenerator.getInstance("RSA", Check.HSM).generateKeyPair();
    Check.check("a weak hash", ClusterRules::weakHash);
    Check.check("encryption with v1.5", () -> encryption(rsa));
    Check.check("decryption with v1.5", () -> decryption(rsa));
    Check.check("wrapping with v1.5", () -> wrapping(rsa));
    Check.check("triple DES", ClusterRules::tripleDes);
    Check.check("an IV of zeros", () -> NewKeys.unwrap(new byte[16], Check.attributes()));
    Check.check("too many session keys", ClusterRules::sessionKeys);
  }

  private static void weakHash() throws Exception {
    var curve = Check.attributes(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_PRIME384);
    KeyPair pair = Check.generatePair("EC", curve, Check.attributes());
    Signature signer = Signature.getInstance("SHA256withECDSA", Check.HSM);
    Check.fails(
        SignatureException.class, FIPS, () -> Check.sign(signer, pair.getPrivate(), Check.MESSAGE));
  }

  private static void encryption(KeyPair rsa) throws Exception {
    Cipher cipher = Check.cipher(V1_5, Check.HSM, Cipher.ENCRYPT_MODE, rsa.getPublic(), null);
    Check.fails(InternalException.class, FIPS, () -> cipher.doFinal(Check.MESSAGE));
  }

  /** Its return value is that of bad padding. */
  private static void decryption(KeyPair rsa) throws Exception {
    Cipher cipher = Check.cipher(V1_5, Check.HSM, Cipher.DECRYPT_MODE, rsa.getPrivate(), null);
    Check.fails(InternalException.class, FIPS, () -> cipher.doFinal(new byte[256]));
  }

  private static void wrapping(KeyPair rsa) throws Exception {
    Cipher cipher = Check.cipher(V1_5, Check.HSM, Cipher.WRAP_MODE, rsa.getPublic(), null);
    Check.fails(
        InvalidKeyException.class, FIPS, () -> cipher.wrap(NewKeys.generate(Check.attributes())));
  }

  private static void tripleDes() throws Exception {
    KeyGenerator generator = KeyGenerator.getInstance("DESede", Check.HSM);
    generator.init(192);
    Check.fails(InternalException.class, FIPS, generator::generateKey);
  }

  private static void sessionKeys() {
    Check.fails(
        InternalException.class,
        "at most 1024 session keys",
        () -> {
          for (int i = 0; i <= 1024; i++) {
            NewKeys.generate(Check.attributes());
          }
        });
  }
}
