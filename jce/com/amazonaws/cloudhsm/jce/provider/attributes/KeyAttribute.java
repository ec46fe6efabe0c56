package com.amazonaws.cloudhsm.jce.provider.attributes;

import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import java.util.StringJoiner;

/** The attributes of a key, each with the types that its value can have. Sizes are in bits. */
public enum KeyAttribute {
  TOKEN(Boolean.class),
  PRIVATE(Boolean.class),
  EXTRACTABLE(Boolean.class),
  ENCRYPT(Boolean.class),
  DECRYPT(Boolean.class),
  SIGN(Boolean.class),
  VERIFY(Boolean.class),
  WRAP(Boolean.class),
  UNWRAP(Boolean.class),
  DERIVE(Boolean.class),
  WRAP_WITH_TRUSTED(Boolean.class),
  LOCAL(Boolean.class),
  LABEL(String.class),
  ID(byte[].class, String.class),
  SIZE(Integer.class),
  MODULUS_BITS(Integer.class),
  VALUE(byte[].class),
  MODULUS(byte[].class),
  PUBLIC_EXPONENT(byte[].class),
  PRIVATE_EXPONENT(byte[].class),
  PRIME_P(byte[].class),
  PRIME_Q(byte[].class),
  PRIME_EXPONENT_P(byte[].class),
  PRIME_EXPONENT_Q(byte[].class),
  CRT_COEFFICIENT(byte[].class),
  EC_PARAMS(byte[].class, ECParameterSpec.class),
  EC_POINT(byte[].class, ECPoint.class),
  KEY_TYPE(KeyType.class),
  OBJECT_CLASS(ObjectClassType.class),
  MLDSA_ALGORITHM(MldsaAlgorithm.class);

  private final Class<?>[] types;

  KeyAttribute(Class<?>... types) {
    this.types = types;
  }

  void check(Object value) throws AddAttributeException {
    StringJoiner expected = new StringJoiner(" or ");
    for (Class<?> type : types) {
      if (type.isInstance(value)) {
        return;
      }
      expected.add(type.getSimpleName());
    }
    String given = value == null ? "null" : value.getClass().getSimpleName();
    throw new AddAttributeException(
        "The value of " + this + " must be " + expected + ", not " + given);
  }
}
