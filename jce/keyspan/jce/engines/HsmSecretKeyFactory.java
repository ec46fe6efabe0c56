package keyspan.jce.engines;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfFixedInputData;
import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfParameterSpec;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import java.security.InvalidKeyException;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactorySpi;
import javax.crypto.spec.SecretKeySpec;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.KeyImport;
import keyspan.jce.keys.Keys;
import keyspan.jce.keys.Templates;

/** Imports and derives secret keys. */
public final class HsmSecretKeyFactory extends SecretKeyFactorySpi {
  private final Token token;
  private final Family family;

  public HsmSecretKeyFactory(Token token, Family family) {
    this.token = token;
    this.family = family;
  }

  @Override
  protected SecretKey engineGenerateSecret(KeySpec spec) throws InvalidKeySpecException {
    if (spec instanceof AesCmacKdfParameterSpec) {
      return derive((AesCmacKdfParameterSpec) spec);
    }
    return (SecretKey) KeyImport.fromSpec(token, family, CKO.SECRET_KEY, spec, new Template());
  }

  @Override
  protected SecretKey engineTranslateKey(SecretKey key) throws InvalidKeyException {
    return (SecretKey)
        (HsmKey.belongsTo(token, key)
            ? HsmKey.require(token, key, family, SecretKey.class)
            : KeyImport.fromKey(token, family, key, new Template()));
  }

  @Override
  protected KeySpec engineGetKeySpec(SecretKey key, Class<?> type) throws InvalidKeySpecException {
    if (!type.isAssignableFrom(SecretKeySpec.class)) {
      throw new InvalidKeySpecException("The key cannot be converted to " + type.getSimpleName());
    }
    byte[] encoded = key.getEncoded();
    if (encoded == null) {
      throw new InvalidKeySpecException("The key cannot be extracted");
    }
    return new SecretKeySpec(encoded, key.getAlgorithm());
  }

  private SecretKey derive(AesCmacKdfParameterSpec spec) throws InvalidKeySpecException {
    AesCmacKdfFixedInputData input = spec.getInputData();
    Mechanism mechanism =
        Mechanism.cmacKdf(input.getPrefix(), input.getCounterWidth(), input.getSuffix());
    if (spec.getKeyAttributesMap().get(KeyAttribute.SIZE) == null) {
      throw new InvalidKeySpecException("The derived key needs a SIZE");
    }
    try {
      HsmKey base = HsmKey.require(token, spec.getBaseKey(), Family.AES, SecretKey.class);
      Template template = Templates.forNewKey(family, CKO.SECRET_KEY, spec.getKeyAttributesMap());
      return (SecretKey)
          Keys.create(token, session -> session.deriveKey(mechanism, base.handle(), template));
    } catch (InvalidKeyException | IllegalArgumentException e) {
      throw new InvalidKeySpecException(e.getMessage(), e);
    } catch (InternalException e) {
      throw new InvalidKeySpecException(CallFailure.refusal(e).getReason(), e);
    }
  }
}
