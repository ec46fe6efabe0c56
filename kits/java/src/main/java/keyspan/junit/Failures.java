package keyspan.junit;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;

/** Reads what a test has thrown. */
final class Failures {
  private static final int CHARS_MAX = 32_768;

  /** JUnit skips a test for these, and the second is not on every class path. */
  private static final Set<String> ASSUMPTIONS =
      Set.of(
          "org.opentest4j.TestAbortedException", "org.junit.internal.AssumptionViolatedException");

  private Failures() {}

  /** Pioneer's {@code @RetryingTest} aborts a failed attempt, with the failure as the cause. */
  static boolean isSkip(Throwable thrown) {
    return isAssumption(thrown) && (thrown.getCause() == null || isAssumption(thrown.getCause()));
  }

  private static boolean isAssumption(Throwable thrown) {
    return Stream.<Class<?>>iterate(thrown.getClass(), Objects::nonNull, Class::getSuperclass)
        .anyMatch(type -> ASSUMPTIONS.contains(type.getName()));
  }

  /** Returns the classes and messages of an exception, its causes and those it has suppressed. */
  static String describe(Throwable thrown) {
    StringBuilder text = new StringBuilder();
    append(thrown, text, Collections.newSetFromMap(new IdentityHashMap<>()));
    return text.substring(0, Math.min(text.length(), CHARS_MAX));
  }

  private static void append(Throwable thrown, StringBuilder text, Set<Throwable> seen) {
    if (thrown == null || !seen.add(thrown)) {
      return;
    }
    text.append(thrown).append('\n');
    append(thrown.getCause(), text, seen);
    for (Throwable suppressed : thrown.getSuppressed()) {
      append(suppressed, text, seen);
    }
  }
}
