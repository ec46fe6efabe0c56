package keyspan.jce.bridge;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Paths;

/** Names this process for the daemon's traces and reports. */
final class ProgramName {
  private static final int NAME_MAX_CHARS = 64;

  private ProgramName() {}

  /** Returns "PID NAME", or nothing on a system without /proc. */
  static byte[] describe() {
    try {
      String pid = Files.readSymbolicLink(Paths.get("/proc/self")).toString();
      byte[] commandLine = Files.readAllBytes(Paths.get("/proc/self/cmdline"));
      String path = new String(commandLine, StandardCharsets.UTF_8).split("\0", 2)[0];
      String name = path.substring(path.lastIndexOf('/') + 1);
      String text = pid + " " + name.substring(0, Math.min(name.length(), NAME_MAX_CHARS));
      return text.getBytes(StandardCharsets.UTF_8);
    } catch (IOException | SecurityException e) {
      return new byte[0];
    }
  }
}
