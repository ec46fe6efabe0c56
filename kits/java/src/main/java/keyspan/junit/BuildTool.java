package keyspan.junit;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.PrintStream;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;

/** Maven or Gradle, if one of them has forked this JVM to run tests. */
final class BuildTool {
  /** The process's own error stream. Gradle replaces {@code System.err}, and hides its output. */
  private static final PrintStream CONSOLE =
      new PrintStream(new FileOutputStream(FileDescriptor.err), true);

  private BuildTool() {}

  /**
   * Finds the process that all forks of this run descend from. A JVM that is not a fork has none:
   * its Java ancestor may be an IDE or a CI agent, which runs unrelated jobs too.
   */
  static Optional<ProcessHandle> findProcess() {
    if (!isGradleFork() && !isSurefireFork()) {
      return Optional.empty();
    }
    return Stream.iterate(
            ProcessHandle.current(), Objects::nonNull, child -> child.parent().orElse(null))
        .skip(1)
        .filter(ancestor -> ancestor.info().command().orElse("").endsWith("/java"))
        .findFirst();
  }

  /** Prints an explanation under Gradle, whose console shows only the class of an exception. */
  static void explain(String message) {
    if (isGradleFork()) {
      CONSOLE.println(message);
    }
  }

  /** Returns a stream for warnings that the user must see. */
  static PrintStream getConsole() {
    return isGradleFork() ? CONSOLE : System.err;
  }

  private static boolean isGradleFork() {
    return System.getProperty("org.gradle.test.worker") != null;
  }

  /** Surefire and Failsafe start a fork either from a jar or from a main class. */
  private static boolean isSurefireFork() {
    String command = System.getProperty("sun.java.command", "");
    return command.contains("surefirebooter") || command.contains("surefire.booter.ForkedBooter");
  }
}
