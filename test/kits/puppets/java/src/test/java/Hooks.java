import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanTest;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.RepeatedTest;

/** Each phase makes another change (test/kits/set-up-changes.ts), through a child process. */
@KeyspanTest({"--hsms", "1"})
class Hooks {
  private static Keyspan.Aws aws;
  private static String key;

  @BeforeAll
  static void createsKey(Keyspan keyspan) throws Exception {
    aws = keyspan.aws();
    key = send("CreateKey", "{}").replaceAll("(?s).*\"KeyId\": ?\"([^\"]+).*", "$1");
  }

  @BeforeEach
  void createsAlias() throws Exception {
    send("ListKeys", "{}");
    send("CreateAlias", "{'AliasName': 'alias/a', 'TargetKeyId': '" + key + "'}");
  }

  @RepeatedTest(2)
  void enablesKey() throws Exception {
    send("EnableKey", "{'KeyId': '" + key + "'}");
  }

  @AfterEach
  void deletesAlias() throws Exception {
    send("ListAliases", "{}");
    send("DeleteAlias", "{'AliasName': 'alias/a'}");
  }

  @AfterAll
  static void deletesKey() throws Exception {
    send("ListGrants", "{'KeyId': '" + key + "'}");
    send("ScheduleKeyDeletion", "{'KeyId': '" + key + "'}");
  }

  private static String send(String action, String body) throws IOException, InterruptedException {
    return send(aws, action, body);
  }

  static String send(Keyspan.Aws aws, String action, String body)
      throws IOException, InterruptedException {
    Process curl =
        new ProcessBuilder(
                "curl",
                "-sS",
                "--fail-with-body",
                "--aws-sigv4",
                "aws:amz:" + aws.region() + ":kms",
                "-u" + aws.accessKeyId() + ":" + aws.secretAccessKey(),
                "-HX-Amz-Target: TrentService." + action,
                "-HContent-Type: application/x-amz-json-1.1",
                "-d" + body.replace('\'', '"'),
                aws.endpoint().toString())
            .redirectErrorStream(true)
            .start();
    String output = new String(curl.getInputStream().readAllBytes());
    assertEquals(0, curl.waitFor(), output);
    return output;
  }
}
