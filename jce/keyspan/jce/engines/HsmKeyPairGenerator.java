package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyPairAttributesMap;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidParameterException;
import java.security.KeyPair;
import java.security.KeyPairGeneratorSpi;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.ECParameterSpec;
import java.security.spec.RSAKeyGenParameterSpec;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.Protocol;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Curves;
import keyspan.jce.keys.Der;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.Keys;
import keyspan.jce.keys.Templates;

/** Generates key pairs. */
public final class HsmKeyPairGenerator extends KeyPairGeneratorSpi {
  private static final int DEFAULT_RSA_BITS = 2048;
  private static final int DEFAULT_EC_BITS = 256;

  private final Token token;
  private final Family family;
  private Template publicKey;
  private Template privateKey;

  public HsmKeyPairGenerator(Token token, Family family) {
    this.token = token;
    this.family = family;
    setAttributes(new KeyPairAttributesMap());
    if (family == Family.RSA || family == Family.EC) {
      initialize(family == Family.RSA ? DEFAULT_RSA_BITS : DEFAULT_EC_BITS, null);
    }
  }

  @Override
  public void initialize(int bits, SecureRandom random) {
    try {
      if (family == Family.RSA) {
        initialize(new RSAKeyGenParameterSpec(bits, RSAKeyGenParameterSpec.F4), random);
      } else if (family == Family.EC) {
        initialize(new ECGenParameterSpec("secp" + bits + "r1"), random);
      } else if (family != Family.ED25519 || (bits != 255 && bits != 256)) {
        throw new InvalidParameterException(
            family.algorithm + " keys cannot have " + bits + " bits");
      }
    } catch (InvalidAlgorithmParameterException e) {
      throw new InvalidParameterException(e.getMessage());
    }
  }

  @Override
  public void initialize(AlgorithmParameterSpec spec, SecureRandom random)
      throws InvalidAlgorithmParameterException {
    try {
      if (spec instanceof KeyPairAttributesMap) {
        setAttributes((KeyPairAttributesMap) spec);
      } else {
        Template shape = convert(spec);
        setAttributes(new KeyPairAttributesMap());
        publicKey.putAll(shape);
      }
    } catch (IllegalArgumentException e) {
      throw new InvalidAlgorithmParameterException(e.getMessage(), e);
    }
  }

  @Override
  public KeyPair generateKeyPair() {
    long[] handles =
        token.change(session -> session.generateKeyPair(family.generation, publicKey, privateKey));
    return new KeyPair(
        (PublicKey) Keys.load(token, handles[0]), (PrivateKey) Keys.load(token, handles[1]));
  }

  private void setAttributes(KeyPairAttributesMap attributes) {
    publicKey = Templates.forNewKey(family, CKO.PUBLIC_KEY, attributes.getPublic());
    privateKey = Templates.forNewKey(family, CKO.PRIVATE_KEY, attributes.getPrivate());
    if (family == Family.ED25519) {
      publicKey.putIfAbsent(CKA.EC_PARAMS, Der.hex(Protocol.CURVE_ED25519));
    }
  }

  /** Converts the JDK's own parameters, which tools such as keytool pass. */
  private Template convert(AlgorithmParameterSpec spec) {
    if (family == Family.RSA && spec instanceof RSAKeyGenParameterSpec) {
      RSAKeyGenParameterSpec rsa = (RSAKeyGenParameterSpec) spec;
      return new Template()
          .put(CKA.MODULUS_BITS, rsa.getKeysize())
          .put(CKA.PUBLIC_EXPONENT, Der.unsigned(rsa.getPublicExponent()));
    }
    if (family == Family.EC
        && (spec instanceof ECGenParameterSpec || spec instanceof ECParameterSpec)) {
      return new Template().put(CKA.EC_PARAMS, Curves.encode(spec));
    }
    throw new IllegalArgumentException("The parameters must be a KeyPairAttributesMap");
  }
}
