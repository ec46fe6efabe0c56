package keyspan.jce.bridge;

import java.io.BufferedReader;
import java.io.DataInputStream;
import java.io.DataOutputStream;
import java.io.EOFException;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * The Node.js process that carries calls to the cluster. All threads share its standard input, and
 * one thread reads the replies. It exits when its input closes, so it never outlives the JVM.
 */
final class Bridge {
  private final Process process;
  private final DataOutputStream out;
  private final CompletableFuture<Void> greeting = new CompletableFuture<>();
  private final Map<Integer, CompletableFuture<Reply>> pending = new ConcurrentHashMap<>();
  private volatile boolean isClosed;

  /** The number of the last request, guarded by {@code out}. */
  private int code;

  Bridge(List<String> command) throws IOException {
    ProcessBuilder builder =
        new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT);
    builder.environment().clear();
    builder.environment().put(Timeouts.VARIABLE, Timeouts.FACTOR.toPlainString());
    process = builder.start();
    out = new DataOutputStream(process.getOutputStream());
    Thread reader = new Thread(this::readReplies, "keyspan-bridge");
    reader.setDaemon(true);
    reader.start();
  }

  /**
   * Waits until the bridge has reached the cluster.
   *
   * @throws InternalException with AWS's message if it cannot
   */
  void awaitGreeting() {
    await(greeting, Timeouts.WORK_MS);
  }

  boolean isClosed() {
    return isClosed;
  }

  /**
   * Sends requests in one write, and waits for all of them. The last one must not be quiet.
   *
   * @return the replies, with null for a quiet request
   * @throws CallFailure of the first request that failed
   */
  Reply[] call(Request... requests) {
    int[] codes = new int[requests.length];
    List<CompletableFuture<Reply>> futures = send(requests, codes);
    try {
      // the calls of a session are answered in order
      long timeoutMs = requests[requests.length - 1].timeoutMs;
      await(futures.get(requests.length - 1), timeoutMs);
      Reply[] replies = new Reply[requests.length];
      for (int i = 0; i < requests.length; i++) {
        CompletableFuture<Reply> reply = futures.get(i);
        replies[i] = requests[i].isQuiet() ? reply.getNow(null) : await(reply, timeoutMs);
        if (replies[i] != null) {
          replies[i].requireSuccess();
        }
      }
      return replies;
    } finally {
      for (int sent : codes) {
        pending.remove(sent);
      }
    }
  }

  /** Ends the process, and fails the calls that are waiting. */
  void close() {
    isClosed = true;
    process.destroy();
    CallFailure lost = CallFailure.connectionLost();
    greeting.completeExceptionally(lost);
    pending.values().forEach(reply -> reply.completeExceptionally(lost));
  }

  private List<CompletableFuture<Reply>> send(Request[] requests, int[] codes) {
    List<CompletableFuture<Reply>> futures = new ArrayList<>(requests.length);
    synchronized (out) {
      try {
        for (int i = 0; i < requests.length; i++) {
          code = code == Integer.MAX_VALUE ? 1 : code + 1;
          codes[i] = code;
          futures.add(new CompletableFuture<>());
          pending.put(code, futures.get(i));
          writeFrame(requests[i]);
        }
        out.flush();
      } catch (IOException e) {
        isClosed = true;
      }
    }
    // checked last, because close() may have missed the requests that were just added
    if (isClosed) {
      close();
      throw CallFailure.connectionLost();
    }
    return futures;
  }

  private void writeFrame(Request request) throws IOException {
    out.writeInt(code);
    out.writeInt(request.options().length);
    out.writeInt(request.size());
    out.write(request.options());
    request.writeTo(out);
  }

  /** Like a native call, this cannot be interrupted. */
  private <T> T await(CompletableFuture<T> future, long timeoutMs) {
    long deadline = System.nanoTime() + TimeUnit.MILLISECONDS.toNanos(timeoutMs);
    boolean wasInterrupted = false;
    try {
      while (true) {
        try {
          return future.get(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
          wasInterrupted = true;
        }
      }
    } catch (ExecutionException e) {
      throw (RuntimeException) e.getCause();
    } catch (TimeoutException e) {
      close();
      throw CallFailure.timedOut(timeoutMs);
    } finally {
      if (wasInterrupted) {
        Thread.currentThread().interrupt();
      }
    }
  }

  private void readReplies() {
    try (DataInputStream in = new DataInputStream(process.getInputStream())) {
      greet(in);
      while (true) {
        CompletableFuture<Reply> reply = pending.get(in.readInt());
        int reasonLength = in.readInt();
        int bodyLength = in.readInt();
        Reply read = new Reply(readBytes(in, reasonLength), readBytes(in, bodyLength));
        if (reply != null) {
          reply.complete(read);
        }
      }
    } catch (IOException e) {
      // the bridge has exited, which the waiting calls learn below
    } finally {
      close();
    }
  }

  private void greet(DataInputStream in) throws IOException {
    try {
      out.write(Protocol.DIALECT);
      out.flush();
    } catch (IOException e) {
      // a bridge that has already given up has left its message
    }
    if (in.readUnsignedByte() == Protocol.DIALECT) {
      greeting.complete(null);
      return;
    }
    String message =
        new BufferedReader(new InputStreamReader(in, StandardCharsets.UTF_8)).readLine();
    greeting.completeExceptionally(CallFailure.internal(message));
    throw new EOFException();
  }

  private static byte[] readBytes(DataInputStream in, int length) throws IOException {
    if (length < 0 || length > Protocol.BODY_MAX) {
      throw new IOException("A reply exceeds the size limit");
    }
    byte[] bytes = new byte[length];
    in.readFully(bytes);
    return bytes;
  }
}
