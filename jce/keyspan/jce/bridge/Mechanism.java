package keyspan.jce.bridge;

/** A PKCS #11 mechanism with its parameter, as src/protocol/p11/parameter.ts defines them. */
public final class Mechanism {
  private static final int NO_PARAMETER = 0;
  private static final int CKD_NULL = 1;
  private static final int CKZ_DATA_SPECIFIED = 1;
  private static final int TEMPORARY_AES_BITS = 256;

  private final byte[] encoded;

  private Mechanism(Encoder encoder) {
    encoded = encoder.toByteArray();
  }

  public static Mechanism of(int type) {
    return new Mechanism(begin(type, NO_PARAMETER));
  }

  public static Mechanism withIv(int type, byte[] iv) {
    return new Mechanism(begin(type, Protocol.PARAMETER_IV).array(iv));
  }

  public static Mechanism keyWrap(int type, byte[] iv) {
    return new Mechanism(begin(type, Protocol.PARAMETER_BYTES).array(iv));
  }

  public static Mechanism ctr(byte[] block) {
    return new Mechanism(
        begin(CKM.AES_CTR, Protocol.PARAMETER_CTR).u64(block.length * Byte.SIZE).array(block));
  }

  public static Mechanism gcm(byte[] iv, byte[] aad, int tagBits) {
    Encoder out = begin(CKM.AES_GCM, Protocol.PARAMETER_GCM);
    return new Mechanism(out.array(iv).u64(iv.length * Byte.SIZE).array(aad).u64(tagBits));
  }

  public static Mechanism pss(Hash hash, Hash mgf, int saltLength) {
    Encoder out = begin(CKM.RSA_PKCS_PSS, Protocol.PARAMETER_PSS);
    return new Mechanism(out.u64(hash.digest).u64(mgf.mgf).u64(saltLength));
  }

  public static Mechanism oaep(Hash hash, Hash mgf, byte[] label) {
    return oaep(begin(CKM.RSA_PKCS_OAEP, Protocol.PARAMETER_OAEP), hash, mgf, label);
  }

  public static Mechanism rsaAes(Hash hash, Hash mgf, byte[] label) {
    Encoder out = begin(CKM.RSA_AES_KEY_WRAP, Protocol.PARAMETER_RSA_AES).u64(TEMPORARY_AES_BITS);
    return oaep(out, hash, mgf, label);
  }

  public static Mechanism ed25519ph() {
    return new Mechanism(
        begin(CKM.CLOUDHSM_EDDSA, Protocol.PARAMETER_EDDSA).u8(1).array(new byte[0]));
  }

  /** ECDH with the ANSI X9.63 KDF, or without a KDF if its hash is null. */
  public static Mechanism ecdh(Hash hash, byte[] sharedInfo, byte[] point) {
    Encoder out = begin(CKM.ECDH1_DERIVE, Protocol.PARAMETER_ECDH);
    return new Mechanism(
        out.u64(hash == null ? CKD_NULL : hash.kdf).array(sharedInfo).array(point));
  }

  /** The counter-mode KDF of NIST SP 800-108 with AES-CMAC, and a big-endian counter. */
  public static Mechanism cmacKdf(byte[] prefix, int counterBits, byte[] suffix) {
    Encoder out = begin(CKM.CLOUDHSM_SP800_108_COUNTER_KDF, Protocol.PARAMETER_KDF);
    out.u64(CKM.AES_CMAC).u32(3);
    out.u8(Protocol.KDF_INPUT_BYTES).array(prefix);
    out.u8(Protocol.KDF_INPUT_COUNTER).u8(0).u64(counterBits);
    out.u8(Protocol.KDF_INPUT_BYTES).array(suffix);
    return new Mechanism(out);
  }

  void writeTo(Encoder out) {
    out.write(encoded, 0, encoded.length);
  }

  private static Mechanism oaep(Encoder out, Hash hash, Hash mgf, byte[] label) {
    return new Mechanism(out.u64(hash.digest).u64(mgf.mgf).u64(CKZ_DATA_SPECIFIED).array(label));
  }

  private static Encoder begin(int type, int parameter) {
    return new Encoder().u32(type).u8(parameter);
  }
}
