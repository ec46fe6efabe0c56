import static org.junit.jupiter.api.Assumptions.abort;

import keyspan.junit.Keyspan;
import keyspan.junit.KeyspanTest;
import org.junit.jupiter.api.Test;
import org.opentest4j.TestAbortedException;

/** Surefire repeats these tests (test/kits/failed-attempts.ts). */
@KeyspanTest({"--hsms", "1"})
class Retried {
  @Test
  void passesTheErrorOn(Keyspan keyspan) throws Exception {
    try {
      Hooks.send(keyspan.aws(), "ListKeys", "{}");
    } catch (AssertionError cause) {
      throw new IllegalStateException("no keys", cause);
    }
  }

  @Test
  void hidesTheError(Keyspan keyspan) throws Exception {
    try {
      Hooks.send(keyspan.aws(), "ListAliases", "{}");
    } catch (AssertionError _) {
      // this is how JUnit Pioneer's @RetryingTest ends a failed attempt
      throw new TestAbortedException("will be retried", new IllegalStateException("no aliases"));
    }
  }

  @Test
  void retriesAndIsSkipped(Keyspan keyspan) throws Exception {
    try {
      Hooks.send(keyspan.aws(), "GenerateRandom", "{'NumberOfBytes': 1}");
    } catch (AssertionError _) {
      Hooks.send(keyspan.aws(), "GenerateRandom", "{'NumberOfBytes': 1}");
      abort();
    }
  }
}
