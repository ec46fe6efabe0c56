package com.amazonaws.cloudhsm.jce.provider;

import java.security.interfaces.ECPublicKey;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import keyspan.jce.keys.Description;

/** An EC public key. */
public class EcPublicKey extends CloudHsmPublicKey implements ECPublicKey {
  private static final long serialVersionUID = 1L;

  public EcPublicKey(Description description) {
    super(description);
  }

  @Override
  public ECParameterSpec getParams() {
    return curve();
  }

  @Override
  public ECPoint getW() {
    return publicPoint();
  }
}
