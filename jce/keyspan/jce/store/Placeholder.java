package keyspan.jce.store;

import java.math.BigInteger;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.interfaces.ECPublicKey;
import java.security.interfaces.RSAPublicKey;
import keyspan.jce.keys.Der;

/**
 * Stands for a private key in the file. It holds no secret, but the JDK can parse it as a key of
 * the certificate's algorithm, which programs that copy the file's entries rely on.
 */
final class Placeholder implements PrivateKey {
  private static final long serialVersionUID = 1L;
  private static final byte[] ZERO = Der.encode(BigInteger.ZERO);
  private static final byte[] ONE = Der.encode(BigInteger.ONE);

  private final PublicKey publicKey;

  Placeholder(PublicKey publicKey) {
    this.publicKey = publicKey;
  }

  @Override
  public String getAlgorithm() {
    return publicKey.getAlgorithm();
  }

  @Override
  public String getFormat() {
    return "PKCS#8";
  }

  @Override
  public byte[] getEncoded() {
    byte[] algorithm = new Der(publicKey.getEncoded()).readSequence().read(Der.SEQUENCE);
    return Der.encode(
        Der.SEQUENCE,
        ZERO,
        Der.encode(Der.SEQUENCE, algorithm),
        Der.encode(Der.OCTET_STRING, encodeKey()));
  }

  private byte[] encodeKey() {
    if (publicKey instanceof RSAPublicKey) {
      byte[] modulus = Der.encode(((RSAPublicKey) publicKey).getModulus());
      return Der.encode(Der.SEQUENCE, ZERO, modulus, ZERO, ONE, ZERO, ZERO, ZERO, ZERO, ZERO);
    }
    if (publicKey instanceof ECPublicKey) {
      return Der.encode(Der.SEQUENCE, ONE, Der.encode(Der.OCTET_STRING, new byte[] {1}));
    }
    return Der.encode(Der.OCTET_STRING, new byte[32]);
  }
}
