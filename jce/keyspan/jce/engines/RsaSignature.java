package keyspan.jce.engines;

import keyspan.jce.bridge.CKM;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Der;
import keyspan.jce.keys.Family;

/** RSASSA-PKCS1-v1_5. */
public final class RsaSignature extends HsmSignature {
  private final byte[] prefix;

  /** Without a hash, the application passes the DigestInfo. */
  public RsaSignature(Token token, Hash hash) {
    super(token, Family.RSA, Mechanism.of(CKM.RSA_PKCS), hash);
    prefix = Der.hex(hash == null ? "" : hash.digestInfoPrefix);
  }

  @Override
  byte[] toHsmInput(byte[] digest) {
    return Der.concat(prefix, digest);
  }
}
