package keyspan.jce.engines;

import java.nio.ByteBuffer;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import javax.crypto.AEADBadTagException;
import javax.crypto.BadPaddingException;
import javax.crypto.spec.GCMParameterSpec;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.Software;

/** AES-GCM. When it encrypts or wraps, the HSM generates the IV and the caller's is ignored. */
public final class GcmCipher extends HsmCipher {
  private static final int IV_BYTES = 12;
  private static final int DEFAULT_TAG_BITS = 128;

  private final Input aad = new Input();
  private int tagBits;
  private byte[] iv;

  public GcmCipher(Token token) {
    super(token, Family.AES);
  }

  @Override
  boolean supports(int mode) {
    return true;
  }

  @Override
  Class<? extends AlgorithmParameterSpec> parameterType() {
    return GCMParameterSpec.class;
  }

  @Override
  void start(AlgorithmParameterSpec parameters) throws InvalidAlgorithmParameterException {
    GCMParameterSpec gcm = (GCMParameterSpec) parameters;
    if (gcm == null && !isEncrypting()) {
      throw new InvalidAlgorithmParameterException("AES-GCM needs a GCMParameterSpec with the IV");
    }
    tagBits = gcm == null ? DEFAULT_TAG_BITS : gcm.getTLen();
    iv = isEncrypting() ? null : gcm.getIV();
    aad.take();
  }

  @Override
  Mechanism takeMechanism() {
    // zeros ask the HSM for an IV
    return Mechanism.gcm(isEncrypting() ? new byte[IV_BYTES] : iv, aad.take(), tagBits);
  }

  @Override
  Runnable checkpoint() {
    Runnable restoreInput = super.checkpoint();
    Runnable restoreAad = aad.checkpoint();
    return () -> {
      restoreInput.run();
      restoreAad.run();
    };
  }

  @Override
  void setGeneratedIv(byte[] generated) {
    iv = generated;
  }

  @Override
  BadPaddingException invalidCiphertext(CallFailure failure) {
    return new AEADBadTagException("Tag mismatch");
  }

  @Override
  protected void engineUpdateAAD(byte[] data, int offset, int length) {
    if (input.size() > 0) {
      throw new IllegalStateException("The additional data must come before the input");
    }
    aad.add(data, offset, length);
  }

  @Override
  protected void engineUpdateAAD(ByteBuffer buffer) {
    byte[] data = new byte[buffer.remaining()];
    buffer.get(data);
    engineUpdateAAD(data, 0, data.length);
  }

  @Override
  protected int engineGetBlockSize() {
    return 16;
  }

  @Override
  protected int engineGetOutputSize(int length) {
    int tagBytes = tagBits / Byte.SIZE;
    return Math.max(0, input.size() + length + (isEncrypting() ? tagBytes : -tagBytes));
  }

  /** Returns null until the HSM has generated the IV. */
  @Override
  protected byte[] engineGetIV() {
    return iv == null ? null : iv.clone();
  }

  @Override
  protected AlgorithmParameters engineGetParameters() {
    return iv == null ? null : Software.parameters("GCM", new GCMParameterSpec(tagBits, iv));
  }
}
