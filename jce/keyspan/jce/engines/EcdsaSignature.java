package keyspan.jce.engines;

import java.math.BigInteger;
import java.security.SignatureException;
import java.security.interfaces.ECKey;
import java.util.Arrays;
import keyspan.jce.bridge.CKM;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Curves;
import keyspan.jce.keys.Der;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;

/** ECDSA. Java encodes signatures in DER, whereas the HSM concatenates their two numbers. */
public final class EcdsaSignature extends HsmSignature {
  public EcdsaSignature(Token token, Hash hash) {
    super(token, Family.EC, Mechanism.of(CKM.ECDSA), hash);
  }

  @Override
  byte[] fromHsmSignature(byte[] signature) {
    int half = signature.length / 2;
    BigInteger r = new BigInteger(1, Arrays.copyOfRange(signature, 0, half));
    BigInteger s = new BigInteger(1, Arrays.copyOfRange(signature, half, signature.length));
    return Der.encode(Der.SEQUENCE, Der.encode(r), Der.encode(s));
  }

  @Override
  byte[] toHsmSignature(byte[] signature, HsmKey key) throws SignatureException {
    int length = Curves.coordinateBytes(((ECKey) key).getParams());
    try {
      Der numbers = new Der(signature).readSequence();
      byte[] raw =
          Der.concat(
              Der.unsigned(numbers.readInteger(), length),
              Der.unsigned(numbers.readInteger(), length));
      if (Arrays.equals(fromHsmSignature(raw), signature)) {
        return raw;
      }
      throw new SignatureException("The signature is not in DER");
    } catch (IllegalArgumentException e) {
      throw new SignatureException("The signature is malformed", e);
    }
  }
}
