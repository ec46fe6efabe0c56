package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import java.io.ByteArrayOutputStream;
import keyspan.jce.bridge.Protocol;

/** Collects the input of an operation, which the HSM gets in one piece. */
final class Input {
  /** A call has room for this much data, and its other arguments. */
  private static final int MAX_BYTES = Protocol.DATA_MAX;

  private ByteArrayOutputStream bytes = new ByteArrayOutputStream();

  void add(byte[] data, int offset, int length) {
    if (length > MAX_BYTES - bytes.size()) {
      take();
      throw new InternalException("The input exceeds the limit of " + MAX_BYTES + " bytes");
    }
    if (length > 0) {
      bytes.write(data, offset, length);
    }
  }

  int size() {
    return bytes.size();
  }

  /** Returns an action that restores the present input. Nothing is copied unless it runs. */
  Runnable checkpoint() {
    ByteArrayOutputStream saved = bytes;
    int size = saved.size();
    return () -> {
      bytes = new ByteArrayOutputStream();
      bytes.write(saved.toByteArray(), 0, size);
    };
  }

  /** Returns the input, and starts again. */
  byte[] take() {
    byte[] all = bytes.toByteArray();
    bytes = new ByteArrayOutputStream();
    return all;
  }
}
