package keyspan.jce.engines;

import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.spec.AlgorithmParameterSpec;
import javax.crypto.MacSpi;
import javax.crypto.SecretKey;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.Usage;

/** HMAC and AES-CMAC. */
public final class HsmMac extends MacSpi {
  private final Token token;
  private final Family family;
  private final Mechanism mechanism;
  private final int length;
  private final Input input = new Input();
  private HsmKey key;

  public HsmMac(Token token, Family family, int mechanism, int length) {
    this.token = token;
    this.family = family;
    this.mechanism = Mechanism.of(mechanism);
    this.length = length;
  }

  @Override
  protected int engineGetMacLength() {
    return length;
  }

  @Override
  protected void engineInit(Key key, AlgorithmParameterSpec parameters)
      throws InvalidKeyException, InvalidAlgorithmParameterException {
    if (parameters != null) {
      throw new InvalidAlgorithmParameterException("This MAC takes no parameters");
    }
    // HMAC also takes AES keys
    boolean isAes = HsmKey.require(token, key).family == Family.AES;
    this.key =
        HsmKey.require(token, key, isAes ? Family.AES : family, SecretKey.class)
            .requireUsage(Usage.SIGN);
    engineReset();
  }

  @Override
  protected void engineUpdate(byte data) {
    engineUpdate(new byte[] {data}, 0, 1);
  }

  @Override
  protected void engineUpdate(byte[] data, int offset, int count) {
    input.add(data, offset, count);
  }

  @Override
  protected byte[] engineDoFinal() {
    byte[] data = input.take();
    return token.use(session -> session.sign(mechanism, key.handle(), data));
  }

  @Override
  protected void engineReset() {
    input.take();
  }
}
