import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assumptions.assumeFalse;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.io.PrintWriter;
import java.net.Socket;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.stream.IntStream;
import keyspan.junit.Fault;
import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Each test does with the kit what scenarios.ts tells it to. Subclasses give the options. */
abstract class Puppet {
  static IntStream numbers() {
    return IntStream.range(0, Integer.parseInt(System.getenv("PUPPET_TESTS")));
  }

  @ParameterizedTest
  @MethodSource("numbers")
  void obeys(int number, Keyspan keyspan) throws Exception {
    try (Socket socket = new Socket("127.0.0.1", Integer.parseInt(System.getenv("PUPPET_PORT")))) {
      BufferedReader lines = new BufferedReader(new InputStreamReader(socket.getInputStream()));
      PrintWriter answers = new PrintWriter(socket.getOutputStream(), true);
      for (String line; (line = lines.readLine()) != null; ) {
        assertNotEquals("fail", line, "told to fail");
        assumeFalse(line.equals("skip"));
        try {
          answers.println(perform(keyspan, line.split(" ")));
        } catch (KeyspanException error) {
          answers.println(error.code() + ": " + error.getMessage());
        }
      }
    }
  }

  private static Object perform(Keyspan keyspan, String[] words) {
    return switch (words[0]) {
      case "aws" -> describe(keyspan.aws());
      case "default-key" -> System.getProperty("aws.accessKeyId");
      case "account" -> describe(keyspan.newAccount().aws());
      case "pkcs11" -> describe(keyspan.pkcs11());
      case "token" -> describe(keyspan.newToken());
      case "seed" -> run(() -> keyspan.seed(Path.of(words[1])));
      case "snapshot" -> keyspan.snapshot();
      case "restore" -> run(() -> keyspan.restore(words[1]));
      case "restore-after-test" -> run(keyspan::restoreAfterTest);
      case "hsm" -> change(keyspan.hsm(words[1]), words[2]);
      case "now" -> keyspan.clock().now().getEpochSecond();
      case "advance" ->
          keyspan.clock().advance(Duration.ofDays(Long.parseLong(words[1]))).getEpochSecond();
      case "set" ->
          keyspan.clock().set(Instant.ofEpochSecond(Long.parseLong(words[1]))).getEpochSecond();
      case "reset" -> keyspan.clock().reset().getEpochSecond();
      case "fault" -> {
        Fault target = words[1].equals("call") ? Fault.call(words[2]) : Fault.action(words[2]);
        Fault fault = target.error(words[3]).times(Integer.parseInt(words[4]));
        yield run(() -> keyspan.fault(words.length > 5 ? fault.optional() : fault));
      }
      case "fired" -> keyspan.faults().stream().mapToLong(Fault.Status::fired).sum();
      case "requests" ->
          String.join(",", keyspan.requests().stream().map(Puppet::describe).toList());
      default -> run(keyspan::clearFaults);
    };
  }

  private static Object change(Keyspan.Hsm hsm, String action) {
    Map<String, Runnable> actions =
        Map.of("kill", hsm::kill, "stop", hsm::stop, "pause", hsm::pause, "start", hsm::start);
    return action.equals("state") ? hsm.state() : run(actions.getOrDefault(action, hsm::crash));
  }

  private static Object run(Runnable action) {
    action.run();
    return "";
  }

  private static String describe(Keyspan.Aws aws) {
    return String.join(
        " ", aws.endpoint().toString(), aws.region(), aws.accessKeyId(), aws.secretAccessKey());
  }

  private static String describe(Keyspan.Request sent) {
    return String.join(
        " ",
        sent.action(),
        sent.key().orElse("-"),
        sent.encryptionContext().getOrDefault("tenant", "-"),
        sent.caller().orElse("-"),
        sent.error().orElse("-"));
  }

  private static String describe(Keyspan.Token token) {
    return token.module() + " " + token.label() + " " + token.slot() + " " + token.pin();
  }
}
