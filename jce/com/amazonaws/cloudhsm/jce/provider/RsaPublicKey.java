package com.amazonaws.cloudhsm.jce.provider;

import java.math.BigInteger;
import java.security.interfaces.RSAPublicKey;
import keyspan.jce.bridge.CKA;
import keyspan.jce.keys.Description;

/** An RSA public key. */
public class RsaPublicKey extends CloudHsmPublicKey implements RSAPublicKey {
  private static final long serialVersionUID = 1L;

  public RsaPublicKey(Description description) {
    super(description);
  }

  @Override
  public BigInteger getModulus() {
    return publicNumber(CKA.MODULUS);
  }

  @Override
  public BigInteger getPublicExponent() {
    return publicNumber(CKA.PUBLIC_EXPONENT);
  }
}
