package keyspan.jce.bridge;

import java.nio.charset.StandardCharsets;

/** The body of a call. The arguments are added in the order of the call's signature. */
final class Request extends Encoder {
  /** The options of a request that is answered only if it fails. */
  private static final byte[] QUIET = {1};

  final long timeoutMs;
  private byte[] options = {};

  Request(Call call) {
    timeoutMs = call == Call.C_GenerateKeyPair ? Timeouts.WORK_MS : Timeouts.CALL_MS;
    u32(call.id).array(call.signature.getBytes(StandardCharsets.US_ASCII));
  }

  Request number(long value) {
    u64(value);
    return this;
  }

  Request flag(boolean value) {
    u8(value ? 1 : 0);
    return this;
  }

  Request bytes(byte[] value) {
    u8(1).array(value);
    return this;
  }

  /** Adds the size of the buffer for a result. */
  Request capacity(int size) {
    u32(size);
    return this;
  }

  Request mechanism(Mechanism mechanism) {
    mechanism.writeTo(this);
    return this;
  }

  Request template(Template template) {
    template.writeTo(this);
    return this;
  }

  /** Asks for a reply only if the call fails. */
  Request quiet() {
    options = QUIET;
    return this;
  }

  boolean isQuiet() {
    return options == QUIET;
  }

  /** Tells the daemon which program is calling. Only C_Initialize can do that. */
  Request named() {
    options = ProgramName.describe();
    return this;
  }

  byte[] options() {
    return options;
  }
}
