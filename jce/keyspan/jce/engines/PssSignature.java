package keyspan.jce.engines;

import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.Software;

/** RSASSA-PSS. */
public final class PssSignature extends HsmSignature {
  private static final int TRAILER_FIELD = 1;

  /** The hash in the algorithm's name, or null if only the parameters give it. */
  private final Hash namedHash;

  private PSSParameterSpec parameters;

  public PssSignature(Token token, Hash hash) {
    super(token, Family.RSA, hash == null ? null : Mechanism.pss(hash, hash, hash.length), hash);
    namedHash = hash;
    if (hash != null) {
      parameters =
          new PSSParameterSpec(
              hash.jcaName,
              "MGF1",
              new MGF1ParameterSpec(hash.jcaName),
              hash.length,
              TRAILER_FIELD);
    }
  }

  @Override
  protected void engineSetParameter(AlgorithmParameterSpec spec)
      throws InvalidAlgorithmParameterException {
    if (!(spec instanceof PSSParameterSpec)
        || ((PSSParameterSpec) spec).getTrailerField() != TRAILER_FIELD) {
      throw new InvalidAlgorithmParameterException(
          "The parameters must be a PSSParameterSpec with the trailer field 1");
    }
    if (hasInput()) {
      throw new InvalidAlgorithmParameterException("The parameters must come before the input");
    }
    PSSParameterSpec pss = (PSSParameterSpec) spec;
    Hash hash = Hashes.named(pss.getDigestAlgorithm(), namedHash);
    Hash mgf = Hashes.ofMgf(pss.getMGFAlgorithm(), pss.getMGFParameters());
    configure(Mechanism.pss(hash, mgf, pss.getSaltLength()), hash);
    parameters = pss;
  }

  @Override
  protected AlgorithmParameters engineGetParameters() {
    return parameters == null ? null : Software.parameters("RSASSA-PSS", parameters);
  }
}
