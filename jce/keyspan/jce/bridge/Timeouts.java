package keyspan.jce.bridge;

import java.math.BigDecimal;

/** How long the provider waits for the bridge (src/core/limits/timeouts.ts). */
final class Timeouts {
  static final String VARIABLE = "KEYSPAN_TIMEOUT_FACTOR";
  static final BigDecimal FACTOR = readFactor();
  static final long CALL_MS = scale(Protocol.CALL_TIMEOUT_MS);

  /** For the bridge's start and the generation of a key pair. */
  static final long WORK_MS = scale(Protocol.WORK_TIMEOUT_MS);

  private Timeouts() {}

  static String describe(long timeoutMs) {
    String seconds = BigDecimal.valueOf(timeoutMs, 3).stripTrailingZeros().toPlainString();
    return "Keyspan did not answer within " + seconds + " s. To wait longer, raise " + VARIABLE;
  }

  private static long scale(long ms) {
    return Math.round(ms * FACTOR.doubleValue());
  }

  private static BigDecimal readFactor() {
    String text = System.getenv(VARIABLE);
    if (text == null || text.isEmpty()) {
      return BigDecimal.ONE;
    }
    double factor = text.matches("\\d+(\\.\\d+)?") ? Double.parseDouble(text) : 0;
    if (factor >= 0.01 && factor <= 100) {
      return new BigDecimal(text);
    }
    System.err.println(
        "Keyspan: " + VARIABLE + " must be a number from 0.01 to 100, and is ignored.");
    return BigDecimal.ONE;
  }
}
