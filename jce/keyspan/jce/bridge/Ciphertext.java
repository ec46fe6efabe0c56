package keyspan.jce.bridge;

/** The result of encrypting or wrapping. */
public final class Ciphertext {
  public final byte[] data;

  /** The IV that the HSM generated, or null. */
  public final byte[] iv;

  Ciphertext(byte[] data, byte[] iv) {
    this.data = data;
    this.iv = iv;
  }
}
