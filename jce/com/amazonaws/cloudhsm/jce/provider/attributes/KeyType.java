package com.amazonaws.cloudhsm.jce.provider.attributes;

/** The values of {@link KeyAttribute#KEY_TYPE}. */
public enum KeyType {
  AES,
  DESEDE,
  EC,
  GENERIC_SECRET,
  RSA,
  MLDSA
}
