package com.amazonaws.cloudhsm.jce.provider;

import java.security.KeyRep;
import java.security.PublicKey;
import java.util.Arrays;
import keyspan.jce.keys.Description;
import keyspan.jce.keys.HsmKey;

/** A public key. Other providers can use it too, and it is serialized as one of theirs. */
public class CloudHsmPublicKey extends HsmKey implements PublicKey {
  private static final long serialVersionUID = 1L;

  public CloudHsmPublicKey(Description description) {
    super(description);
  }

  @Override
  public String getFormat() {
    return "X.509";
  }

  @Override
  public byte[] getEncoded() {
    return publicKeyInfo().clone();
  }

  /** Compares encodings, as the JDK's public keys do. */
  @Override
  public boolean equals(Object other) {
    return other instanceof PublicKey
        && Arrays.equals(publicKeyInfo(), ((PublicKey) other).getEncoded());
  }

  @Override
  public int hashCode() {
    return Arrays.hashCode(publicKeyInfo());
  }

  protected Object writeReplace() {
    return new KeyRep(KeyRep.Type.PUBLIC, getAlgorithm(), getFormat(), getEncoded());
  }
}
