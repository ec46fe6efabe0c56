package keyspan.jce.bridge;

import com.amazonaws.cloudhsm.jce.jni.exception.AccountLockedException;
import com.amazonaws.cloudhsm.jce.jni.exception.AttributeException;
import com.amazonaws.cloudhsm.jce.jni.exception.AuthenticationException;
import com.amazonaws.cloudhsm.jce.jni.exception.AuthenticationExceptionCause;
import com.amazonaws.cloudhsm.jce.jni.exception.FailedLoginException;
import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.jni.exception.KeyUsageException;
import com.amazonaws.cloudhsm.jce.jni.exception.ProviderException;
import java.util.Arrays;
import javax.security.auth.login.LoginException;

/**
 * A call that returned an error. Applications see it only as the cause of one of AWS's exceptions.
 * Engines turn a {@link #refusal} into their interface's checked exception, if it has one.
 */
public final class CallFailure extends RuntimeException {
  private static final long serialVersionUID = 1L;
  private static final String UNEXPECTED = "Unexpected error with the Provider: ";
  private static final String AVAILABILITY = "does not meet the availability requirements";
  private static final String THROTTLED = "The HSM could not queue the request for processing.";
  private static final String KEY_GONE =
      "the key was deleted or is another user's, or a session key was lost with its session";

  private final int code;
  private final String reason;
  private final boolean isThrottling;
  private final boolean isForbidden;

  /** The reason is the daemon's, and may be empty. Its prefix says what kind of cause it is. */
  CallFailure(int code, String reason) {
    this.code = code;
    isThrottling = reason.startsWith(Protocol.THROTTLED);
    isForbidden = reason.startsWith(Protocol.FORBIDDEN);
    String prefix = isThrottling ? Protocol.THROTTLED : isForbidden ? Protocol.FORBIDDEN : "";
    this.reason = reason.substring(prefix.length());
  }

  static CallFailure connectionLost() {
    return new CallFailure(CKR.CRYPTOKI_NOT_INITIALIZED, "");
  }

  static CallFailure timedOut(long timeoutMs) {
    return new CallFailure(CKR.DEVICE_ERROR, Timeouts.describe(timeoutMs));
  }

  static InternalException internal(String message) {
    return new InternalException(UNEXPECTED + message);
  }

  /** Returns the refusal behind an exception, and rethrows any other, such as throttling. */
  public static CallFailure refusal(InternalException exception) {
    Throwable cause = exception.getCause();
    if (cause instanceof CallFailure && !((CallFailure) cause).isThrottling) {
      return (CallFailure) cause;
    }
    throw exception;
  }

  public boolean is(int... codes) {
    return Arrays.stream(codes).anyMatch(candidate -> candidate == code);
  }

  /** Whether a rule or a limit forbids the call, whatever the code suggests. */
  public boolean isForbidden() {
    return isForbidden;
  }

  @Override
  public String getMessage() {
    String name = "CKR_" + CKR.name(code);
    String text = reason.isEmpty() && isKeyGone() ? KEY_GONE : reason;
    return text.isEmpty() ? name : text.trim() + " (" + name + ")";
  }

  /** Returns the message without AWS's prefix, for a checked exception. */
  public String getReason() {
    return getMessage();
  }

  boolean isConnectionLost() {
    return is(CKR.CRYPTOKI_NOT_INITIALIZED);
  }

  boolean isSessionLost() {
    return is(CKR.SESSION_HANDLE_INVALID, CKR.SESSION_CLOSED);
  }

  /** Whether another session or login may succeed where this one has failed. */
  boolean isSessionUnfit() {
    return isSessionLost() || is(CKR.USER_NOT_LOGGED_IN, CKR.OPERATION_ACTIVE);
  }

  /** Whether the call was certainly turned away before it could change anything. */
  boolean wasTurnedAway() {
    return isSessionUnfit() && !is(CKR.SESSION_CLOSED) && !reason.endsWith(Protocol.AFTER_THE_CALL);
  }

  private boolean isKeyGone() {
    return is(
            CKR.KEY_HANDLE_INVALID,
            CKR.WRAPPING_KEY_HANDLE_INVALID,
            CKR.UNWRAPPING_KEY_HANDLE_INVALID)
        && !isForbidden;
  }

  private boolean isClusterLost() {
    return is(CKR.DEVICE_ERROR, CKR.DEVICE_REMOVED, CKR.TOKEN_NOT_PRESENT)
        && !isThrottling
        && !isForbidden;
  }

  /** Returns the exception that AWS's provider throws for this failure. */
  RuntimeException toAwsException() {
    if (isConnectionLost() || isSessionLost() || isClusterLost()) {
      return lost(this);
    }
    if (is(CKR.USER_NOT_LOGGED_IN)) {
      return unauthenticated(this);
    }
    if (is(CKR.KEY_FUNCTION_NOT_PERMITTED)) {
      return forbiddenUsage(reason);
    }
    if (is(CKR.TEMPLATE_INCOMPLETE)) {
      return new AttributeException("Attributes being specified are incomplete: " + getReason());
    }
    if (reason.contains(AVAILABILITY)) {
      return internal("Key " + reason.substring(reason.indexOf(AVAILABILITY)));
    }
    RuntimeException exception =
        isKeyGone()
            ? new KeyUsageException("Key not found: " + getReason())
            : internal(isThrottling ? THROTTLED : getReason());
    exception.initCause(this);
    return exception;
  }

  /** Returns the exception that AWS's provider throws if a login fails in this way. */
  LoginException toLoginException() {
    if (is(CKR.PIN_LOCKED)) {
      return new AccountLockedException("The account is locked: " + getReason());
    }
    if (is(CKR.PIN_INCORRECT, CKR.PIN_INVALID, CKR.PIN_LEN_RANGE, CKR.FUNCTION_REJECTED)) {
      return new FailedLoginException(
          "Incorrect credentials are passed for this operation: Incorrect authentication"
              + " credentials."
              + (reason.isEmpty() ? "" : " (" + reason + ")"));
    }
    throw toAwsException();
  }

  /** Returns the exception for a key whose attributes forbid an operation. */
  public static RuntimeException forbiddenUsage(String reason) {
    return new KeyUsageException(
        "An attempt has been made to use a key for a cryptographic purpose that the key's"
            + " attributes are not set to allow it to do. ("
            + reason
            + ")");
  }

  static RuntimeException lost(Exception cause) {
    return new ProviderException(
        "The underlying Provider connection was lost: Communication with the device was lost during"
            + " the execution of the function.",
        cause);
  }

  static RuntimeException unauthenticated(Exception cause) {
    return unauthenticated(
        "The provider is not logged in. Call login, or set HSM_USER and HSM_PASSWORD.", cause);
  }

  static RuntimeException loginEnded(LoginException cause) {
    return unauthenticated(
        "The provider could not log in again. Call logout, and log in with the current password. "
            + cause.getMessage(),
        cause);
  }

  private static RuntimeException unauthenticated(String message, Exception cause) {
    RuntimeException exception =
        new AuthenticationException(AuthenticationExceptionCause.UNAUTHENTICATED, message);
    exception.initCause(cause);
    return exception;
  }
}
