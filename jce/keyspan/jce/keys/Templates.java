package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.ObjectClassType;
import java.math.BigInteger;
import java.nio.charset.StandardCharsets;
import java.security.spec.ECParameterSpec;
import java.security.spec.ECPoint;
import java.util.EnumMap;
import java.util.Map;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CKK;
import keyspan.jce.bridge.CKO;
import keyspan.jce.bridge.Template;

/**
 * Converts key attributes to PKCS #11 templates. Every method throws IllegalArgumentException for
 * attributes that contradict each other. The daemon checks everything else.
 */
public final class Templates {
  private static final int DES_KEY_BITS = 168;
  private static final int DES_KEY_BYTES = 24;

  private static final Map<KeyAttribute, Integer> TYPES = new EnumMap<>(KeyAttribute.class);

  static {
    TYPES.put(KeyAttribute.TOKEN, CKA.TOKEN);
    TYPES.put(KeyAttribute.PRIVATE, CKA.PRIVATE);
    TYPES.put(KeyAttribute.EXTRACTABLE, CKA.EXTRACTABLE);
    TYPES.put(KeyAttribute.ENCRYPT, CKA.ENCRYPT);
    TYPES.put(KeyAttribute.DECRYPT, CKA.DECRYPT);
    TYPES.put(KeyAttribute.SIGN, CKA.SIGN);
    TYPES.put(KeyAttribute.VERIFY, CKA.VERIFY);
    TYPES.put(KeyAttribute.WRAP, CKA.WRAP);
    TYPES.put(KeyAttribute.UNWRAP, CKA.UNWRAP);
    TYPES.put(KeyAttribute.DERIVE, CKA.DERIVE);
    TYPES.put(KeyAttribute.WRAP_WITH_TRUSTED, CKA.WRAP_WITH_TRUSTED);
    TYPES.put(KeyAttribute.LOCAL, CKA.LOCAL);
    TYPES.put(KeyAttribute.LABEL, CKA.LABEL);
    TYPES.put(KeyAttribute.ID, CKA.ID);
    TYPES.put(KeyAttribute.SIZE, CKA.VALUE_LEN);
    TYPES.put(KeyAttribute.MODULUS_BITS, CKA.MODULUS_BITS);
    TYPES.put(KeyAttribute.VALUE, CKA.VALUE);
    TYPES.put(KeyAttribute.MODULUS, CKA.MODULUS);
    TYPES.put(KeyAttribute.PUBLIC_EXPONENT, CKA.PUBLIC_EXPONENT);
    TYPES.put(KeyAttribute.PRIVATE_EXPONENT, CKA.PRIVATE_EXPONENT);
    TYPES.put(KeyAttribute.PRIME_P, CKA.PRIME_1);
    TYPES.put(KeyAttribute.PRIME_Q, CKA.PRIME_2);
    TYPES.put(KeyAttribute.PRIME_EXPONENT_P, CKA.EXPONENT_1);
    TYPES.put(KeyAttribute.PRIME_EXPONENT_Q, CKA.EXPONENT_2);
    TYPES.put(KeyAttribute.CRT_COEFFICIENT, CKA.COEFFICIENT);
    TYPES.put(KeyAttribute.EC_PARAMS, CKA.EC_PARAMS);
    TYPES.put(KeyAttribute.EC_POINT, CKA.EC_POINT);
    TYPES.put(KeyAttribute.KEY_TYPE, CKA.KEY_TYPE);
    TYPES.put(KeyAttribute.OBJECT_CLASS, CKA.CLASS);
    TYPES.put(KeyAttribute.MLDSA_ALGORITHM, CKA.PARAMETER_SET);
  }

  private Templates() {}

  /** Converts exactly the given attributes. */
  public static Template convert(KeyAttributesMap attributes) {
    Template template = new Template();
    TYPES.forEach(
        (attribute, type) -> {
          if (attributes.get(attribute) != null) {
            template.put(type, convertValue(attribute, attributes));
          }
        });
    return template;
  }

  public static Template withLabel(String label) {
    return new Template().put(CKA.LABEL, label.getBytes(StandardCharsets.UTF_8));
  }

  /** Returns the template of a new key, with the JCE provider's defaults. */
  public static Template forNewKey(Family family, int objectClass, KeyAttributesMap attributes) {
    Template template = convert(attributes);
    Integer size = (Integer) attributes.get(KeyAttribute.SIZE);
    if (size != null && family.isSecret()) {
      template.put(CKA.VALUE_LEN, toKeyBytes(size, family));
    } else if (size != null) {
      template.remove(CKA.VALUE_LEN);
      if (family == Family.RSA) {
        template.putIfAbsent(CKA.MODULUS_BITS, size);
      }
    }
    Object keyType = attributes.get(KeyAttribute.KEY_TYPE);
    if (keyType != null && keyType != family.keyType) {
      throw new IllegalArgumentException("KEY_TYPE must be " + family.keyType + ", not " + keyType);
    }
    if (!template.putIfAbsent(CKA.CLASS, objectClass).get(CKA.CLASS).equals(objectClass)) {
      throw new IllegalArgumentException(
          "OBJECT_CLASS cannot be " + attributes.get(KeyAttribute.OBJECT_CLASS));
    }
    template.put(CKA.KEY_TYPE, family == Family.ED25519 ? CKK.EC : family.number);
    for (int use : defaultUses(family, objectClass)) {
      template.putIfAbsent(use, true);
    }
    return template;
  }

  /** Every use that fits the key's class, except deriving. */
  private static int[] defaultUses(Family family, int objectClass) {
    boolean onlySigns = family == Family.ED25519 || family == Family.ML_DSA;
    switch (objectClass) {
      case CKO.PUBLIC_KEY:
        return onlySigns ? new int[] {CKA.VERIFY} : new int[] {CKA.VERIFY, CKA.ENCRYPT, CKA.WRAP};
      case CKO.PRIVATE_KEY:
        return onlySigns ? new int[] {CKA.SIGN} : new int[] {CKA.SIGN, CKA.DECRYPT, CKA.UNWRAP};
      default:
        return new int[] {CKA.ENCRYPT, CKA.DECRYPT, CKA.SIGN, CKA.VERIFY, CKA.WRAP, CKA.UNWRAP};
    }
  }

  /** Converts a size in bits. Java counts triple DES keys with or without their parity bits. */
  public static int toKeyBytes(int bits, Family family) {
    if (family == Family.DESEDE && bits == DES_KEY_BITS) {
      return DES_KEY_BYTES;
    }
    if (bits <= 0 || bits % Byte.SIZE != 0) {
      throw new IllegalArgumentException("A key size must be a positive multiple of 8 bits");
    }
    return bits / Byte.SIZE;
  }

  private static Object convertValue(KeyAttribute attribute, KeyAttributesMap attributes) {
    Object value = attributes.get(attribute);
    switch (attribute) {
      case SIZE:
        return toKeyBytes((Integer) value, null);
      case MODULUS:
      case PUBLIC_EXPONENT:
        return Der.unsigned(new BigInteger(1, (byte[]) value));
      case EC_PARAMS:
        return value instanceof byte[] ? value : Curves.encode((ECParameterSpec) value);
      case EC_POINT:
        return value instanceof byte[] ? value : convertPoint((ECPoint) value, attributes);
      case KEY_TYPE:
        return Family.find(family -> family.keyType == value).get().number;
      case OBJECT_CLASS:
        return convertClass((ObjectClassType) value);
      case MLDSA_ALGORITHM:
        return ((MldsaAlgorithm) value).ordinal() + 1; // CKP_ML_DSA_44 is 1
      default:
        return value instanceof String ? ((String) value).getBytes(StandardCharsets.UTF_8) : value;
    }
  }

  private static byte[] convertPoint(ECPoint point, KeyAttributesMap attributes) {
    if (attributes.get(KeyAttribute.EC_PARAMS) == null) {
      throw new IllegalArgumentException("EC_POINT needs EC_PARAMS");
    }
    ECParameterSpec curve =
        Curves.decode((byte[]) convertValue(KeyAttribute.EC_PARAMS, attributes));
    return Der.encode(Der.OCTET_STRING, Curves.encodePoint(point, curve));
  }

  private static int convertClass(ObjectClassType objectClass) {
    switch (objectClass) {
      case PUBLIC_KEY:
        return CKO.PUBLIC_KEY;
      case PRIVATE_KEY:
        return CKO.PRIVATE_KEY;
      default:
        return CKO.SECRET_KEY;
    }
  }
}
