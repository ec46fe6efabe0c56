package com.amazonaws.cloudhsm.jce.jni.exception;

/** An attribute cannot have this value. */
public class AddAttributeException extends Exception {
  private static final long serialVersionUID = 1L;

  public AddAttributeException(String message) {
    super(message);
  }
}
