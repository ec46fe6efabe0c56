package com.amazonaws.cloudhsm.jce.provider.attributes;

import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.KeySpec;
import java.util.EnumMap;
import java.util.Map;

/** The attributes of a key to generate, import, unwrap, derive or find. */
public class KeyAttributesMap implements AlgorithmParameterSpec, KeySpec {
  private final Map<KeyAttribute, Object> values = new EnumMap<>(KeyAttribute.class);
  private final KeyAttributePermissiveProfile profile;

  public KeyAttributesMap() {
    this(null);
  }

  public KeyAttributesMap(KeyAttributePermissiveProfile profile) {
    this.profile = profile;
  }

  /** Sets an attribute, and returns its previous value or null. */
  public Object put(KeyAttribute attribute, Object value) throws AddAttributeException {
    attribute.check(value);
    if (profile == KeyAttributePermissiveProfile.KEY_CREATION && attribute == KeyAttribute.LOCAL) {
      throw new AddAttributeException("LOCAL is set only by the HSM");
    }
    return values.put(attribute, value);
  }

  public void putAll(KeyAttributesMap other) {
    values.putAll(other.values);
  }

  public Object get(KeyAttribute attribute) {
    return values.get(attribute);
  }

  /** Removes an attribute, and returns its value or null. */
  public Object remove(KeyAttribute attribute) {
    return values.remove(attribute);
  }
}
