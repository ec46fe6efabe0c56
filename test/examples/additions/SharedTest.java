package letters;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import software.amazon.awssdk.auth.credentials.AwsBasicCredentials;
import software.amazon.awssdk.awscore.client.builder.AwsClientBuilder;
import software.amazon.awssdk.core.SdkBytes;
import software.amazon.awssdk.core.sync.RequestBody;
import software.amazon.awssdk.regions.Region;
import software.amazon.awssdk.services.kms.KmsClient;
import software.amazon.awssdk.services.kms.model.KmsInvalidStateException;
import software.amazon.awssdk.services.s3.S3Client;
import software.amazon.awssdk.services.s3.model.GetObjectRequest;
import software.amazon.awssdk.services.s3.model.S3Exception;

/** Added to the example for Java. These tests use the installation that SHARED_* describe. */
class SharedTest {
  private final KmsClient kms = connect(KmsClient.builder());

  private static <C> C connect(AwsClientBuilder<?, C> builder) {
    builder.endpointOverride(URI.create(System.getenv("SHARED_ENDPOINT")));
    builder.region(Region.US_EAST_1);
    builder.credentialsProvider(() -> AwsBasicCredentials.create("test", "test"));
    return builder.build();
  }

  private void waitFor(String store, String wanted) throws InterruptedException {
    String state = "CONNECTING";
    for (int i = 0; i < 600 && state.endsWith("ING"); i++) {
      Thread.sleep(100);
      var found = kms.describeCustomKeyStores(r -> r.customKeyStoreId(store));
      state = found.customKeyStores().get(0).connectionStateAsString();
    }
    assertEquals(wanted, state);
  }

  @Test
  void anObjectNeedsItsKeyStore() throws Exception {
    String store =
        kms.createCustomKeyStore(
                r ->
                    r.customKeyStoreName("java")
                        .cloudHsmClusterId(System.getenv("SHARED_CLUSTER"))
                        .trustAnchorCertificate(System.getenv("SHARED_TRUST_ANCHOR"))
                        .keyStorePassword(System.getenv("SHARED_PASSWORD")))
            .customKeyStoreId();
    kms.connectCustomKeyStore(r -> r.customKeyStoreId(store));
    waitFor(store, "CONNECTED");
    String key =
        kms.createKey(r -> r.origin("AWS_CLOUDHSM").customKeyStoreId(store)).keyMetadata().arn();

    S3Client s3 = connect(S3Client.builder());
    var place = GetObjectRequest.builder().bucket("java").key("to carol/1+1.txt").build();
    s3.createBucket(r -> r.bucket("java"));
    s3.putObject(
        r -> r.bucket("java").key(place.key()).serverSideEncryption("aws:kms").ssekmsKeyId(key),
        RequestBody.fromString("a letter"));
    var found = s3.getObjectAsBytes(place);
    assertEquals("a letter", found.asUtf8String());
    assertEquals(key, found.response().ssekmsKeyId());

    kms.disconnectCustomKeyStore(r -> r.customKeyStoreId(store));
    waitFor(store, "DISCONNECTED");
    SdkBytes text = SdkBytes.fromUtf8String("a letter");
    assertThrows(
        KmsInvalidStateException.class, () -> kms.encrypt(r -> r.keyId(key).plaintext(text)));
    S3Exception refusal = assertThrows(S3Exception.class, () -> s3.getObjectAsBytes(place));
    assertEquals("KMS.KMSInvalidStateException", refusal.awsErrorDetails().errorCode());
  }

  @Test
  void answersPython() throws Exception {
    Letters letters = new Letters(kms, System.getenv("SHARED_KEY"));
    Path folder = Path.of(System.getenv("SHARED_FOLDER"));
    byte[] letter = Files.readAllBytes(folder.resolve("from-python"));
    assertEquals("from Python", letters.decrypt("Zoë", letter));
    Files.write(folder.resolve("from-java"), letters.encrypt("Zoë", "from Java"));
  }
}
