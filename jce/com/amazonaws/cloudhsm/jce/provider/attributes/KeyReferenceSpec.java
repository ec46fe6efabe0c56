package com.amazonaws.cloudhsm.jce.provider.attributes;

import java.security.spec.KeySpec;

/** Finds a key by the {@code key-reference} that {@code cloudhsm-cli} shows. */
public class KeyReferenceSpec implements KeySpec {
  private final long reference;

  private KeyReferenceSpec(long reference) {
    this.reference = reference;
  }

  public static KeyReferenceSpec getInstance(long reference) {
    return new KeyReferenceSpec(reference);
  }

  public long getKeyReference() {
    return reference;
  }
}
