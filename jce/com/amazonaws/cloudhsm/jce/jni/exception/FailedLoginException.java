package com.amazonaws.cloudhsm.jce.jni.exception;

import javax.security.auth.login.LoginException;

/** The credentials are wrong. */
public class FailedLoginException extends LoginException {
  private static final long serialVersionUID = 1L;

  public FailedLoginException(String message) {
    super(message);
  }
}
