package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.spec.KeySpec;
import java.util.Objects;
import javax.crypto.SecretKey;

/** Tells a {@code SecretKeyFactory} to derive a key from an AES key. */
public class AesCmacKdfParameterSpec implements KeySpec {
  private final KeyAttributesMap attributes;
  private final AesCmacKdfFixedInputData inputData;
  private final SecretKey baseKey;

  public AesCmacKdfParameterSpec(
      KeyAttributesMap attributes, AesCmacKdfFixedInputData inputData, SecretKey baseKey) {
    this.attributes = Objects.requireNonNull(attributes, "attributes");
    this.inputData = Objects.requireNonNull(inputData, "inputData");
    this.baseKey = Objects.requireNonNull(baseKey, "baseKey");
  }

  public KeyAttributesMap getKeyAttributesMap() {
    return attributes;
  }

  public AesCmacKdfFixedInputData getInputData() {
    return inputData;
  }

  public SecretKey getBaseKey() {
    return baseKey;
  }
}
