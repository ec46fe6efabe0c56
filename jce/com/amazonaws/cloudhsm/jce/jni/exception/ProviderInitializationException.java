package com.amazonaws.cloudhsm.jce.jni.exception;

/** The provider cannot start. */
public class ProviderInitializationException extends Exception {
  private static final long serialVersionUID = 1L;

  public ProviderInitializationException(String message) {
    super(message);
  }

  public ProviderInitializationException(String message, Throwable cause) {
    super(message, cause);
  }
}
