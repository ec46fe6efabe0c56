package keyspan.jce.engines;

import keyspan.jce.bridge.CKM;
import keyspan.jce.keys.Family;

/** The transformations of AES and triple DES that produce output as they go. */
public enum BlockMode {
  AES_ECB("AES/ECB/NoPadding", Family.AES, CKM.AES_ECB),
  AES_ECB_PADDED("AES/ECB/PKCS5Padding", Family.AES, CKM.AES_ECB),
  AES_CBC("AES/CBC/NoPadding", Family.AES, CKM.AES_CBC),
  AES_CBC_PADDED("AES/CBC/PKCS5Padding", Family.AES, CKM.AES_CBC),
  AES_CTR("AES/CTR/NoPadding", Family.AES, CKM.AES_CTR),
  DESEDE_ECB("DESede/ECB/NoPadding", Family.DESEDE, CKM.DES3_ECB),
  DESEDE_ECB_PADDED("DESede/ECB/PKCS5Padding", Family.DESEDE, CKM.DES3_ECB),
  DESEDE_CBC("DESede/CBC/NoPadding", Family.DESEDE, CKM.DES3_CBC),
  DESEDE_CBC_PADDED("DESede/CBC/PKCS5Padding", Family.DESEDE, CKM.DES3_CBC);

  public final String transformation;
  final Family family;
  final int mechanism;
  final int blockSize;
  final boolean hasIv;
  final boolean isPadded;

  BlockMode(String transformation, Family family, int mechanism) {
    this.transformation = transformation;
    this.family = family;
    this.mechanism = mechanism;
    blockSize = family == Family.AES ? 16 : 8;
    hasIv = !transformation.contains("/ECB/");
    isPadded = transformation.endsWith("/PKCS5Padding");
  }
}
