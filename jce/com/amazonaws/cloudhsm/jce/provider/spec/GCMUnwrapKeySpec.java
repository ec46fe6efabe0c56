package com.amazonaws.cloudhsm.jce.provider.spec;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import javax.crypto.spec.GCMParameterSpec;

/** For unwrapping with AES-GCM. */
public class GCMUnwrapKeySpec extends UnwrapKeySpec {
  public GCMUnwrapKeySpec(GCMParameterSpec parameters, KeyAttributesMap attributes) {
    super(parameters, attributes);
  }
}
