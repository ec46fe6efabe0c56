package com.amazonaws.cloudhsm.jce.jni.exception;

/** A new key lacks an attribute that it needs. */
public class AttributeException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public AttributeException(String message) {
    super(message);
  }
}
