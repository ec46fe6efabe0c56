package com.amazonaws.cloudhsm.jce.provider.attributes;

/** The values of {@link KeyAttribute#OBJECT_CLASS}. */
public enum ObjectClassType {
  PRIVATE_KEY,
  PUBLIC_KEY,
  SECRET_KEY
}
