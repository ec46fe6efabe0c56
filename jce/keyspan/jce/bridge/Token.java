package keyspan.jce.bridge;

import com.amazonaws.cloudhsm.jce.jni.exception.AccountAlreadyLoggedInException;
import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.jni.exception.ProviderInitializationException;
import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.Predicate;
import javax.security.auth.login.LoginException;

/**
 * A provider's cluster. It keeps the login, and replaces a lost session, login or connection as
 * AWS's provider does.
 */
public final class Token {
  /** Enough to replace a connection, then a session and then a login. */
  private static final int ATTEMPTS = 4;

  /** The providers that have connected and not logged out, by name. */
  private static final Map<String, Token> OPEN = new ConcurrentHashMap<>();

  private final String name;
  private final Map<Long, Long> movedKeys = new ConcurrentHashMap<>();

  /** Set while it is logged in. */
  private volatile Connection ready;

  // these are guarded by this object
  private List<String> command;
  private Connection connection;
  private byte[] pin;
  private boolean isImplicit;

  /** Why it could not log in again, until the next login or logout. */
  private LoginException refusal;

  private Token(String name, List<String> command) {
    this.name = name;
    this.command = command;
  }

  /** Starts to connect. The caller must go on with {@link #awaitConnection}. */
  public static Token start(String name, List<String> command) throws IOException {
    Token token = new Token(name, command);
    token.takeName();
    try {
      token.connection = new Connection(command);
      return token;
    } catch (IOException e) {
      OPEN.remove(name);
      throw e;
    }
  }

  /**
   * The JUnit kit calls this, by its name, when it has left an installation. Applications keep one
   * provider for the whole JVM, which then connects to the next class's installation.
   */
  public static void leaveRemovedClients() {
    OPEN.values().forEach(Token::leaveRemovedClient);
  }

  private synchronized void leaveRemovedClient() {
    if (connection == null || !BridgeCommand.isStale(command)) {
      return;
    }
    connection.close();
    if (isImplicit) {
      pin = null;
      isImplicit = false;
    }
  }

  /** Waits for the first connection, and logs in if there are implicit credentials. */
  public synchronized void awaitConnection() throws LoginException {
    try {
      connection.initialize();
      logInImplicitly();
    } catch (LoginException | RuntimeException e) {
      close();
      if (e instanceof CallFailure) {
        throw ((CallFailure) e).toAwsException();
      }
      throw e;
    }
  }

  public synchronized void logIn(byte[] given) throws LoginException {
    if (isImplicit) {
      throw new IllegalStateException(
          "Explicit login unavailable using system credentials. Unset HSM_USER and HSM_PASSWORD.");
    }
    if (pin != null) {
      throw new AccountAlreadyLoggedInException("The user is already logged in");
    }
    authenticate(given);
  }

  /** Logs out and ends the bridge. Another login starts a new one. */
  public synchronized void logOut() {
    try {
      if (ready != null) {
        ready.run(
            session -> {
              session.logOut();
              return null;
            });
      }
    } catch (CallFailure e) {
      // closing the connection ends the login too
    } finally {
      close();
    }
  }

  /** Runs an operation that changes nothing, and so may be repeated on a new connection. */
  public <T> T use(Function<Session, T> work) {
    return run(work, failure -> failure.isSessionUnfit() || failure.isConnectionLost());
  }

  /** Runs an operation that must not be repeated if it may have reached the cluster. */
  public <T> T change(Function<Session, T> work) {
    return run(work, CallFailure::wasTurnedAway);
  }

  /** Records that a key has a new handle, for all objects that refer to it. */
  public void moveKey(long from, long to) {
    movedKeys.put(from, to);
  }

  public long currentHandle(long handle) {
    return movedKeys.getOrDefault(handle, handle);
  }

  private <T> T run(Function<Session, T> work, Predicate<CallFailure> isRepeatable) {
    for (int attempt = 1; ; attempt++) {
      Connection current = ready;
      if (current == null || current.isClosed()) {
        current = restoreLogin();
      }
      try {
        return current.run(work);
      } catch (CallFailure e) {
        if (e.isConnectionLost()) {
          current.close();
        } else if (e.is(CKR.USER_NOT_LOGGED_IN)) {
          ready = null;
        }
        if (attempt == ATTEMPTS || !isRepeatable.test(e)) {
          throw e.toAwsException();
        }
      }
    }
  }

  private synchronized Connection restoreLogin() {
    Connection current = ready;
    if (current != null && !current.isClosed()) {
      return current;
    }
    try {
      if (pin != null) {
        authenticate(pin);
      } else if (!logInImplicitly()) {
        throw refusal == null ? CallFailure.unauthenticated(null) : CallFailure.loginEnded(refusal);
      }
      return connection;
    } catch (LoginException e) {
      // repeating a password that has changed would lock the user out
      pin = null;
      refusal = e;
      throw CallFailure.loginEnded(e);
    }
  }

  /** Returns false if there are no implicit credentials, or if they have been tried before. */
  private boolean logInImplicitly() throws LoginException {
    byte[] found = isImplicit ? null : Pins.findImplicit();
    if (found == null) {
      return false;
    }
    try {
      authenticate(found);
      isImplicit = true;
      return true;
    } catch (LoginException e) {
      isImplicit = true;
      throw e;
    }
  }

  private void authenticate(byte[] given) throws LoginException {
    for (int attempt = 1; ; attempt++) {
      try {
        connect()
            .run(
                session -> {
                  session.logIn(given);
                  return null;
                });
        break;
      } catch (CallFailure e) {
        if (e.is(CKR.USER_ALREADY_LOGGED_IN)) {
          break;
        }
        if (e.isConnectionLost()) {
          connection.close();
        }
        if (attempt == ATTEMPTS || !(e.isSessionLost() || e.isConnectionLost())) {
          throw e.toLoginException();
        }
      }
    }
    pin = given;
    refusal = null;
    ready = connection;
  }

  private Connection connect() {
    if (connection.isClosed()) {
      takeName(); // a logout has released it
      try {
        if (BridgeCommand.isStale(command)) {
          command = BridgeCommand.renew(command);
        }
        connection = new Connection(command);
        connection.initialize();
      } catch (IOException | ProviderInitializationException | InternalException | CallFailure e) {
        connection.close();
        throw CallFailure.lost(e);
      }
    }
    return connection;
  }

  private void takeName() {
    if (OPEN.computeIfAbsent(name, free -> this) != this) {
      throw new IllegalStateException(
          "HSM connection is already initialized for the provider " + name);
    }
  }

  private void close() {
    if (pin != null) {
      Arrays.fill(pin, (byte) 0);
    }
    pin = null;
    ready = null;
    isImplicit = false;
    refusal = null;
    connection.close();
    OPEN.remove(name, this);
  }
}
