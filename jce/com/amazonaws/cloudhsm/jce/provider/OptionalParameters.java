package com.amazonaws.cloudhsm.jce.provider;

/** The options of a cluster. */
public enum OptionalParameters {
  VALIDATE_KEY_AT_INIT,
  /** As with AWS, {@code true} <em>disables</em> the check. */
  KEY_AVAILABILITY_CHECK
}
