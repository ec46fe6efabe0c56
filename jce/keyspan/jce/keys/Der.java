package keyspan.jce.keys;

import java.io.ByteArrayOutputStream;
import java.math.BigInteger;
import java.util.Arrays;

/** Reads and writes the little DER that keys and ECDSA signatures need. */
public final class Der {
  public static final int INTEGER = 0x02;
  public static final int BIT_STRING = 0x03;
  public static final int OCTET_STRING = 0x04;
  public static final int OBJECT_IDENTIFIER = 0x06;
  public static final int SEQUENCE = 0x30;

  private final byte[] bytes;
  private int at;

  /** Starts to read. Every method throws IllegalArgumentException for malformed input. */
  public Der(byte[] bytes) {
    this.bytes = bytes;
  }

  /** Reads the next value, and returns its content. */
  public byte[] read(int tag) {
    require(next() == tag);
    int length = next();
    if (length >= 0x80) {
      int digits = length - 0x80;
      require(digits >= 1 && digits <= 3);
      for (length = 0; digits > 0; digits--) {
        length = length << 8 | next();
      }
    }
    require(length <= bytes.length - at);
    at += length;
    return Arrays.copyOfRange(bytes, at - length, at);
  }

  public Der readSequence() {
    return new Der(read(SEQUENCE));
  }

  public BigInteger readInteger() {
    return new BigInteger(read(INTEGER));
  }

  public byte[] readBitString() {
    return new Der(read(BIT_STRING)).skipUnusedBits().readRest();
  }

  public byte[] readRest() {
    byte[] rest = Arrays.copyOfRange(bytes, at, bytes.length);
    at = bytes.length;
    return rest;
  }

  public static byte[] encode(int tag, byte[]... parts) {
    byte[] content = concat(parts);
    byte[] length = unsigned(BigInteger.valueOf(content.length));
    byte[] header =
        content.length < 0x80
            ? new byte[] {(byte) tag, (byte) content.length}
            : concat(new byte[] {(byte) tag, (byte) (0x80 + length.length)}, length);
    return concat(header, content);
  }

  public static byte[] encode(BigInteger value) {
    return encode(INTEGER, value.toByteArray());
  }

  /** Returns a number without leading zeros. */
  public static byte[] unsigned(BigInteger value) {
    return unsigned(value, (value.bitLength() + 7) / 8);
  }

  /** Returns a number in exactly this many bytes. */
  public static byte[] unsigned(BigInteger value, int length) {
    require(value.signum() >= 0 && value.bitLength() <= length * Byte.SIZE);
    byte[] padded = concat(new byte[length], value.toByteArray());
    return Arrays.copyOfRange(padded, padded.length - length, padded.length);
  }

  public static byte[] concat(byte[]... parts) {
    ByteArrayOutputStream all = new ByteArrayOutputStream();
    for (byte[] part : parts) {
      all.write(part, 0, part.length);
    }
    return all.toByteArray();
  }

  public static byte[] hex(String digits) {
    require(digits.length() % 2 == 0);
    byte[] decoded = new byte[digits.length() / 2];
    for (int i = 0; i < decoded.length; i++) {
      decoded[i] = (byte) Integer.parseInt(digits.substring(2 * i, 2 * i + 2), 16);
    }
    return decoded;
  }

  private Der skipUnusedBits() {
    require(next() == 0);
    return this;
  }

  private int next() {
    require(at < bytes.length);
    return bytes[at++] & 0xff;
  }

  private static void require(boolean isValid) {
    if (!isValid) {
      throw new IllegalArgumentException("The encoding is malformed");
    }
  }
}
