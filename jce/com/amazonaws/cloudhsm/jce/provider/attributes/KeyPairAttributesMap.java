package com.amazonaws.cloudhsm.jce.provider.attributes;

import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import java.security.spec.AlgorithmParameterSpec;

/** The attributes of both keys of a pair to generate. */
public class KeyPairAttributesMap implements AlgorithmParameterSpec {
  private final KeyAttributesMap publicKey = new KeyAttributesMap();
  private final KeyAttributesMap privateKey = new KeyAttributesMap();

  public KeyPairAttributesMap() {}

  public KeyPairAttributesMap(KeyAttributesMap publicKey, KeyAttributesMap privateKey) {
    this.publicKey.putAll(publicKey);
    this.privateKey.putAll(privateKey);
  }

  public Object putPublic(KeyAttribute attribute, Object value) throws AddAttributeException {
    return publicKey.put(attribute, value);
  }

  public Object putPrivate(KeyAttribute attribute, Object value) throws AddAttributeException {
    return privateKey.put(attribute, value);
  }

  public void putAll(KeyPairAttributesMap other) {
    publicKey.putAll(other.publicKey);
    privateKey.putAll(other.privateKey);
  }

  public KeyAttributesMap getPublic() {
    return publicKey;
  }

  public Object getPublic(KeyAttribute attribute) {
    return publicKey.get(attribute);
  }

  public KeyAttributesMap getPrivate() {
    return privateKey;
  }

  public Object getPrivate(KeyAttribute attribute) {
    return privateKey.get(attribute);
  }
}
