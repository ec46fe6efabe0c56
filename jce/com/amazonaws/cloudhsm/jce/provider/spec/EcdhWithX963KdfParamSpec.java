package com.amazonaws.cloudhsm.jce.provider.spec;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Objects;

/** The shared info of the ANSI X9.63 KDF, and the attributes of the derived key. */
public class EcdhWithX963KdfParamSpec implements AlgorithmParameterSpec {
  private final byte[] sharedInfo;
  private final KeyAttributesMap attributes;

  public EcdhWithX963KdfParamSpec(byte[] sharedInfo, KeyAttributesMap attributes) {
    this.sharedInfo = sharedInfo == null ? new byte[0] : sharedInfo.clone();
    this.attributes = Objects.requireNonNull(attributes, "attributes");
  }

  public byte[] getSharedInfo() {
    return sharedInfo.clone();
  }

  public KeyAttributesMap getKeyAttributesMap() {
    return attributes;
  }
}
