package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.spec.EcdhWithX963KdfParamSpec;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.NoSuchAlgorithmException;
import java.security.PrivateKey;
import java.security.SecureRandom;
import java.security.interfaces.ECKey;
import java.security.interfaces.ECPublicKey;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.ECParameterSpec;
import javax.crypto.KeyAgreementSpi;
import javax.crypto.SecretKey;
import javax.crypto.ShortBufferException;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Curves;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.Keys;
import keyspan.jce.keys.Templates;
import keyspan.jce.keys.Usage;

/** ECDH, with the ANSI X9.63 KDF or without a KDF. */
public final class EcdhAgreement extends KeyAgreementSpi {
  private final Token token;

  /** The KDF's hash, or null for no KDF. */
  private final Hash hash;

  private HsmKey key;
  private EcdhWithX963KdfParamSpec parameters;
  private byte[] peerPoint;

  public EcdhAgreement(Token token, Hash hash) {
    this.token = token;
    this.hash = hash;
  }

  @Override
  protected void engineInit(Key key, SecureRandom random) throws InvalidKeyException {
    this.key = HsmKey.require(token, key, Family.EC, PrivateKey.class).requireUsage(Usage.DERIVE);
    parameters = new EcdhWithX963KdfParamSpec(null, new KeyAttributesMap());
    peerPoint = null;
  }

  @Override
  protected void engineInit(Key key, AlgorithmParameterSpec spec, SecureRandom random)
      throws InvalidKeyException, InvalidAlgorithmParameterException {
    engineInit(key, random);
    if (spec instanceof KeyAttributesMap) {
      parameters = new EcdhWithX963KdfParamSpec(null, (KeyAttributesMap) spec);
    } else if (spec instanceof EcdhWithX963KdfParamSpec && hash != null) {
      parameters = (EcdhWithX963KdfParamSpec) spec;
    } else if (spec != null) {
      throw new InvalidAlgorithmParameterException(
          "This agreement does not take " + spec.getClass().getSimpleName());
    }
  }

  /** The other party's key may come from any provider. */
  @Override
  protected Key engineDoPhase(Key peer, boolean isLast) throws InvalidKeyException {
    if (key == null || !isLast) {
      throw new IllegalStateException("ECDH needs init, and then one last phase");
    }
    if (!(peer instanceof ECPublicKey)) {
      throw new InvalidKeyException("The other party's key must be an ECPublicKey");
    }
    ECParameterSpec curve = ((ECKey) key).getParams();
    if (!((ECPublicKey) peer).getParams().getCurve().equals(curve.getCurve())) {
      throw new InvalidKeyException("The other party's key is on another curve");
    }
    peerPoint = Curves.encodePoint(((ECPublicKey) peer).getW(), curve);
    return null;
  }

  @Override
  protected byte[] engineGenerateSecret() {
    if (hash != null) {
      throw new UnsupportedOperationException(
          "The derived key stays in the HSM. Call generateSecret(algorithm).");
    }
    Mechanism mechanism = takeMechanism();
    return token.use(session -> session.deriveSecret(mechanism, key.handle()));
  }

  @Override
  protected int engineGenerateSecret(byte[] output, int offset) throws ShortBufferException {
    if (key != null && output.length - offset < Curves.coordinateBytes(((ECKey) key).getParams())) {
      throw new ShortBufferException("The buffer is too short for the secret");
    }
    byte[] secret = engineGenerateSecret();
    System.arraycopy(secret, 0, output, offset, secret.length);
    return secret.length;
  }

  @Override
  protected SecretKey engineGenerateSecret(String algorithm)
      throws NoSuchAlgorithmException, InvalidKeyException {
    Family family = Family.named(algorithm);
    if (!family.isSecret()) {
      throw new NoSuchAlgorithmException(algorithm + " keys cannot be derived");
    }
    Mechanism mechanism = takeMechanism();
    try {
      Template template =
          Templates.forNewKey(family, CKO.SECRET_KEY, parameters.getKeyAttributesMap());
      return (SecretKey)
          Keys.create(token, session -> session.deriveKey(mechanism, key.handle(), template));
    } catch (IllegalArgumentException e) {
      throw new InvalidKeyException(e.getMessage(), e);
    } catch (InternalException e) {
      throw new InvalidKeyException(CallFailure.refusal(e).getReason(), e);
    }
  }

  private Mechanism takeMechanism() {
    if (peerPoint == null) {
      throw new IllegalStateException("Call doPhase first");
    }
    Mechanism mechanism = Mechanism.ecdh(hash, parameters.getSharedInfo(), peerPoint);
    peerPoint = null;
    return mechanism;
  }
}
