package keyspan.jce.bridge;

import java.io.ByteArrayOutputStream;

/** Writes the protocol's primitives: big-endian numbers and byte arrays with their length. */
class Encoder extends ByteArrayOutputStream {
  Encoder u8(int value) {
    write(value);
    return this;
  }

  Encoder u32(int value) {
    return u8(value >>> 24).u8(value >>> 16).u8(value >>> 8).u8(value);
  }

  Encoder u64(long value) {
    return u32((int) (value >>> 32)).u32((int) value);
  }

  Encoder array(byte[] value) {
    u32(value.length).write(value, 0, value.length);
    return this;
  }
}
