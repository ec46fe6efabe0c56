package keyspan.jce.bridge;

import com.amazonaws.cloudhsm.jce.jni.exception.ProviderInitializationException;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;

/** Finds the command that starts the bridge. The jar itself contains no path. */
public final class BridgeCommand {
  private static final String PREFIX_PROPERTY = "keyspan.cloudhsm.prefix";
  private static final String PREFIX_VARIABLE = "KEYSPAN_CLOUDHSM_PREFIX";
  private static final String DEFAULT_PREFIX = "/opt/cloudhsm";
  private static final String TOOL = "jce-bridge";

  private BridgeCommand() {}

  /** Returns the command for a bridge that reads {@code cloudhsm-jce.cfg}. */
  public static List<String> withConfigFile() throws ProviderInitializationException {
    String file = System.getenv("CLOUDHSM_CONFIG_FILENAME");
    return file == null || file.isEmpty() ? with() : with("--config", file);
  }

  /** Returns the command for a bridge that is given the content of that file. */
  public static List<String> withConfig(String json) throws ProviderInitializationException {
    return with("--config-json", json);
  }

  /** Whether the client that a command names has been removed, as a test kit's is. */
  static boolean isStale(List<String> command) {
    return !new File(command.get(command.indexOf(TOOL) - 1)).exists();
  }

  /** Returns the same command for the client that is installed now. */
  static List<String> renew(List<String> command) throws ProviderInitializationException {
    return with(command.subList(command.indexOf(TOOL) + 1, command.size()).toArray(new String[0]));
  }

  private static List<String> with(String... options) throws ProviderInitializationException {
    File file = new File(findPrefix(), "libexec/keyspan-bridge.args");
    try {
      List<String> command = new ArrayList<>(Files.readAllLines(file.toPath()));
      requireInstalled(command, file);
      command.add(TOOL);
      Collections.addAll(command, options);
      return command;
    } catch (IOException | InvalidPathException e) {
      throw new ProviderInitializationException(
          String.format(
              "Cannot read %s. Run the program with \"keyspan run --cloudhsm\", or run"
                  + " \"keyspan cloudhsm-client install\" and set %s to its prefix.",
              file, PREFIX_VARIABLE),
          e);
    }
  }

  /** The command names Node.js and Keyspan by their paths, which an upgrade may have changed. */
  private static void requireInstalled(List<String> command, File source)
      throws ProviderInitializationException {
    String advice = "Run \"keyspan cloudhsm-client install\" again.";
    if (command.isEmpty()) {
      throw new ProviderInitializationException(source + " is empty. " + advice);
    }
    for (String word : command) {
      File file = new File(word);
      if (file.isAbsolute() && !file.exists()) {
        throw new ProviderInitializationException(
            file + " no longer exists, or this user cannot reach it. " + advice);
      }
    }
  }

  private static String findPrefix() {
    String prefix = System.getProperty(PREFIX_PROPERTY, System.getenv(PREFIX_VARIABLE));
    return prefix == null || prefix.isEmpty() ? DEFAULT_PREFIX : prefix;
  }
}
