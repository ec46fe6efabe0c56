package com.amazonaws.cloudhsm.jce.provider;

import java.math.BigInteger;
import java.security.interfaces.ECPrivateKey;
import java.security.spec.ECParameterSpec;
import keyspan.jce.bridge.CKA;
import keyspan.jce.keys.Description;

/** An EC private key. */
public class EcPrivateKey extends CloudHsmPrivateKey implements ECPrivateKey {
  private static final long serialVersionUID = 1L;

  public EcPrivateKey(Description description) {
    super(description);
  }

  @Override
  public ECParameterSpec getParams() {
    return curve();
  }

  @Override
  public BigInteger getS() {
    return extractNumber(CKA.VALUE);
  }
}
