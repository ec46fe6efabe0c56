package com.amazonaws.cloudhsm.jce.jni.exception;

import javax.security.auth.login.LoginException;

/** The user is locked out after too many wrong passwords. */
public class AccountLockedException extends LoginException {
  private static final long serialVersionUID = 1L;

  public AccountLockedException(String message) {
    super(message);
  }
}
