package keyspan.junit;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * The installation that the system properties name. It is closed when a class needs other options,
 * so that no client which has outlived its class keeps using it.
 */
final class CurrentInstallation implements AutoCloseable {
  private List<String> options;
  private Keyspan keyspan;
  private Map<String, String> properties;
  private int leases;

  /** JUnit closes it when its class ends. */
  final class Lease implements AutoCloseable {
    /** Sets the system properties, which a test may have changed. */
    Keyspan use() {
      // the token of a role that a test has assumed would invalidate the root's access key
      System.clearProperty("aws.sessionToken");
      properties.forEach(System::setProperty);
      return keyspan;
    }

    @Override
    public void close() {
      synchronized (CurrentInstallation.this) {
        leases--;
      }
    }
  }

  synchronized Lease lease(List<String> wanted) {
    if (!wanted.equals(options)) {
      if (leases > 0) {
        String message =
            "A class with the options %s cannot run while one with %s does, because they share the"
                + " system properties. Make it a top-level class, and @Isolated if classes run in"
                + " parallel.";
        BuildTool.explain(message.formatted(wanted, options));
        throw new KeyspanException("KeyspanUsage", message.formatted(wanted, options));
      }
      close();
      keyspan = start(wanted);
      properties = keyspan.systemProperties();
      options = wanted;
    }
    leases++;
    return new Lease();
  }

  @Override
  public synchronized void close() {
    options = null;
    if (keyspan != null) {
      keyspan.close();
    }
    try {
      Class.forName("keyspan.jce.bridge.Token").getMethod("leaveRemovedClients").invoke(null);
    } catch (ReflectiveOperationException _) {
      // the project does not use the JCE provider
    }
  }

  private static Keyspan start(List<String> given) {
    List<String> words = new ArrayList<>(given);
    BuildTool.findProcess().ifPresent(build -> words.add("--share=" + build.pid()));
    try {
      return Keyspan.start(words.toArray(String[]::new));
    } catch (KeyspanException error) {
      BuildTool.explain("Keyspan did not start: " + error.getMessage());
      throw error;
    }
  }
}
