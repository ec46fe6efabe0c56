package keyspan.junit;

/** Keyspan could not start, or refused a request. */
public final class KeyspanException extends RuntimeException {
  private static final long serialVersionUID = 1;

  /** One of Keyspan's error codes. */
  private final String code;

  KeyspanException(String code, String message) {
    super(message);
    this.code = code;
  }

  /** Returns one of Keyspan's error codes, such as {@code KeyspanUsage}. */
  public String code() {
    return code;
  }
}
