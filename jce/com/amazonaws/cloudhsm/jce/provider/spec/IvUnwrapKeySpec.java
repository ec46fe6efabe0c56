package com.amazonaws.cloudhsm.jce.provider.spec;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import javax.crypto.spec.IvParameterSpec;

/** For unwrapping with AES key wrap or AES-CBC. */
public class IvUnwrapKeySpec extends UnwrapKeySpec {
  public IvUnwrapKeySpec(IvParameterSpec parameters, KeyAttributesMap attributes) {
    super(parameters, attributes);
  }
}
