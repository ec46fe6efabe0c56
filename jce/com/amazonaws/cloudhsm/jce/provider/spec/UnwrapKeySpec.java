package com.amazonaws.cloudhsm.jce.provider.spec;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Objects;

/** The parameters of a cipher, and the attributes of the key that it unwraps. */
public abstract class UnwrapKeySpec implements AlgorithmParameterSpec {
  private final AlgorithmParameterSpec parameters;
  private final KeyAttributesMap attributes;

  UnwrapKeySpec(AlgorithmParameterSpec parameters, KeyAttributesMap attributes) {
    this.parameters = parameters;
    this.attributes = Objects.requireNonNull(attributes, "attributes");
  }

  public AlgorithmParameterSpec getParameterSpec() {
    return parameters;
  }

  public KeyAttributesMap getKeyAttributesMap() {
    return attributes;
  }
}
