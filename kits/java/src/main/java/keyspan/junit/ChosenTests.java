package keyspan.junit;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import java.util.Set;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestDescriptor;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.PostDiscoveryFilter;

/**
 * Leaves out the tests that a run of {@code keyspan drill} does not need. JUnit finds it itself.
 */
public final class ChosenTests implements PostDiscoveryFilter {
  private final Optional<Set<String>> names = read();

  /** For JUnit's service loader. */
  public ChosenTests() {}

  @Override
  public FilterResult apply(TestDescriptor test) {
    if (names.isEmpty()) {
      return FilterResult.included(null);
    }
    if (test.getSource().orElse(null) instanceof MethodSource method) {
      String name = method.getClassName() + "#" + method.getMethodName();
      return FilterResult.includedIf(names.get().contains(name));
    }
    return FilterResult.includedIf(!test.isTest());
  }

  /** Returns nothing if all tests are to run, as they do if this JVM cannot read the file. */
  private static Optional<Set<String>> read() {
    String path = System.getenv().getOrDefault("KEYSPAN_DRILL_TESTS", "");
    if (path.isEmpty()) {
      return Optional.empty();
    }
    try {
      JsonObject chosen = JsonReader.parse(Files.readString(Path.of(path)));
      return Optional.of(Set.copyOf(chosen.getStrings("tests")));
    } catch (IOException _) {
      return Optional.empty();
    }
  }
}
