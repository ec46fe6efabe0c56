package keyspan.jce.engines;

import java.security.AlgorithmParameters;
import java.security.spec.AlgorithmParameterSpec;
import javax.crypto.Cipher;
import javax.crypto.spec.IvParameterSpec;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;

/** AES key wrap, with CloudHSM's three kinds of padding. */
public final class AesWrapCipher extends HsmCipher {
  private final int mechanism;
  private byte[] iv;

  public AesWrapCipher(Token token, int mechanism) {
    super(token, Family.AES);
    this.mechanism = mechanism;
  }

  @Override
  boolean supports(int mode) {
    return mode == Cipher.WRAP_MODE || mode == Cipher.UNWRAP_MODE;
  }

  @Override
  Class<? extends AlgorithmParameterSpec> parameterType() {
    return IvParameterSpec.class;
  }

  @Override
  void start(AlgorithmParameterSpec parameters) {
    iv = parameters == null ? null : ((IvParameterSpec) parameters).getIV();
  }

  @Override
  Mechanism takeMechanism() {
    return iv == null ? Mechanism.of(mechanism) : Mechanism.keyWrap(mechanism, iv);
  }

  @Override
  protected int engineGetBlockSize() {
    return 8;
  }

  @Override
  protected int engineGetOutputSize(int length) {
    return isEncrypting() ? length - length % 8 + 16 : length;
  }

  @Override
  protected byte[] engineGetIV() {
    return iv == null ? null : iv.clone();
  }

  @Override
  protected AlgorithmParameters engineGetParameters() {
    return null;
  }
}
