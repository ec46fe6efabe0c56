package keyspan.jce.bridge;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.Deque;
import java.util.List;
import java.util.concurrent.ConcurrentLinkedDeque;
import java.util.function.Function;

/** A bridge and its pool of sessions. Sessions are never closed, because they own session keys. */
final class Connection {
  private final Bridge bridge;
  private final Deque<Session> idle = new ConcurrentLinkedDeque<>();

  /** Starts the bridge, without waiting for it. */
  Connection(List<String> command) throws IOException {
    bridge = new Bridge(command);
  }

  void initialize() {
    bridge.awaitGreeting();
    byte[] handshake = Protocol.HANDSHAKE.getBytes(StandardCharsets.US_ASCII);
    Request initialize =
        new Request(Call.C_Initialize).bytes(handshake).flag(false).bytes(new byte[1]).named();
    idle.push(new Session(bridge, bridge.call(initialize, openSession())[1].number()));
  }

  /** Lends a session to the work. */
  <T> T run(Function<Session, T> work) {
    Session session = idle.poll();
    if (session == null) {
      session = new Session(bridge, bridge.call(openSession())[0].number());
    }
    boolean isUsable = true;
    try {
      return work.apply(session);
    } catch (CallFailure e) {
      isUsable = !e.isSessionLost();
      if (!isUsable) {
        dropLostSessions();
      }
      throw e;
    } finally {
      if (isUsable) {
        idle.push(session);
      }
    }
  }

  /** Sessions are rarely lost alone, and trying each in turn would use up the attempts. */
  private void dropLostSessions() {
    for (int left = idle.size(); left > 0; left--) {
      Session session = idle.poll();
      if (session != null && session.isOpen()) {
        idle.addLast(session);
      }
    }
  }

  boolean isClosed() {
    return bridge.isClosed();
  }

  void close() {
    bridge.close();
  }

  private static Request openSession() {
    return new Request(Call.C_OpenSession)
        .number(Protocol.SLOT)
        .number(CKF.SERIAL_SESSION | CKF.RW_SESSION);
  }
}
