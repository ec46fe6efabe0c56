package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.InvalidParameterException;
import java.security.MessageDigest;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SignatureException;
import java.security.SignatureSpi;
import java.security.spec.AlgorithmParameterSpec;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.Software;
import keyspan.jce.keys.Usage;

/** Signs the message or, if there is a hash, a digest that is computed locally. */
public class HsmSignature extends SignatureSpi {
  private final Token token;
  private final Family family;
  private final Input input = new Input();
  private Mechanism mechanism;
  private MessageDigest digest;
  private HsmKey key;
  private boolean hasInput;

  /** The hash is null for an algorithm that passes the message to the HSM. */
  public HsmSignature(Token token, Family family, Mechanism mechanism, Hash hash) {
    this.token = token;
    this.family = family;
    configure(mechanism, hash);
  }

  final void configure(Mechanism mechanism, Hash hash) {
    this.mechanism = mechanism;
    digest = hash == null ? null : Software.digest(hash);
  }

  /** Whether an operation is under way, whose digest {@link #configure} would discard. */
  final boolean hasInput() {
    return hasInput;
  }

  void checkKey(HsmKey candidate) throws InvalidKeyException {}

  /** Converts the digest or message to the HSM's input. */
  byte[] toHsmInput(byte[] data) {
    return data;
  }

  byte[] fromHsmSignature(byte[] signature) {
    return signature;
  }

  byte[] toHsmSignature(byte[] signature, HsmKey verifyingKey) throws SignatureException {
    return signature;
  }

  @Override
  protected void engineInitSign(PrivateKey key) throws InvalidKeyException {
    init(HsmKey.require(token, key, family, PrivateKey.class).requireUsage(Usage.SIGN));
  }

  @Override
  protected void engineInitVerify(PublicKey key) throws InvalidKeyException {
    init(HsmKey.require(token, key, family, PublicKey.class).requireUsage(Usage.VERIFY));
  }

  @Override
  protected void engineUpdate(byte data) {
    engineUpdate(new byte[] {data}, 0, 1);
  }

  @Override
  protected void engineUpdate(byte[] data, int offset, int length) {
    hasInput |= length > 0;
    if (digest == null) {
      input.add(data, offset, length);
    } else {
      digest.update(data, offset, length);
    }
  }

  @Override
  protected byte[] engineSign() throws SignatureException {
    byte[] data = takeInput();
    try {
      return fromHsmSignature(token.use(session -> session.sign(mechanism, key.handle(), data)));
    } catch (InternalException e) {
      throw new SignatureException(CallFailure.refusal(e).getReason(), e);
    }
  }

  @Override
  protected boolean engineVerify(byte[] signature) throws SignatureException {
    byte[] data = takeInput();
    byte[] converted = toHsmSignature(signature, key);
    try {
      return token.use(session -> session.verify(mechanism, key.handle(), data, converted));
    } catch (InternalException e) {
      throw new SignatureException(CallFailure.refusal(e).getReason(), e);
    }
  }

  @Override
  protected void engineSetParameter(AlgorithmParameterSpec spec)
      throws InvalidAlgorithmParameterException {
    if (spec != null) {
      throw new InvalidAlgorithmParameterException("This algorithm takes no parameters");
    }
  }

  @Override
  protected AlgorithmParameters engineGetParameters() {
    return null;
  }

  @Override
  @Deprecated
  protected void engineSetParameter(String name, Object value) {
    throw new InvalidParameterException("There is no parameter " + name);
  }

  @Override
  @Deprecated
  protected Object engineGetParameter(String name) {
    throw new InvalidParameterException("There is no parameter " + name);
  }

  private void init(HsmKey candidate) throws InvalidKeyException {
    checkKey(candidate);
    key = candidate;
    hasInput = false;
    input.take();
    if (digest != null) {
      digest.reset();
    }
  }

  private byte[] takeInput() throws SignatureException {
    hasInput = false;
    byte[] data = digest == null ? input.take() : digest.digest();
    if (mechanism == null) {
      throw new SignatureException("This algorithm needs parameters");
    }
    return toHsmInput(data);
  }
}
