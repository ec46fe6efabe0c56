package com.amazonaws.cloudhsm.jce.jni.exception;

/** The client or the cluster has refused an operation. */
public class InternalException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public InternalException(String message) {
    super(message);
  }
}
