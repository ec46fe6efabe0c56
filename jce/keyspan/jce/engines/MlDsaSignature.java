package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import java.security.InvalidKeyException;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;

/** ML-DSA, over a message or over its representative mu. */
public final class MlDsaSignature extends HsmSignature {
  /** The parameter set in the algorithm's name, or null for any. */
  private final MldsaAlgorithm parameterSet;

  public MlDsaSignature(Token token, int mechanism, MldsaAlgorithm parameterSet) {
    super(token, Family.ML_DSA, Mechanism.of(mechanism), null);
    this.parameterSet = parameterSet;
  }

  @Override
  void checkKey(HsmKey key) throws InvalidKeyException {
    if (parameterSet != null && key.parameterSet() != parameterSet) {
      throw new InvalidKeyException(
          "The key is for " + key.parameterSet() + ", not " + parameterSet);
    }
  }
}
