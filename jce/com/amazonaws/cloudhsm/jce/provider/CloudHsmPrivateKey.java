package com.amazonaws.cloudhsm.jce.provider;

import java.security.PrivateKey;
import keyspan.jce.keys.Description;
import keyspan.jce.keys.HsmKey;

/** A private key. Its secret numbers are null unless the key can be extracted. */
public class CloudHsmPrivateKey extends HsmKey implements PrivateKey {
  private static final long serialVersionUID = 1L;

  public CloudHsmPrivateKey(Description description) {
    super(description);
  }
}
