package keyspan.jce.keys;

import java.math.BigInteger;
import java.util.Arrays;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.Template;

/** Splits encoded keys into PKCS #11 attributes. Malformed ones cause IllegalArgumentException. */
final class Encodings {
  /** The numbers of an RSAPrivateKey, in their order (RFC 8017, A.1.2). */
  static final int[] RSA_PARTS = {
    CKA.MODULUS,
    CKA.PUBLIC_EXPONENT,
    CKA.PRIVATE_EXPONENT,
    CKA.PRIME_1,
    CKA.PRIME_2,
    CKA.EXPONENT_1,
    CKA.EXPONENT_2,
    CKA.COEFFICIENT
  };

  private static final byte[] RSA = Der.hex("2a864886f70d010101");
  private static final byte[] EC = Der.hex("2a8648ce3d0201");
  private static final byte[] ED25519 = Der.hex("2b6570");

  private Encodings() {}

  /** Splits a SubjectPublicKeyInfo. */
  static Template splitPublic(Family family, byte[] encoded) {
    Der info = new Der(encoded).readSequence();
    Template parts = readAlgorithm(family, info.readSequence());
    byte[] key = info.readBitString();
    if (family != Family.RSA) {
      return parts.put(CKA.EC_POINT, Der.encode(Der.OCTET_STRING, key));
    }
    return readNumbers(new Der(key).readSequence(), CKA.MODULUS, CKA.PUBLIC_EXPONENT);
  }

  /** Splits a private key in PKCS #8. */
  static Template splitPrivate(Family family, byte[] encoded) {
    Der info = new Der(encoded).readSequence();
    info.readInteger(); // the version
    Template parts = readAlgorithm(family, info.readSequence());
    Der key = new Der(info.read(Der.OCTET_STRING));
    if (family == Family.ED25519) {
      return parts.put(CKA.VALUE, key.read(Der.OCTET_STRING));
    }
    Der fields = key.readSequence();
    fields.readInteger(); // the version
    return family == Family.EC
        ? parts.put(CKA.VALUE, fields.read(Der.OCTET_STRING))
        : readNumbers(fields, RSA_PARTS);
  }

  static BigInteger getNumber(Template parts, int type) {
    return new BigInteger(1, (byte[]) parts.get(type));
  }

  private static Template readNumbers(Der fields, int... types) {
    Template parts = new Template();
    for (int type : types) {
      parts.put(type, Der.unsigned(fields.readInteger()));
    }
    return parts;
  }

  private static Template readAlgorithm(Family family, Der algorithm) {
    byte[] expected = family == Family.RSA ? RSA : family == Family.EC ? EC : ED25519;
    if (!Arrays.equals(algorithm.read(Der.OBJECT_IDENTIFIER), expected)) {
      throw new IllegalArgumentException("The key is not an " + family.algorithm + " key");
    }
    return family == Family.RSA
        ? new Template()
        : new Template()
            .put(CKA.EC_PARAMS, family == Family.EC ? algorithm.readRest() : Curves.ED25519);
  }
}
