package keyspan.junit;

import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.WRITE;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.JarURLConnection;
import java.net.URI;
import java.net.URL;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Keyspan's archive, which the artifact keyspan-runtime contains. */
final class Archive {
  private static final String LIST = "unpacked-files";
  private static final int UNPACK_TIMEOUT_MINUTES = 10;

  private Archive() {}

  /** Finds the command, and unpacks the archive if no earlier run has done so. */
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
    String name = "keyspan-%s-%08x".formatted(platform, jar.getJarEntry().getCrc());
    Path folder = chooseFolder(name, Path.of(URI.create(jar.getJarFileURL().toString())));
    if (!isIntact(folder)) {
      Path lockFile = folder.resolveSibling(name + ".lock");
      try (FileChannel lock = FileChannel.open(lockFile, CREATE, WRITE)) {
        acquire(lock, lockFile);
        // a parallel worker may have been faster
        if (!isIntact(folder)) {
          unpack(resource, folder);
        }
      }
    }
    return folder.resolve("bin/keyspan").toString();
  }

  /**
   * Prefers the user's cache, because the jar may be inside the project. A container's user may
   * have no home, and then gets a folder beside the jar.
   */
  private static Path chooseFolder(String name, Path jar) {
    Path caches = Path.of(System.getenv().getOrDefault("XDG_CACHE_HOME", ""));
    if (!caches.isAbsolute()) {
      caches = Path.of(System.getProperty("user.home"), ".cache");
    }
    Path cached = caches.resolve("keyspan").resolve(name);
    boolean isUsable = cached.isAbsolute() && (canWriteTo(cached.getParent()) || isIntact(cached));
    return isUsable ? cached : jar.resolveSibling(name);
  }

  private static boolean canWriteTo(Path folder) {
    try {
      return Files.isWritable(Files.createDirectories(folder));
    } catch (IOException _) {
      return false;
    }
  }

  private static void acquire(FileChannel lock, Path file)
      throws IOException, InterruptedException {
    long start = System.nanoTime();
    while (lock.tryLock() == null) {
      if (TimeUnit.NANOSECONDS.toMinutes(System.nanoTime() - start) >= UNPACK_TIMEOUT_MINUTES) {
        throw new IOException("Gave up waiting for another process to unlock " + file + ".");
      }
      Thread.sleep(50);
    }
  }

  private static void unpack(URL resource, Path folder) throws IOException, InterruptedException {
    deleteRecursively(folder);
    Path archive = Files.createDirectory(folder).resolve("archive.tar.gz");
    try (InputStream content = resource.openStream()) {
      Files.copy(content, archive);
    }
    extract(archive, folder);
    Files.delete(archive);
    try (Stream<Path> files = Files.walk(folder).filter(Files::isRegularFile)) {
      List<String> lines =
          files.map(file -> describe(folder, folder.relativize(file).toString())).toList();
      Files.move(Files.write(folder.resolve(LIST + ".new"), lines), folder.resolve(LIST));
    }
  }

  /** The JDK cannot read tar files. */
  private static void extract(Path archive, Path folder) throws IOException, InterruptedException {
    Path log = folder.resolve("tar.log");
    Process tar =
        new ProcessBuilder("tar", "-xzf", archive.toString(), "--strip-components", "1")
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    try {
      String failure = "The archive cannot be unpacked into " + folder + ": ";
      if (!tar.waitFor(UNPACK_TIMEOUT_MINUTES, TimeUnit.MINUTES)) {
        throw new IOException(failure + "tar did not finish in time.");
      }
      if (tar.exitValue() != 0) {
        throw new IOException(failure + Files.readString(log));
      }
    } finally {
      tar.destroyForcibly();
      Files.delete(log);
    }
  }

  private static void deleteRecursively(Path folder) throws IOException {
    if (Files.notExists(folder)) {
      return;
    }
    try (Stream<Path> paths = Files.walk(folder)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }

  /** A cleaner or a CI cache may have removed files, or their permission to be executed. */
  private static boolean isIntact(Path folder) {
    try {
      List<String> lines = Files.readAllLines(folder.resolve(LIST));
      return !lines.isEmpty()
          && lines.stream().allMatch(line -> line.equals(describe(folder, line.split("\t")[0])));
    } catch (IOException _) {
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
