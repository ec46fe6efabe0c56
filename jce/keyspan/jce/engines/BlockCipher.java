package keyspan.jce.engines;

import java.math.BigInteger;
import java.security.AlgorithmParameters;
import java.security.InvalidAlgorithmParameterException;
import java.security.MessageDigest;
import java.security.spec.AlgorithmParameterSpec;
import java.util.Arrays;
import javax.crypto.BadPaddingException;
import javax.crypto.Cipher;
import javax.crypto.IllegalBlockSizeException;
import javax.crypto.spec.IvParameterSpec;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Der;
import keyspan.jce.keys.Software;

/**
 * ECB, CBC and CTR. Each chunk is an operation of its own that continues where the last one ended,
 * so a stream of any length survives a reconnect, and an abandoned cipher holds no session.
 */
public final class BlockCipher extends HsmCipher {
  /** Whole blocks, within CloudHSM's limit for one operation. */
  private static final int CHUNK_BYTES = 16_000;

  private final BlockMode mode;
  private byte[] iv;
  private byte[] nextIv;

  public BlockCipher(Token token, BlockMode mode) {
    super(token, mode.family);
    this.mode = mode;
  }

  @Override
  boolean supports(int candidate) {
    return candidate == Cipher.ENCRYPT_MODE
        || candidate == Cipher.DECRYPT_MODE
        || (candidate == Cipher.UNWRAP_MODE && mode == BlockMode.AES_CBC);
  }

  @Override
  Class<? extends AlgorithmParameterSpec> parameterType() {
    return mode.hasIv ? IvParameterSpec.class : null;
  }

  @Override
  void start(AlgorithmParameterSpec parameters) throws InvalidAlgorithmParameterException {
    if (!mode.hasIv) {
      return;
    }
    if (parameters == null && isEncrypting()) {
      iv = token.use(session -> session.generateRandom(mode.blockSize));
    } else if (parameters != null
        && ((IvParameterSpec) parameters).getIV().length == mode.blockSize) {
      iv = ((IvParameterSpec) parameters).getIV();
    } else {
      throw new InvalidAlgorithmParameterException(
          mode.transformation + " needs an IV of " + mode.blockSize + " bytes");
    }
    nextIv = iv;
  }

  @Override
  Mechanism takeMechanism() {
    if (mode == BlockMode.AES_CTR) {
      return Mechanism.ctr(nextIv);
    }
    return mode.hasIv ? Mechanism.withIv(mode.mechanism, nextIv) : Mechanism.of(mode.mechanism);
  }

  @Override
  Runnable checkpoint() {
    Runnable restoreInput = super.checkpoint();
    byte[] savedIv = nextIv;
    return () -> {
      restoreInput.run();
      nextIv = savedIv;
    };
  }

  @Override
  protected byte[] engineUpdate(byte[] data, int offset, int length) {
    byte[] all =
        Der.concat(
            input.take(), length == 0 ? EMPTY : Arrays.copyOfRange(data, offset, offset + length));
    // the last block of a ciphertext may hold the padding
    int usable = mode.isPadded && !isEncrypting() ? Math.max(0, all.length - 1) : all.length;
    int ready = usable - usable % mode.blockSize;
    byte[] output = process(all, ready);
    input.add(all, ready, all.length - ready);
    return output;
  }

  @Override
  byte[] finish() throws IllegalBlockSizeException, BadPaddingException {
    byte[] rest = mode.isPadded && isEncrypting() ? pad(input.take()) : input.take();
    try {
      if (mode != BlockMode.AES_CTR && rest.length % mode.blockSize != 0) {
        throw new IllegalBlockSizeException(
            "The input is not a multiple of " + mode.blockSize + " bytes");
      }
      byte[] output = process(rest, rest.length);
      return mode.isPadded && !isEncrypting() ? unpad(output) : output;
    } finally {
      nextIv = iv;
    }
  }

  /** If a chunk fails, the operation starts again as after {@code init}. */
  private byte[] process(byte[] data, int length) {
    byte[] output = new byte[length];
    try {
      for (int at = 0; at < length; at += CHUNK_BYTES) {
        byte[] chunk = Arrays.copyOfRange(data, at, Math.min(length, at + CHUNK_BYTES));
        byte[] result = transform(takeMechanism(), chunk);
        System.arraycopy(result, 0, output, at, result.length);
        advance(isEncrypting() ? result : chunk);
      }
      return output;
    } catch (RuntimeException e) {
      nextIv = iv;
      throw e;
    }
  }

  private void advance(byte[] ciphertext) {
    if (mode == BlockMode.AES_CTR) {
      BigInteger counter =
          new BigInteger(1, nextIv).add(BigInteger.valueOf(ciphertext.length / mode.blockSize));
      nextIv = Der.unsigned(counter.clearBit(mode.blockSize * Byte.SIZE), mode.blockSize);
    } else if (mode.hasIv) {
      nextIv =
          Arrays.copyOfRange(ciphertext, ciphertext.length - mode.blockSize, ciphertext.length);
    }
  }

  private byte[] pad(byte[] rest) {
    byte[] block = Arrays.copyOf(rest, mode.blockSize);
    Arrays.fill(block, rest.length, block.length, (byte) (block.length - rest.length));
    return block;
  }

  private byte[] unpad(byte[] block) throws BadPaddingException {
    if (block.length == 0) {
      return block;
    }
    int count = block[block.length - 1];
    byte[] rest =
        Arrays.copyOf(block, count >= 1 && count <= block.length ? block.length - count : 0);
    if (!MessageDigest.isEqual(pad(rest), block)) {
      throw new BadPaddingException("The padding is invalid");
    }
    return rest;
  }

  @Override
  protected int engineGetBlockSize() {
    return mode.blockSize;
  }

  @Override
  protected int engineGetOutputSize(int length) {
    int all = input.size() + length;
    return mode.isPadded && isEncrypting() ? all - all % mode.blockSize + mode.blockSize : all;
  }

  @Override
  protected byte[] engineGetIV() {
    return iv == null ? null : iv.clone();
  }

  @Override
  protected AlgorithmParameters engineGetParameters() {
    return iv == null ? null : Software.parameters(mode.family.algorithm, new IvParameterSpec(iv));
  }
}
