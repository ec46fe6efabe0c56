package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidParameterException;
import java.security.SecureRandom;
import java.security.spec.AlgorithmParameterSpec;
import javax.crypto.KeyGeneratorSpi;
import javax.crypto.SecretKey;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.Keys;
import keyspan.jce.keys.Templates;

/** Generates secret keys. */
public final class HsmKeyGenerator extends KeyGeneratorSpi {
  private static final int DEFAULT_BITS = 256;

  private final Token token;
  private final Family family;
  private Template template;

  public HsmKeyGenerator(Token token, Family family) {
    this.token = token;
    this.family = family;
    engineInit(null);
  }

  @Override
  protected void engineInit(SecureRandom random) {
    engineInit(family == Family.DESEDE ? 192 : DEFAULT_BITS, random);
  }

  @Override
  protected void engineInit(int bits, SecureRandom random) {
    try {
      int length = Templates.toKeyBytes(bits, family);
      template =
          Templates.forNewKey(family, CKO.SECRET_KEY, new KeyAttributesMap())
              .put(CKA.VALUE_LEN, length);
    } catch (IllegalArgumentException e) {
      throw new InvalidParameterException(e.getMessage());
    }
  }

  @Override
  protected void engineInit(AlgorithmParameterSpec spec, SecureRandom random)
      throws InvalidAlgorithmParameterException {
    if (!(spec instanceof KeyAttributesMap)) {
      throw new InvalidAlgorithmParameterException("The parameters must be a KeyAttributesMap");
    }
    try {
      template = Templates.forNewKey(family, CKO.SECRET_KEY, (KeyAttributesMap) spec);
    } catch (IllegalArgumentException e) {
      throw new InvalidAlgorithmParameterException(e.getMessage(), e);
    }
  }

  @Override
  protected SecretKey engineGenerateKey() {
    return (SecretKey)
        Keys.create(token, session -> session.generateKey(family.generation, template));
  }
}
