package com.amazonaws.cloudhsm.jce.provider;

import javax.crypto.SecretKey;
import keyspan.jce.keys.Description;
import keyspan.jce.keys.HsmKey;

/** A secret key. */
public class CloudHsmSecretKey extends HsmKey implements SecretKey {
  private static final long serialVersionUID = 1L;

  public CloudHsmSecretKey(Description description) {
    super(description);
  }
}
