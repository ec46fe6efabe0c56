package com.amazonaws.cloudhsm.jce.jni.exception;

/** A key's attributes forbid an operation, or the key no longer exists. */
public class KeyUsageException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public KeyUsageException(String message) {
    super(message);
  }
}
