package keyspan.jce.keys;

import java.io.IOException;
import java.math.BigInteger;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import java.util.Arrays;

/** Converts curves and points between Java's classes and their encodings. */
public final class Curves {
  static final byte[] ED25519 = Der.hex("06032b6570");

  private static final byte UNCOMPRESSED = 4;

  private Curves() {}

  /** Encodes an {@code ECParameterSpec} or {@code ECGenParameterSpec} as an object identifier. */
  public static byte[] encode(AlgorithmParameterSpec curve) {
    try {
      return Software.parameters("EC", curve).getEncoded();
    } catch (IOException e) {
      throw new IllegalArgumentException("The curve has no name", e);
    }
  }

  static ECParameterSpec decode(byte[] identifier) {
    try {
      AlgorithmParameters parameters = AlgorithmParameters.getInstance("EC");
      parameters.init(identifier);
      return parameters.getParameterSpec(ECParameterSpec.class);
    } catch (GeneralSecurityException | IOException e) {
      throw new IllegalArgumentException("The curve is unknown", e);
    }
  }

  public static byte[] encodePoint(ECPoint point, ECParameterSpec curve) {
    if (point.equals(ECPoint.POINT_INFINITY)) {
      throw new IllegalArgumentException("The point is at infinity");
    }
    int length = coordinateBytes(curve);
    return Der.concat(
        new byte[] {UNCOMPRESSED},
        Der.unsigned(point.getAffineX(), length),
        Der.unsigned(point.getAffineY(), length));
  }

  static ECPoint decodePoint(byte[] point) {
    int middle = 1 + point.length / 2;
    return new ECPoint(
        new BigInteger(1, Arrays.copyOfRange(point, 1, middle)),
        new BigInteger(1, Arrays.copyOfRange(point, middle, point.length)));
  }

  public static int coordinateBytes(ECParameterSpec curve) {
    return (curve.getCurve().getField().getFieldSize() + 7) / 8;
  }
}
