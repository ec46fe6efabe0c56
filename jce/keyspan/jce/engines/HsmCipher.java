package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.spec.UnwrapKeySpec;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.NoSuchAlgorithmException;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.InvalidParameterSpecException;
import java.util.Locale;
import javax.crypto.BadPaddingException;
import javax.crypto.Cipher;
import javax.crypto.CipherSpi;
import javax.crypto.IllegalBlockSizeException;
import javax.crypto.NoSuchPaddingException;
import javax.crypto.SecretKey;
import javax.crypto.ShortBufferException;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.CKR;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Ciphertext;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Der;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.Keys;
import keyspan.jce.keys.Templates;
import keyspan.jce.keys.Usage;

/** What all ciphers share. By default, the input is collected until {@code doFinal}. */
abstract class HsmCipher extends CipherSpi {
  static final byte[] EMPTY = new byte[0];

  /** The usages of Cipher's four modes, which are numbered from 1. */
  private static final Usage[] USAGES = {Usage.ENCRYPT, Usage.DECRYPT, Usage.WRAP, Usage.UNWRAP};

  final Token token;
  final Input input = new Input();
  HsmKey key;

  private final Family family;
  private int mode;
  private KeyAttributesMap unwrappedAttributes;

  HsmCipher(Token token, Family family) {
    this.token = token;
    this.family = family;
  }

  /** Whether the cipher has one of Cipher's four modes. */
  abstract boolean supports(int candidate);

  /** The class of its parameters, or null if it has none. */
  abstract Class<? extends AlgorithmParameterSpec> parameterType();

  /** Starts an operation. The parameters are of {@link #parameterType}, or null. */
  abstract void start(AlgorithmParameterSpec parameters) throws InvalidAlgorithmParameterException;

  /** Returns the mechanism for the next operation. */
  abstract Mechanism takeMechanism();

  /** Returns an action that brings the operation back to its present state. */
  Runnable checkpoint() {
    return input.checkpoint();
  }

  /** Is told the IV if the HSM has generated one. */
  void setGeneratedIv(byte[] iv) {}

  BadPaddingException invalidCiphertext(CallFailure failure) {
    return new BadPaddingException(failure.getReason());
  }

  /** Whether it encrypts or wraps. */
  final boolean isEncrypting() {
    return mode == Cipher.ENCRYPT_MODE || mode == Cipher.WRAP_MODE;
  }

  /** Encrypts or decrypts in one operation of the HSM. */
  final byte[] transform(Mechanism mechanism, byte[] data) {
    if (!isEncrypting()) {
      return token.use(session -> session.decrypt(mechanism, key.handle(), data));
    }
    return accept(token.use(session -> session.encrypt(mechanism, key.handle(), data)));
  }

  /** Processes the rest of the input. */
  byte[] finish() throws IllegalBlockSizeException, BadPaddingException {
    return transform(takeMechanism(), input.take());
  }

  @Override
  protected final void engineInit(int mode, Key key, SecureRandom random)
      throws InvalidKeyException {
    try {
      engineInit(mode, key, (AlgorithmParameterSpec) null, random);
    } catch (InvalidAlgorithmParameterException e) {
      throw new InvalidKeyException(e.getMessage(), e);
    }
  }

  @Override
  protected final void engineInit(
      int mode, Key key, AlgorithmParameters parameters, SecureRandom random)
      throws InvalidKeyException, InvalidAlgorithmParameterException {
    if (parameters != null && parameterType() == null) {
      throw new InvalidAlgorithmParameterException("This cipher takes no parameters");
    }
    try {
      engineInit(
          mode,
          key,
          parameters == null ? null : parameters.getParameterSpec(parameterType()),
          random);
    } catch (InvalidParameterSpecException e) {
      throw new InvalidAlgorithmParameterException(e.getMessage(), e);
    }
  }

  @Override
  protected final void engineInit(
      int mode, Key key, AlgorithmParameterSpec spec, SecureRandom random)
      throws InvalidKeyException, InvalidAlgorithmParameterException {
    Usage usage = USAGES[mode - 1];
    if (!supports(mode)) {
      throw new UnsupportedOperationException(
          "CloudHSM cannot " + usage.name().toLowerCase(Locale.ROOT) + " with this transformation");
    }
    this.mode = mode;
    Class<? extends Key> kind =
        family.isSecret() ? SecretKey.class : isEncrypting() ? PublicKey.class : PrivateKey.class;
    this.key = HsmKey.require(token, key, family, kind).requireUsage(usage);
    input.take();
    AlgorithmParameterSpec parameters = takeAttributes(spec);
    if (parameters != null
        && (parameterType() == null || !parameterType().isInstance(parameters))) {
      throw new InvalidAlgorithmParameterException(
          "This cipher does not take " + parameters.getClass().getSimpleName());
    }
    start(parameters);
  }

  /** Keeps the attributes for an unwrapped key, and returns the cipher's own parameters. */
  private AlgorithmParameterSpec takeAttributes(AlgorithmParameterSpec spec) {
    unwrappedAttributes = new KeyAttributesMap();
    if (mode == Cipher.UNWRAP_MODE && spec instanceof KeyAttributesMap) {
      unwrappedAttributes.putAll((KeyAttributesMap) spec);
      return null;
    }
    if (mode == Cipher.UNWRAP_MODE && spec instanceof UnwrapKeySpec) {
      unwrappedAttributes.putAll(((UnwrapKeySpec) spec).getKeyAttributesMap());
      return ((UnwrapKeySpec) spec).getParameterSpec();
    }
    return spec;
  }

  @Override
  protected byte[] engineUpdate(byte[] data, int offset, int length) {
    input.add(data, offset, length);
    return EMPTY;
  }

  @Override
  protected final int engineUpdate(
      byte[] data, int offset, int length, byte[] output, int outputOffset)
      throws ShortBufferException {
    Runnable undo = checkpoint();
    return deliver(engineUpdate(data, offset, length), output, outputOffset, undo);
  }

  @Override
  protected final byte[] engineDoFinal(byte[] data, int offset, int length)
      throws IllegalBlockSizeException, BadPaddingException {
    try {
      byte[] first = engineUpdate(data, offset, length);
      return Der.concat(first, finish());
    } catch (InternalException e) {
      CallFailure refusal = CallFailure.refusal(e);
      if (refusal.is(CKR.ENCRYPTED_DATA_INVALID) && !refusal.isForbidden()) {
        throw causedBy(invalidCiphertext(refusal), e);
      }
      if (refusal.is(CKR.DATA_LEN_RANGE, CKR.ENCRYPTED_DATA_LEN_RANGE)) {
        throw causedBy(new IllegalBlockSizeException(refusal.getReason()), e);
      }
      throw e;
    }
  }

  @Override
  protected final int engineDoFinal(
      byte[] data, int offset, int length, byte[] output, int outputOffset)
      throws ShortBufferException, IllegalBlockSizeException, BadPaddingException {
    Runnable undo = checkpoint();
    return deliver(engineDoFinal(data, offset, length), output, outputOffset, undo);
  }

  @Override
  protected final byte[] engineWrap(Key payload)
      throws IllegalBlockSizeException, InvalidKeyException {
    HsmKey own = HsmKey.require(token, payload);
    Mechanism mechanism = takeMechanism();
    try {
      return accept(token.use(session -> session.wrapKey(mechanism, key.handle(), own.handle())));
    } catch (InternalException e) {
      CallFailure refusal = CallFailure.refusal(e);
      if (refusal.is(CKR.KEY_SIZE_RANGE)) {
        throw causedBy(new IllegalBlockSizeException(refusal.getReason()), e);
      }
      throw new InvalidKeyException(refusal.getReason(), e);
    }
  }

  @Override
  protected final Key engineUnwrap(byte[] wrapped, String algorithm, int type)
      throws InvalidKeyException, NoSuchAlgorithmException {
    Family unwrapped = Family.named(algorithm);
    if (type != (unwrapped.isSecret() ? Cipher.SECRET_KEY : Cipher.PRIVATE_KEY)) {
      throw new InvalidKeyException(
          "Only secret and private keys can be unwrapped, and the type must fit " + algorithm);
    }
    Mechanism mechanism = takeMechanism();
    try {
      int objectClass = unwrapped.isSecret() ? CKO.SECRET_KEY : CKO.PRIVATE_KEY;
      Template template = Templates.forNewKey(unwrapped, objectClass, unwrappedAttributes);
      return Keys.create(
          token, session -> session.unwrapKey(mechanism, key.handle(), wrapped, template));
    } catch (IllegalArgumentException e) {
      throw new InvalidKeyException(e.getMessage(), e);
    } catch (InternalException e) {
      throw new InvalidKeyException(CallFailure.refusal(e).getReason(), e);
    }
  }

  @Override
  protected final int engineGetKeySize(Key candidate) throws InvalidKeyException {
    return HsmKey.require(token, candidate).size();
  }

  /** Never called, because only whole transformations are registered. */
  @Override
  protected final void engineSetMode(String name) throws NoSuchAlgorithmException {
    throw new NoSuchAlgorithmException(name);
  }

  @Override
  protected final void engineSetPadding(String name) throws NoSuchPaddingException {
    throw new NoSuchPaddingException(name);
  }

  private byte[] accept(Ciphertext ciphertext) {
    if (ciphertext.iv != null) {
      setGeneratedIv(ciphertext.iv);
    }
    return ciphertext.data;
  }

  /** A call whose output does not fit is undone, so that the application can repeat it. */
  private static int deliver(byte[] result, byte[] output, int offset, Runnable undo)
      throws ShortBufferException {
    if (result.length > (output == null ? 0 : Math.max(0, output.length - offset))) {
      undo.run();
      throw new ShortBufferException("The output needs " + result.length + " bytes");
    }
    if (result.length > 0) {
      System.arraycopy(result, 0, output, offset, result.length);
    }
    return result.length;
  }

  private static <T extends Exception> T causedBy(T exception, Exception cause) {
    exception.initCause(cause);
    return exception;
  }
}
