package letters;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyPairAttributesMapBuilder;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStore;
import java.security.Provider;
import java.security.Security;
import java.security.Signature;
import java.util.List;
import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanTest;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.services.kms.KmsClient;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.S3Exception;

@KeyspanTest
class LettersTest {
  private static final List<String> ZONES = List.of("a", "b", "c");

  @Test
  void lettersSurviveTheLossOfAnyHsm(Keyspan keyspan) {
    try (KmsClient kms = KmsClient.create()) {
      Letters letters = new Letters(kms, kms.createKey().keyMetadata().arn());
      for (String zone : ZONES) {
        byte[] letter = letters.encrypt("carol", zone);
        keyspan.hsm(zone).kill();
        assertEquals(zone, letters.decrypt("carol", letter));
        keyspan.hsm(zone).start();
      }
    }
  }

  @Test
  void theSendersRoleCannotReadLetters(Keyspan keyspan) {
    keyspan.seed(Path.of("seed.yaml"));
    String key;
    try (KmsClient root = KmsClient.create()) {
      key = root.describeKey(r -> r.keyId("alias/letters")).keyMetadata().arn();
    }
    keyspan.as("role/sender").setSystemProperties();
    try (KmsClient kms = KmsClient.create()) {
      Letters letters = new Letters(kms, key);
      byte[] letter = letters.encrypt("carol", "Come at eight.");
      assertThrows(RuntimeException.class, () -> letters.decrypt("carol", letter));
      assertTrue(keyspan.refusals().contains("kms:Decrypt"));
    }
  }

  @Test
  void disablingTheKeyLocksTheArchive() {
    try (KmsClient kms = KmsClient.create();
        S3Client s3 = S3Client.create()) {
      String key = kms.createKey().keyMetadata().arn();
      s3.createBucket(r -> r.bucket("archive"));
      s3.putObject(
          r -> r.bucket("archive").key("carol").serverSideEncryption("aws:kms").ssekmsKeyId(key),
          RequestBody.fromString("Come at eight."));
      kms.disableKey(r -> r.keyId(key));
      S3Exception refusal =
          assertThrows(
              S3Exception.class, () -> s3.getObject(r -> r.bucket("archive").key("carol")));
      assertEquals("KMS.DisabledException", refusal.awsErrorDetails().errorCode());
    }
  }

  @Test
  void sunPkcs11SurvivesTheLossOfAnyHsm(Keyspan keyspan) throws Exception {
    var token = keyspan.pkcs11();
    // a token key is on every HSM, whereas a session key would die with its HSM
    String config =
        """
        --name = letters
        library = "%s"
        slot = %d
        attributes(generate, *, *) = { CKA_TOKEN = true }
        attributes(generate, CKO_PRIVATE_KEY, *) = { CKA_SIGN = true CKA_EXTRACTABLE = false }
        """;
    Provider hsm =
        Security.getProvider("SunPKCS11").configure(config.formatted(token.module(), token.slot()));
    KeyStore.getInstance("PKCS11", hsm).load(null, token.pin().toCharArray());
    KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA", hsm);
    generator.initialize(2048);
    signWhileHsmsDie(keyspan, hsm, generator.generateKeyPair());
  }

  @Test
  void cloudHsmProviderSurvivesTheLossOfAnyHsm(Keyspan keyspan) throws Exception {
    // a JVM has one provider, which all tests share
    if (Security.getProvider(CloudHsmProvider.PROVIDER_NAME) == null) {
      Security.addProvider(new CloudHsmProvider());
    }
    Provider hsm = Security.getProvider(CloudHsmProvider.PROVIDER_NAME);
    KeyPairGenerator generator = KeyPairGenerator.getInstance("RSA", hsm);
    generator.initialize(
        new KeyPairAttributesMapBuilder()
            .withPublic(KeyAttribute.MODULUS_BITS, 2048)
            .withPublic(KeyAttribute.PUBLIC_EXPONENT, new byte[] {1, 0, 1})
            .withPublic(KeyAttribute.TOKEN, true)
            .withPrivate(KeyAttribute.TOKEN, true)
            .build());
    signWhileHsmsDie(keyspan, hsm, generator.generateKeyPair());
  }

  private static void signWhileHsmsDie(Keyspan keyspan, Provider hsm, KeyPair pair)
      throws Exception {
    byte[] letter = "a letter".getBytes(UTF_8);
    Signature verifier = Signature.getInstance("SHA256withRSA", "SunRsaSign");
    verifier.initVerify(pair.getPublic());
    for (String zone : ZONES) {
      keyspan.hsm(zone).kill();
      verifier.update(letter);
      assertTrue(verifier.verify(Letters.sign(hsm, pair.getPrivate(), letter)));
      keyspan.hsm(zone).start();
    }
  }
}
