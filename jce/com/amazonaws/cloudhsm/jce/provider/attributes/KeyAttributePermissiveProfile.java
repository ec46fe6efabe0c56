package com.amazonaws.cloudhsm.jce.provider.attributes;

/** Restricts which attributes a {@link KeyAttributesMap} accepts. */
public enum KeyAttributePermissiveProfile {
  /** Only those that the creator of a key may choose. */
  KEY_CREATION
}
