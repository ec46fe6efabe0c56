package keyspan.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** The connection to {@code keyspan kit}, which has all the logic, and ends when the JVM does. */
final class Engine {
  private final PrintWriter input;
  private final BufferedReader output;
  private long id;
  private boolean isClosed;
  final Map<?, ?> started;

  Engine(List<String> options) {
    try {
      List<String> command = new ArrayList<>(List.of(Archive.findCommand(), "kit", "--protocol=1"));
      command.addAll(options);
      Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
      input = new PrintWriter(process.outputWriter(UTF_8), true);
      output = process.inputReader(UTF_8);
    } catch (IOException | InterruptedException error) {
      throw new KeyspanException("KeyspanConfig", "Keyspan cannot be run. " + error.getMessage());
    }
    started = receive();
  }

  synchronized Map<?, ?> call(String method, Map<String, ?> params) {
    if (isClosed) {
      throw new KeyspanException("KeyspanNotRunning", "Keyspan has been closed.");
    }
    // if the process has gone, its last words say why
    input.println(Json.format(Map.of("id", ++id, "method", method, "params", params)));
    return receive();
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

  private Map<?, ?> receive() {
    StringBuilder notes = new StringBuilder();
    try {
      for (String line; (line = output.readLine()) != null; ) {
        if (!line.startsWith("{\"id\"")) {
          notes.append(line).append('\n');
          continue;
        }
        System.err.print(notes);
        Map<?, ?> reply = Json.parse(line);
        if (reply.get("error") instanceof Map<?, ?> error) {
          throw new KeyspanException((String) error.get("code"), (String) error.get("message"));
        }
        return (Map<?, ?>) reply.get("result");
      }
    } catch (IOException error) {
      notes.append(error.getMessage());
    }
    String message = notes.isEmpty() ? "Keyspan's process has ended." : notes.toString().strip();
    throw new KeyspanException("KeyspanConnection", message);
  }
}
