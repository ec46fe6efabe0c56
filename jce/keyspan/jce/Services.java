package keyspan.jce;

import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import keyspan.jce.bridge.CKM;
import keyspan.jce.bridge.Hash;
import keyspan.jce.bridge.Mechanism;
import keyspan.jce.bridge.Token;
import keyspan.jce.engines.AesWrapCipher;
import keyspan.jce.engines.BlockCipher;
import keyspan.jce.engines.BlockMode;
import keyspan.jce.engines.EcdhAgreement;
import keyspan.jce.engines.EcdsaSignature;
import keyspan.jce.engines.GcmCipher;
import keyspan.jce.engines.HsmKeyFactory;
import keyspan.jce.engines.HsmKeyGenerator;
import keyspan.jce.engines.HsmKeyPairGenerator;
import keyspan.jce.engines.HsmMac;
import keyspan.jce.engines.HsmRandom;
import keyspan.jce.engines.HsmSecretKeyFactory;
import keyspan.jce.engines.HsmSignature;
import keyspan.jce.engines.MlDsaSignature;
import keyspan.jce.engines.PssSignature;
import keyspan.jce.engines.RsaCipher;
import keyspan.jce.engines.RsaSignature;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.Software;
import keyspan.jce.store.HsmKeyStore;

/** The algorithms of AWS's provider, and no others. */
public final class Services {
  private final Provider provider;
  private final Token token;
  private final List<Provider.Service> services = new ArrayList<>();

  private Services(Provider provider, Token token) {
    this.provider = provider;
    this.token = token;
  }

  public static List<Provider.Service> list(Provider provider, Token token) {
    Services all = new Services(provider, token);
    all.addKeys();
    all.addCiphers();
    all.addSignatures();
    for (Hash hash : Hash.values()) {
      all.addWithHash(hash);
    }
    all.add("Mac", "AESCMAC", () -> new HsmMac(token, Family.AES, CKM.AES_CMAC, 16));
    all.add("KeyAgreement", "ECDH", () -> new EcdhAgreement(token, null));
    all.add("SecureRandom", "AES-CTR-DRBG", () -> new HsmRandom(token));
    all.add("KeyStore", CloudHsmProvider.CLOUDHSM_KEYSTORE_TYPE, () -> new HsmKeyStore(token));
    return all.services;
  }

  private void addKeys() {
    for (Family family : Family.values()) {
      String[] aliases = family == Family.ED25519 ? new String[] {"Ed25519"} : new String[0];
      if (family.isSecret()) {
        add("KeyGenerator", family.algorithm, () -> new HsmKeyGenerator(token, family));
        add("SecretKeyFactory", family.algorithm, () -> new HsmSecretKeyFactory(token, family));
      } else {
        add(
            "KeyPairGenerator",
            family.algorithm,
            () -> new HsmKeyPairGenerator(token, family),
            aliases);
        add("KeyFactory", family.algorithm, () -> new HsmKeyFactory(token, family), aliases);
      }
    }
  }

  private void addCiphers() {
    for (BlockMode mode : BlockMode.values()) {
      add("Cipher", mode.transformation, () -> new BlockCipher(token, mode));
    }
    add("Cipher", "AES/GCM/NoPadding", () -> new GcmCipher(token));
    add(
        "Cipher",
        "AESWrap/ECB/NoPadding",
        () -> new AesWrapCipher(token, CKM.CLOUDHSM_AES_KEY_WRAP_NO_PAD));
    add(
        "Cipher",
        "AESWrap/ECB/PKCS5Padding",
        () -> new AesWrapCipher(token, CKM.CLOUDHSM_AES_KEY_WRAP_PKCS5_PAD));
    add(
        "Cipher",
        "AESWrap/ECB/ZeroPadding",
        () -> new AesWrapCipher(token, CKM.CLOUDHSM_AES_KEY_WRAP_ZERO_PAD));
    add("Cipher", "RSA/ECB/NoPadding", () -> new RsaCipher(token, CKM.RSA_X_509, null));
    add("Cipher", "RSA/ECB/PKCS1Padding", () -> new RsaCipher(token, CKM.RSA_PKCS, null));
    addOaep("OAEPPadding", null);
  }

  private void addOaep(String padding, Hash hash) {
    add("Cipher", "RSA/ECB/" + padding, () -> new RsaCipher(token, CKM.RSA_PKCS_OAEP, hash));
    add(
        "Cipher",
        "RSAAESWrap/ECB/" + padding,
        () -> new RsaCipher(token, CKM.RSA_AES_KEY_WRAP, hash));
  }

  private void addSignatures() {
    add("Signature", "NONEwithRSA", () -> new RsaSignature(token, null));
    add("Signature", "NONEwithECDSA", () -> new EcdsaSignature(token, null));
    add("Signature", "RSASSA-PSS", () -> new PssSignature(token, null));
    add(
        "Signature",
        "Ed25519",
        () -> new HsmSignature(token, Family.ED25519, Mechanism.of(CKM.CLOUDHSM_EDDSA), null),
        "EdDSA");
    add(
        "Signature",
        "Ed25519ph",
        () -> new HsmSignature(token, Family.ED25519, Mechanism.ed25519ph(), null));
    add("Signature", "ML-DSA", () -> new MlDsaSignature(token, CKM.CLOUDHSM_ML_DSA, null));
    add(
        "Signature",
        "ML-DSA-EXTERNAL-MU",
        () -> new MlDsaSignature(token, CKM.CLOUDHSM_EXT_MU_ML_DSA, null));
    for (MldsaAlgorithm set : MldsaAlgorithm.values()) {
      add(
          "Signature",
          set.name().replace("MlDsa", "ML-DSA-"),
          () -> new MlDsaSignature(token, CKM.CLOUDHSM_ML_DSA, set));
    }
  }

  private void addWithHash(Hash hash) {
    add(
        "MessageDigest",
        hash.jcaName,
        () ->
            Software.provider("MessageDigest", hash.jcaName)
                .getService("MessageDigest", hash.jcaName)
                .newInstance(null));
    add(
        "Mac",
        "Hmac" + hash,
        () -> new HsmMac(token, Family.GENERIC_SECRET, hash.hmac, hash.length));
    add("KeyGenerator", "Hmac" + hash, () -> new HsmKeyGenerator(token, Family.GENERIC_SECRET));
    add("Signature", hash + "withRSA", () -> new RsaSignature(token, hash));
    add(
        "Signature",
        hash + "withRSA/PSS",
        () -> new PssSignature(token, hash),
        hash + "withRSAandMGF1");
    add("Signature", hash + "withECDSA", () -> new EcdsaSignature(token, hash));
    add("KeyAgreement", "ECDHwithX963" + hash + "KDF", () -> new EcdhAgreement(token, hash));
    addOaep("OAEPWith" + hash.jcaName + "ANDMGF1Padding", hash);
  }

  private void add(String type, String algorithm, Engine engine, String... aliases) {
    services.add(
        new Provider.Service(
            provider, type, algorithm, Services.class.getName(), Arrays.asList(aliases), null) {
          @Override
          public Object newInstance(Object parameter) throws NoSuchAlgorithmException {
            JdkCallers.decline(type);
            return engine.create();
          }

          /** Lets Java choose the provider by the key, if the application names none. */
          @Override
          public boolean supportsParameter(Object key) {
            return HsmKey.belongsTo(token, key);
          }
        });
  }

  private interface Engine {
    Object create() throws NoSuchAlgorithmException;
  }
}
