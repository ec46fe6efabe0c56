package keyspan.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;

/** The connection to {@code keyspan kit}, which has all the logic, and ends when the JVM does. */
final class Engine {
  private static final int DEFAULT_TIMEOUT_SECONDS = 1800;

  private final long timeoutSeconds = readTimeout();
  private final Process process;
  private final PrintWriter input;
  private final BufferedReader output;
  private long id;
  private boolean isClosed;
  final JsonObject started;

  Engine(List<String> options) {
    try {
      List<String> command = new ArrayList<>(List.of(Archive.findCommand(), "kit", "--protocol=1"));
      command.addAll(options);
      process = new ProcessBuilder(command).redirectErrorStream(true).start();
      input = new PrintWriter(process.outputWriter(UTF_8), true);
      output = process.inputReader(UTF_8);
    } catch (IOException | InterruptedException error) {
      throw new KeyspanException("KeyspanConfig", "Keyspan cannot be run. " + error.getMessage());
    }
    started = await(this::receive);
  }

  synchronized JsonObject call(String method, Map<String, ?> params) {
    if (isClosed) {
      throw new KeyspanException("KeyspanNotRunning", "Keyspan has been closed.");
    }
    String request = JsonWriter.format(Map.of("id", ++id, "method", method, "params", params));
    return await(
        () -> {
          // if the process has gone, its last words say why
          input.println(request);
          return receive();
        });
  }

  synchronized void close() {
    try (input) {
      if (!isClosed) {
        call("close", Map.of());
      }
    } finally {
      isClosed = true;
    }
  }

  /** Returns the reply's result. A pipe has no timeout, so another thread does the exchange. */
  private JsonObject await(Supplier<JsonObject> exchange) {
    JsonObject reply;
    try {
      reply =
          CompletableFuture.supplyAsync(exchange, Engine::runInBackground)
              .orTimeout(timeoutSeconds, TimeUnit.SECONDS)
              .join();
    } catch (CompletionException failure) {
      if (failure.getCause() instanceof TimeoutException) {
        throw giveUp();
      }
      throw new KeyspanException("KeyspanConnection", failure.getCause().getMessage());
    }
    if (reply.has("error")) {
      JsonObject error = reply.getObject("error");
      throw new KeyspanException(error.getString("code"), error.getString("message"));
    }
    return reply.getObject("result");
  }

  private KeyspanException giveUp() {
    isClosed = true;
    process.toHandle().destroyForcibly();
    String message =
        "Keyspan did not answer within %d s. To wait longer, set KEYSPAN_TIMEOUT_FACTOR.";
    return new KeyspanException("KeyspanDeadlineExceeded", message.formatted(timeoutSeconds));
  }

  private JsonObject receive() {
    StringBuilder notes = new StringBuilder();
    try {
      for (String line; (line = output.readLine()) != null; ) {
        if (!line.startsWith("{\"id\"")) {
          notes.append(line).append('\n');
          continue;
        }
        if (!notes.isEmpty()) {
          BuildTool.getConsole().print(notes);
        }
        return JsonReader.parse(line);
      }
    } catch (IOException error) {
      notes.append(error.getMessage());
    }
    String message = notes.isEmpty() ? "Keyspan's process has ended." : notes.toString().strip();
    throw new KeyspanException("KeyspanConnection", message);
  }

  private static void runInBackground(Runnable task) {
    Thread thread = new Thread(task, "keyspan-kit");
    thread.setDaemon(true);
    thread.start();
  }

  /** Keyspan itself reports an invalid factor. */
  private static long readTimeout() {
    String given = System.getenv().getOrDefault("KEYSPAN_TIMEOUT_FACTOR", "1");
    try {
      double factor = Double.parseDouble(given);
      return Math.round(DEFAULT_TIMEOUT_SECONDS * (factor >= 0.01 && factor <= 100 ? factor : 1));
    } catch (NumberFormatException _) {
      return DEFAULT_TIMEOUT_SECONDS;
    }
  }
}
