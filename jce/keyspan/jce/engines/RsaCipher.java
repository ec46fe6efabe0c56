package keyspan.jce.engines;

import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import javax.crypto.Cipher;
import javax.crypto.spec.OAEPParameterSpec;
import javax.crypto.spec.PSource;
import keyspan.jce.bridge.CKM;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.Software;

/** RSA encryption and wrapping, and wrapping with RSA and a temporary AES key. */
public final class RsaCipher extends HsmCipher {
  private final int type;

  /** The hash in the transformation's name, or null if it has none. */
  private final Hash namedHash;

  private OAEPParameterSpec oaep;
  private Mechanism mechanism;

  public RsaCipher(Token token, int type, Hash hash) {
    super(token, Family.RSA);
    this.type = type;
    namedHash = hash;
  }

  @Override
  boolean supports(int mode) {
    boolean isWrapping = mode == Cipher.WRAP_MODE || mode == Cipher.UNWRAP_MODE;
    return type != (isWrapping ? CKM.RSA_X_509 : CKM.RSA_AES_KEY_WRAP);
  }

  @Override
  Class<? extends AlgorithmParameterSpec> parameterType() {
    return type == CKM.RSA_PKCS_OAEP || type == CKM.RSA_AES_KEY_WRAP
        ? OAEPParameterSpec.class
        : null;
  }

  @Override
  void start(AlgorithmParameterSpec parameters) throws InvalidAlgorithmParameterException {
    if (parameterType() == null) {
      mechanism = Mechanism.of(type);
      return;
    }
    oaep = parameters != null ? (OAEPParameterSpec) parameters : defaultParameters();
    Hash hash = Hashes.named(oaep.getDigestAlgorithm(), namedHash);
    Hash mgf = Hashes.ofMgf(oaep.getMGFAlgorithm(), oaep.getMGFParameters());
    byte[] label = ((PSource.PSpecified) oaep.getPSource()).getValue();
    mechanism =
        type == CKM.RSA_PKCS_OAEP
            ? Mechanism.oaep(hash, mgf, label)
            : Mechanism.rsaAes(hash, mgf, label);
  }

  /** Unlike SunJCE, which always takes SHA-1 for MGF1, CloudHSM uses the named hash for both. */
  private OAEPParameterSpec defaultParameters() {
    String hash = (namedHash == null ? Hash.SHA1 : namedHash).jcaName;
    return new OAEPParameterSpec(
        hash, "MGF1", new MGF1ParameterSpec(hash), PSource.PSpecified.DEFAULT);
  }

  @Override
  Mechanism takeMechanism() {
    return mechanism;
  }

  @Override
  protected int engineGetBlockSize() {
    return 0;
  }

  @Override
  protected int engineGetOutputSize(int length) {
    return key.size() / Byte.SIZE;
  }

  @Override
  protected byte[] engineGetIV() {
    return null;
  }

  @Override
  protected AlgorithmParameters engineGetParameters() {
    return oaep == null ? null : Software.parameters("OAEP", oaep);
  }
}
