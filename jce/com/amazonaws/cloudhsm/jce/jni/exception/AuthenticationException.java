package com.amazonaws.cloudhsm.jce.jni.exception;

/** An operation was attempted without a login. */
public class AuthenticationException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  private final AuthenticationExceptionCause exceptionCause;

  public AuthenticationException(AuthenticationExceptionCause exceptionCause, String message) {
    super(message);
    this.exceptionCause = exceptionCause;
  }

  public AuthenticationExceptionCause getCloudHsmExceptionCause() {
    return exceptionCause;
  }
}
