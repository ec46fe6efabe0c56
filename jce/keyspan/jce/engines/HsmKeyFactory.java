package keyspan.jce.engines;

import java.security.InvalidKeyException;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyFactorySpi;
import java.security.NoSuchAlgorithmException;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import java.security.spec.PKCS8EncodedKeySpec;
import java.security.spec.X509EncodedKeySpec;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.KeyImport;
import keyspan.jce.keys.Software;

/** Imports public and private keys. */
public final class HsmKeyFactory extends KeyFactorySpi {
  private final Token token;
  private final Family family;

  public HsmKeyFactory(Token token, Family family) {
    this.token = token;
    this.family = family;
  }

  @Override
  protected PublicKey engineGeneratePublic(KeySpec spec) throws InvalidKeySpecException {
    return (PublicKey) KeyImport.fromSpec(token, family, CKO.PUBLIC_KEY, spec, new Template());
  }

  @Override
  protected PrivateKey engineGeneratePrivate(KeySpec spec) throws InvalidKeySpecException {
    return (PrivateKey) KeyImport.fromSpec(token, family, CKO.PRIVATE_KEY, spec, new Template());
  }

  @Override
  protected Key engineTranslateKey(Key key) throws InvalidKeyException {
    return HsmKey.belongsTo(token, key)
        ? HsmKey.require(token, key, family, Key.class)
        : KeyImport.fromKey(token, family, key, new Template());
  }

  @Override
  protected <T extends KeySpec> T engineGetKeySpec(Key key, Class<T> type)
      throws InvalidKeySpecException {
    byte[] encoded = key.getEncoded();
    if (encoded == null) {
      throw new InvalidKeySpecException("The key cannot be extracted");
    }
    boolean isPublic = key instanceof PublicKey;
    KeySpec spec = isPublic ? new X509EncodedKeySpec(encoded) : new PKCS8EncodedKeySpec(encoded);
    if (type.isInstance(spec)) {
      return type.cast(spec);
    }
    if (family != Family.RSA && family != Family.EC) {
      throw new InvalidKeySpecException("The key cannot be converted to " + type.getSimpleName());
    }
    try {
      KeyFactory software =
          KeyFactory.getInstance(
              family.algorithm, Software.provider("KeyFactory", family.algorithm));
      return software.getKeySpec(
          isPublic ? software.generatePublic(spec) : software.generatePrivate(spec), type);
    } catch (NoSuchAlgorithmException e) {
      throw new InvalidKeySpecException(e);
    }
  }
}
