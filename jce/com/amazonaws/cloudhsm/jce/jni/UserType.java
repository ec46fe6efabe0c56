package com.amazonaws.cloudhsm.jce.jni;

/** The role of an HSM user. Only crypto-users can use keys. */
public enum UserType {
  CRYPTO_USER
}
