package com.amazonaws.cloudhsm.jce.provider;

import java.math.BigInteger;
import java.security.interfaces.RSAPrivateCrtKey;
import keyspan.jce.bridge.CKA;
import keyspan.jce.keys.Description;

/** An RSA private key. */
public class CloudHsmRsaPrivateCrtKey extends CloudHsmPrivateKey implements RSAPrivateCrtKey {
  private static final long serialVersionUID = 1L;

  public CloudHsmRsaPrivateCrtKey(Description description) {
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

  @Override
  public BigInteger getPrivateExponent() {
    return extractNumber(CKA.PRIVATE_EXPONENT);
  }

  @Override
  public BigInteger getPrimeP() {
    return extractNumber(CKA.PRIME_1);
  }

  @Override
  public BigInteger getPrimeQ() {
    return extractNumber(CKA.PRIME_2);
  }

  @Override
  public BigInteger getPrimeExponentP() {
    return extractNumber(CKA.EXPONENT_1);
  }

  @Override
  public BigInteger getPrimeExponentQ() {
    return extractNumber(CKA.EXPONENT_2);
  }

  @Override
  public BigInteger getCrtCoefficient() {
    return extractNumber(CKA.COEFFICIENT);
  }
}
