package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import java.io.IOException;
import java.io.NotSerializableException;
import java.io.ObjectOutputStream;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.PublicKey;
import java.security.interfaces.RSAKey;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import java.util.Arrays;
import java.util.Objects;
import javax.security.auth.DestroyFailedException;
import javax.security.auth.Destroyable;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;

/**
 * A key in the cluster. It holds only a handle and public information. The subclasses are in AWS's
 * package, because applications recognize an HSM's keys by the names of their classes.
 */
public abstract class HsmKey implements Key, Destroyable {
  private static final long serialVersionUID = 1L;

  public final Family family;
  final transient Token token;
  final transient Template attributes;
  private final long handle;
  private volatile boolean isDestroyed;

  /** Whether its value can be read, once that has been tried. */
  private volatile Boolean isReadable;

  protected HsmKey(Description description) {
    token = description.token;
    handle = description.handle;
    family = description.family;
    attributes = description.attributes;
  }

  /** Requires a key of this provider. Other keys must be imported with a key factory first. */
  public static HsmKey require(Token token, Key key) throws InvalidKeyException {
    if (!belongsTo(token, key)) {
      throw new InvalidKeyException(
          "The key does not belong to this CloudHSM provider. Import it with the provider's"
              + " KeyFactory or SecretKeyFactory.");
    }
    if (((HsmKey) key).isDestroyed) {
      throw new InvalidKeyException("The key has been destroyed");
    }
    return (HsmKey) key;
  }

  /** Also requires its family, and that it is a PublicKey, a PrivateKey or a SecretKey. */
  public static HsmKey require(Token token, Key key, Family family, Class<? extends Key> kind)
      throws InvalidKeyException {
    HsmKey own = require(token, key);
    if (own.family != family || !kind.isInstance(own)) {
      throw new InvalidKeyException(
          String.format(
              "The operation needs a %s of type %s, not %s",
              kind.getSimpleName(), family.algorithm, own));
    }
    return own;
  }

  public static boolean belongsTo(Token token, Object key) {
    return key instanceof HsmKey && ((HsmKey) key).token == token;
  }

  /**
   * Refuses an operation at its start. The cluster is asked only if the key lacked the usage when
   * it was found, since the operation itself is checked anyway.
   */
  public HsmKey requireUsage(Usage usage) {
    Template current =
        Boolean.TRUE.equals(attributes.get(usage.attribute))
            ? attributes
            : token.use(session -> session.getAttributes(handle(), usage.attribute));
    if (!Boolean.TRUE.equals(current.get(usage.attribute))) {
      throw CallFailure.forbiddenUsage("CKA_" + usage + " is false on the " + this);
    }
    return this;
  }

  public long handle() {
    return token.currentHandle(handle);
  }

  /** Returns the label that the key had when it was found. */
  public String label() {
    return new String((byte[]) attributes.get(CKA.LABEL), StandardCharsets.UTF_8);
  }

  /** Returns the ML-DSA parameter set, or null for other keys. */
  public MldsaAlgorithm parameterSet() {
    Integer number = (Integer) attributes.get(CKA.PARAMETER_SET);
    return number == null ? null : MldsaAlgorithm.values()[number - 1];
  }

  /** Returns the size in bits. */
  public int size() {
    if (this instanceof RSAKey) {
      return ((RSAKey) this).getModulus().bitLength();
    }
    Integer length = (Integer) attributes.get(CKA.VALUE_LEN);
    return Byte.SIZE * (length == null ? 24 : length); // triple DES keys have no length
  }

  @Override
  public String getAlgorithm() {
    return family.algorithm;
  }

  @Override
  public String getFormat() {
    if (isReadable == null) {
      byte[] encoded = getEncoded();
      if (encoded != null) {
        Arrays.fill(encoded, (byte) 0);
      }
    }
    return !Boolean.TRUE.equals(isReadable) ? null : family.isSecret() ? "RAW" : "PKCS#8";
  }

  /** Returns null unless clear key extraction is enabled and the key's attributes allow it. */
  @Override
  public byte[] getEncoded() {
    byte[] encoded = isDestroyed ? null : token.use(session -> session.extractKey(handle()));
    isReadable = encoded != null;
    return encoded;
  }

  /** Deletes the key from the cluster. */
  @Override
  public void destroy() throws DestroyFailedException {
    if (isDestroyed) {
      return;
    }
    try {
      token.change(
          session -> {
            session.destroyKey(handle());
            return null;
          });
      isDestroyed = true;
    } catch (InternalException e) {
      DestroyFailedException failure =
          new DestroyFailedException(CallFailure.refusal(e).getReason());
      failure.initCause(e);
      throw failure;
    }
  }

  @Override
  public boolean isDestroyed() {
    return isDestroyed;
  }

  @Override
  public boolean equals(Object other) {
    return belongsTo(token, other) && ((HsmKey) other).handle() == handle();
  }

  /** Does not depend on the handle, which changes when a session key becomes persistent. */
  @Override
  public int hashCode() {
    return Objects.hash(
        family.algorithm,
        Arrays.hashCode(publicKeyInfo()),
        Arrays.hashCode((byte[]) attributes.get(CKA.CHECK_VALUE)));
  }

  @Override
  public String toString() {
    String kind = family.isSecret() ? "secret" : this instanceof PublicKey ? "public" : "private";
    return String.format("CloudHSM %s %s key \"%s\"", family.algorithm, kind, label());
  }

  protected final byte[] publicKeyInfo() {
    return (byte[]) attributes.get(CKA.PUBLIC_KEY_INFO);
  }

  protected final BigInteger publicNumber(int type) {
    return Encodings.getNumber(publicParts(), type);
  }

  protected final ECParameterSpec curve() {
    return Curves.decode((byte[]) publicParts().get(CKA.EC_PARAMS));
  }

  protected final ECPoint publicPoint() {
    byte[] point = (byte[]) publicParts().get(CKA.EC_POINT);
    return Curves.decodePoint(new Der(point).read(Der.OCTET_STRING));
  }

  /** Returns a number of a private key, or null if the key cannot be extracted. */
  protected final BigInteger extractNumber(int type) {
    byte[] encoded = getEncoded();
    return encoded == null
        ? null
        : Encodings.getNumber(Encodings.splitPrivate(family, encoded), type);
  }

  private Template publicParts() {
    return Encodings.splitPublic(family, publicKeyInfo());
  }

  private void writeObject(ObjectOutputStream out) throws IOException {
    throw new NotSerializableException("A key in an HSM cannot be serialized");
  }
}
