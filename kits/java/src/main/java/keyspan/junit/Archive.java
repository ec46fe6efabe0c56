package keyspan.junit;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.JarURLConnection;
import java.net.URI;
import java.net.URL;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** Keyspan's archive, which the artifact keyspan-runtime contains. */
final class Archive {
  private static final String LIST = "unpacked-files";
  private static final String UNPACK =
      "rm -rf \"$0\"; mkdir \"$0\"; tar -xzf - --strip-components 1 -C \"$0\"";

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
    if (!Files.isWritable(parent) && !isIntact(parent.resolve(name))) {
      parent = Path.of(System.getProperty("user.home"), ".cache", "keyspan");
    }
    Path folder = parent.resolve(name);
    if (!isIntact(folder)) {
      Files.createDirectories(parent);
      try (FileChannel lock = FileChannel.open(parent.resolve(name + ".lock"), CREATE, WRITE)) {
        lock.lock();
        // a parallel worker may have been faster
        if (!isIntact(folder)) {
          unpack(resource, folder);
        }
      }
    }
    return folder.resolve("bin/keyspan").toString();
  }

  private static void unpack(URL resource, Path folder) throws IOException, InterruptedException {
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
    try (Stream<Path> files = Files.walk(folder).filter(Files::isRegularFile)) {
      List<String> lines =
          files.map(file -> describe(folder, "" + folder.relativize(file))).toList();
      Files.move(Files.write(folder.resolve(LIST + ".new"), lines), folder.resolve(LIST));
    }
  }

  /** A cleaner or a CI cache may have removed files, or their permission to be executed. */
  private static boolean isIntact(Path folder) {
    try {
      List<String> lines = Files.readAllLines(folder.resolve(LIST));
      return !lines.isEmpty()
          && lines.stream().allMatch(line -> line.equals(describe(folder, line.split("\t")[0])));
    } catch (IOException missing) {
      return false;
    }
  }

  private static String describe(Path folder, String name) {
    File file = new File(folder.toFile(), name);
    return name + "\t" + file.length() + "\t" + file.canExecute();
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
