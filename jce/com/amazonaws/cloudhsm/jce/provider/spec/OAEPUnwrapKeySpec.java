package com.amazonaws.cloudhsm.jce.provider.spec;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import javax.crypto.spec.OAEPParameterSpec;

/** For unwrapping with RSA-OAEP. */
public class OAEPUnwrapKeySpec extends UnwrapKeySpec {
  public OAEPUnwrapKeySpec(OAEPParameterSpec parameters, KeyAttributesMap attributes) {
    super(parameters, attributes);
  }
}
