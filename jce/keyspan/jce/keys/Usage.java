package keyspan.jce.keys;

import keyspan.jce.bridge.CKA;

/** The operations that a key's attributes allow or forbid. */
public enum Usage {
  ENCRYPT(CKA.ENCRYPT),
  DECRYPT(CKA.DECRYPT),
  WRAP(CKA.WRAP),
  UNWRAP(CKA.UNWRAP),
  SIGN(CKA.SIGN),
  VERIFY(CKA.VERIFY),
  DERIVE(CKA.DERIVE);

  final int attribute;

  Usage(int attribute) {
    this.attribute = attribute;
  }
}
