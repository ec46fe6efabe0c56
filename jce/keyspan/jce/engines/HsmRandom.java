package keyspan.jce.engines;

import java.security.SecureRandomSpi;
import keyspan.jce.bridge.Protocol;
import keyspan.jce.bridge.Token;

/** Random bytes from the HSMs. */
public final class HsmRandom extends SecureRandomSpi {
  private static final long serialVersionUID = 1L;

  private final transient Token token;

  public HsmRandom(Token token) {
    this.token = token;
  }

  /** A seed only ever supplements a generator's own entropy, and an HSM takes none. */
  @Override
  protected void engineSetSeed(byte[] seed) {}

  @Override
  protected void engineNextBytes(byte[] bytes) {
    for (int at = 0; at < bytes.length; at += Protocol.RANDOM_MAX) {
      int length = Math.min(Protocol.RANDOM_MAX, bytes.length - at);
      System.arraycopy(token.use(session -> session.generateRandom(length)), 0, bytes, at, length);
    }
  }

  @Override
  protected byte[] engineGenerateSeed(int length) {
    byte[] seed = new byte[length];
    engineNextBytes(seed);
    return seed;
  }
}
