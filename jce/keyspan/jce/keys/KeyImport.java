package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.math.BigInteger;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.spec.ECPrivateKeySpec;
import java.security.spec.ECPublicKeySpec;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import java.security.spec.PKCS8EncodedKeySpec;
import java.security.spec.RSAPrivateCrtKeySpec;
import java.security.spec.RSAPublicKeySpec;
import java.security.spec.X509EncodedKeySpec;
import javax.crypto.spec.SecretKeySpec;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;

/** Imports keys in the clear. */
public final class KeyImport {
  private static final int ED25519_BYTES = 32;

  private KeyImport() {}

  /** Imports the key that a specification describes, as a key of this PKCS #11 class. */
  public static HsmKey fromSpec(
      Token token, Family family, int objectClass, KeySpec spec, Template more)
      throws InvalidKeySpecException {
    if (family == Family.ML_DSA) {
      throw new InvalidKeySpecException("CloudHSM does not import ML-DSA keys");
    }
    try {
      Template template = toTemplate(family, objectClass, spec).putAll(more);
      return Keys.create(token, session -> session.createKey(template));
    } catch (IllegalArgumentException e) {
      throw new InvalidKeySpecException(e.getMessage(), e);
    } catch (InternalException e) {
      throw new InvalidKeySpecException(CallFailure.refusal(e).getReason(), e);
    }
  }

  /** Imports another provider's key. */
  public static HsmKey fromKey(Token token, Family family, Key key, Template more)
      throws InvalidKeyException {
    byte[] encoded = key == null ? null : key.getEncoded();
    if (encoded == null) {
      throw new InvalidKeyException("A key without an encoding cannot be imported");
    }
    try {
      if (key instanceof PublicKey) {
        return fromSpec(token, family, CKO.PUBLIC_KEY, new X509EncodedKeySpec(encoded), more);
      }
      if (key instanceof PrivateKey) {
        return fromSpec(token, family, CKO.PRIVATE_KEY, new PKCS8EncodedKeySpec(encoded), more);
      }
      return fromSpec(
          token, family, CKO.SECRET_KEY, new SecretKeySpec(encoded, family.algorithm), more);
    } catch (InvalidKeySpecException e) {
      throw new InvalidKeyException(e.getMessage(), e);
    }
  }

  private static Template toTemplate(Family family, int objectClass, KeySpec spec) {
    if (family.isSecret() != (objectClass == CKO.SECRET_KEY)) {
      throw new IllegalArgumentException("The key is not of type " + family.algorithm);
    }
    if (spec instanceof KeyAttributesMap) {
      Template template = Templates.forNewKey(family, objectClass, (KeyAttributesMap) spec);
      return family == Family.ED25519 ? decodeEd25519(template) : template;
    }
    Template parts =
        objectClass == CKO.PUBLIC_KEY
            ? splitPublic(family, spec)
            : objectClass == CKO.PRIVATE_KEY ? splitPrivate(family, spec) : splitSecret(spec);
    return Templates.forNewKey(family, objectClass, new KeyAttributesMap()).putAll(parts);
  }

  /** AWS's samples give whole encodings as the attributes of Ed25519 keys. */
  private static Template decodeEd25519(Template template) {
    byte[] point = (byte[]) template.get(CKA.EC_POINT);
    byte[] value = (byte[]) template.get(CKA.VALUE);
    if (point != null && point.length > ED25519_BYTES && point[0] == Der.SEQUENCE) {
      template.putAll(Encodings.splitPublic(Family.ED25519, point));
    }
    if (value != null && value.length > ED25519_BYTES) {
      template.putAll(Encodings.splitPrivate(Family.ED25519, value));
    }
    return template.putIfAbsent(CKA.EC_PARAMS, Curves.ED25519);
  }

  private static Template splitSecret(KeySpec spec) {
    if (spec instanceof SecretKeySpec) {
      return new Template().put(CKA.VALUE, ((SecretKeySpec) spec).getEncoded());
    }
    throw unsupported(spec);
  }

  private static Template splitPublic(Family family, KeySpec spec) {
    if (spec instanceof X509EncodedKeySpec) {
      return Encodings.splitPublic(family, ((X509EncodedKeySpec) spec).getEncoded());
    }
    if (spec instanceof RSAPublicKeySpec && family == Family.RSA) {
      RSAPublicKeySpec rsa = (RSAPublicKeySpec) spec;
      return rsaParts(rsa.getModulus(), rsa.getPublicExponent());
    }
    if (spec instanceof ECPublicKeySpec && family == Family.EC) {
      ECPublicKeySpec ec = (ECPublicKeySpec) spec;
      byte[] point = Der.encode(Der.OCTET_STRING, Curves.encodePoint(ec.getW(), ec.getParams()));
      return new Template()
          .put(CKA.EC_PARAMS, Curves.encode(ec.getParams()))
          .put(CKA.EC_POINT, point);
    }
    throw unsupported(spec);
  }

  private static Template splitPrivate(Family family, KeySpec spec) {
    if (spec instanceof PKCS8EncodedKeySpec) {
      return Encodings.splitPrivate(family, ((PKCS8EncodedKeySpec) spec).getEncoded());
    }
    if (spec instanceof RSAPrivateCrtKeySpec && family == Family.RSA) {
      RSAPrivateCrtKeySpec rsa = (RSAPrivateCrtKeySpec) spec;
      return rsaParts(
          rsa.getModulus(),
          rsa.getPublicExponent(),
          rsa.getPrivateExponent(),
          rsa.getPrimeP(),
          rsa.getPrimeQ(),
          rsa.getPrimeExponentP(),
          rsa.getPrimeExponentQ(),
          rsa.getCrtCoefficient());
    }
    if (spec instanceof ECPrivateKeySpec && family == Family.EC) {
      ECPrivateKeySpec ec = (ECPrivateKeySpec) spec;
      byte[] value = Der.unsigned(ec.getS(), Curves.coordinateBytes(ec.getParams()));
      return new Template().put(CKA.EC_PARAMS, Curves.encode(ec.getParams())).put(CKA.VALUE, value);
    }
    throw unsupported(spec);
  }

  private static Template rsaParts(BigInteger... numbers) {
    Template parts = new Template();
    for (int i = 0; i < numbers.length; i++) {
      parts.put(Encodings.RSA_PARTS[i], Der.unsigned(numbers[i]));
    }
    return parts;
  }

  private static IllegalArgumentException unsupported(KeySpec spec) {
    String name = spec == null ? "null" : spec.getClass().getSimpleName();
    return new IllegalArgumentException("This key cannot be imported from " + name);
  }
}
