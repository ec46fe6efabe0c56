package com.amazonaws.cloudhsm.jce.provider.attributes;

import keyspan.jce.bridge.Protocol;
import keyspan.jce.keys.Der;

/** Values of {@link KeyAttribute#EC_PARAMS}: the object identifiers of curves, in DER. */
public final class EcParams {
  /** P-224 */
  public static final byte[] EC_CURVE_PRIME224 = Der.hex(Protocol.CURVE_SECP224R1);

  /** P-256 */
  public static final byte[] EC_CURVE_PRIME256 = Der.hex(Protocol.CURVE_SECP256R1);

  /** P-384 */
  public static final byte[] EC_CURVE_PRIME384 = Der.hex(Protocol.CURVE_SECP384R1);

  /** P-521 */
  public static final byte[] EC_CURVE_SECP521 = Der.hex(Protocol.CURVE_SECP521R1);

  /** P-521, under a name that AWS's provider is not known to have. Use EC_CURVE_SECP521. */
  public static final byte[] EC_CURVE_PRIME521 = Der.hex(Protocol.CURVE_SECP521R1);

  /** secp256k1 */
  public static final byte[] EC_CURVE_SECP256 = Der.hex(Protocol.CURVE_SECP256K1);

  private EcParams() {}
}
