package com.amazonaws.cloudhsm.jce.jni.exception;

/** Why an operation was not authenticated. */
public enum AuthenticationExceptionCause {
  UNAUTHENTICATED
}
