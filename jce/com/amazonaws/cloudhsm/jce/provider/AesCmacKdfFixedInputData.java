package com.amazonaws.cloudhsm.jce.provider;

/** The input of each round of the KDF of NIST SP 800-108: a prefix, the counter and a suffix. */
public class AesCmacKdfFixedInputData {
  private final int counterWidth;
  private final byte[] prefix;
  private final byte[] suffix;

  /** The counter's width is in bits. The prefix and the suffix may be null. */
  public AesCmacKdfFixedInputData(int counterWidth, byte[] prefix, byte[] suffix) {
    this.counterWidth = counterWidth;
    this.prefix = prefix == null ? new byte[0] : prefix.clone();
    this.suffix = suffix == null ? new byte[0] : suffix.clone();
  }

  public int getCounterWidth() {
    return counterWidth;
  }

  public byte[] getPrefix() {
    return prefix.clone();
  }

  public byte[] getSuffix() {
    return suffix.clone();
  }
}
