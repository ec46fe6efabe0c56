package keyspan.junit;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.JarURLConnection;
import java.net.URI;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;

/** Keyspan's archive, which the artifact keyspan-runtime contains. */
final class Archive {
  private static final String UNPACK =
      "trap 'rm -rf \"$0.$$\"' EXIT; mkdir -p \"$0.$$/${0##*/}\"; cd \"$0.$$\";"
          + " tar -xzf - --strip-components 1 -C \"${0##*/}\";"
          // the move fails if a parallel worker was faster
          + " mv \"${0##*/}\" .. || [ -d \"$0\" ]";

  private Archive() {}

  /** Finds the command. The archive is unpacked once, beside its jar or else in the cache. */
  static synchronized String findCommand() throws IOException, InterruptedException {
    String given = System.getenv().getOrDefault("KEYSPAN_COMMAND", "");
    if (!given.isEmpty()) {
      return given;
    }
    String platform = namePlatform();
    URL resource = Archive.class.getResource("/keyspan/runtime/" + platform + ".tar.gz");
    if (resource == null || !(resource.openConnection() instanceof JarURLConnection jar)) {
      throw new IOException(
          "Add the dependency keyspan:keyspan-runtime with the classifier " + platform + ".");
    }
    Path parent = Path.of(URI.create(jar.getJarFileURL().toString())).getParent();
    String name = "keyspan-%s-%08x".formatted(platform, jar.getJarEntry().getCrc());
    if (!Files.isWritable(parent) && !Files.exists(parent.resolve(name))) {
      parent = Path.of(System.getProperty("user.home"), ".cache", "keyspan");
    }
    Path folder = parent.resolve(name);
    if (!Files.exists(folder)) {
      Process tar =
          new ProcessBuilder("sh", "-ec", UNPACK, folder.toString())
              .redirectErrorStream(true)
              .start();
      try (InputStream archive = resource.openStream();
          OutputStream input = tar.getOutputStream()) {
        archive.transferTo(input);
      } catch (IOException closed) {
        // tar's own message follows
      }
      String output = new String(tar.getInputStream().readAllBytes());
      if (tar.waitFor() != 0) {
        throw new IOException("The archive cannot be unpacked into " + folder + ": " + output);
      }
    }
    return folder.resolve("bin/keyspan").toString();
  }

  private static String namePlatform() throws IOException {
    String arch = System.getProperty("os.arch").equals("aarch64") ? "arm64" : "x64";
    if (System.getProperty("os.name").startsWith("Mac")) {
      return "darwin-" + arch;
    }
    boolean isMusl = new String(Files.readAllBytes(Path.of("/proc/self/maps"))).contains("ld-musl");
    return "linux-" + arch + (isMusl ? "-musl" : "-glibc");
  }
}
