package keyspan.jce.bridge;

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;

/** The body of a reply. The results are read in the order of the call's signature. */
final class Reply {
  private static final int ERROR_ID = 0;
  private static final int ABSENT = -1;

  private final byte[] reason;
  private final ByteBuffer body;

  Reply(byte[] reason, byte[] body) {
    this.reason = reason;
    this.body = ByteBuffer.wrap(body);
  }

  /** Reads what precedes the results. */
  void requireSuccess() {
    int id = body.getInt();
    array(); // the signature
    if (id == ERROR_ID) {
      throw new CallFailure((int) body.getLong(), new String(reason, StandardCharsets.UTF_8));
    }
  }

  boolean flag() {
    return body.get() != 0;
  }

  int u32() {
    return body.getInt();
  }

  long number() {
    return body.getLong();
  }

  long[] numbers() {
    flag(); // false only if the buffer was too small
    long[] numbers = new long[u32()];
    for (int i = 0; i < numbers.length; i++) {
      numbers[i] = number();
    }
    return numbers;
  }

  byte[] bytes() {
    flag(); // as above
    return array();
  }

  /** Returns null for an absent array. */
  byte[] array() {
    int length = u32();
    if (length == ABSENT) {
      return null;
    }
    byte[] array = new byte[length];
    body.get(array);
    return array;
  }
}
