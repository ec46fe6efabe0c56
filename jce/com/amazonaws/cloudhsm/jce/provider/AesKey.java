package com.amazonaws.cloudhsm.jce.provider;

import keyspan.jce.keys.Description;

/** An AES key. */
public class AesKey extends CloudHsmSecretKey {
  private static final long serialVersionUID = 1L;

  public AesKey(Description description) {
    super(description);
  }
}
