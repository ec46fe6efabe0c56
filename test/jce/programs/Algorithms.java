import com.amazonaws.cloudhsm.jce.jni.MldsaAlgorithm;
import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfFixedInputData;
import com.amazonaws.cloudhsm.jce.provider.AesCmacKdfParameterSpec;
import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.spec.EcdhWithX963KdfParamSpec;
import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.ObjectInputStream;
import java.io.ObjectOutputStream;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.MessageDigest;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.Signature;
import java.security.interfaces.ECPrivateKey;
import java.security.interfaces.ECPublicKey;
import java.security.interfaces.RSAPrivateCrtKey;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.ECGenParameterSpec;
import java.security.spec.EdDSAParameterSpec;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.NamedParameterSpec;
import java.security.spec.PSSParameterSpec;
import java.security.spec.RSAKeyGenParameterSpec;
import java.security.spec.X509EncodedKeySpec;
import java.util.Arrays;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import javax.crypto.KeyAgreement;
import javax.crypto.KeyGenerator;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.SecretKeyFactory;
import javax.crypto.spec.SecretKeySpec;

/** Compares every algorithm with the JDK's. Needs clear key extraction and ECDH without a KDF. */
public final class Algorithms {
  private Algorithms() {}

  public static void main(String[] args) throws Exception {
    Check.addProvider();
    KeyPair rsa = generate("RSA", new RSAKeyGenParameterSpec(2048, RSAKeyGenParameterSpec.F4));
    KeyPair ownRsa = Check.importPair(rsa);
    KeyPair ec = generate("EC", new ECGenParameterSpec("secp521r1"));
    KeyPair ownEc = Check.importPair(ec);
    KeyPair ed = generate("Ed25519", NamedParameterSpec.ED25519);
    KeyPair ownEd = Check.importPair(ed);
    Ciphers.run(rsa, ownRsa);
    for (String hash : List.of("SHA-1", "SHA-224", "SHA-256", "SHA-384", "SHA-512")) {
      String plain = hash.replace("-", "");
      int length = MessageDigest.getInstance(hash).getDigestLength();
      var pss = new PSSParameterSpec(hash, "MGF1", new MGF1ParameterSpec(hash), length, 1);
      signature(plain + "withRSA", plain + "withRSA", null, rsa, ownRsa);
      signature(plain + "withRSA/PSS", "RSASSA-PSS", pss, rsa, ownRsa);
      signature(plain + "withRSAandMGF1", "RSASSA-PSS", pss, rsa, ownRsa);
      signature(plain + "withECDSA", plain + "withECDSA", null, ec, ownEc);
      Check.check(
          hash,
          () ->
              Check.equal(
                  MessageDigest.getInstance(hash).digest(Check.MESSAGE),
                  MessageDigest.getInstance(hash, Check.HSM).digest(Check.MESSAGE)));
      Check.check("Hmac" + plain, () -> hmac("Hmac" + plain));
      Check.check("ECDHwithX963" + plain + "KDF", () -> agreement(hash, ec));
    }
    signature(
        "RSASSA-PSS",
        "RSASSA-PSS",
        new PSSParameterSpec("SHA-384", "MGF1", MGF1ParameterSpec.SHA384, 7, 1),
        rsa,
        ownRsa);
    signature("NONEwithRSA", "NONEwithRSA", null, rsa, ownRsa);
    signature("NONEwithECDSA", "NONEwithECDSA", null, ec, ownEc);
    signature("Ed25519", "Ed25519", null, ed, ownEd);
    signature("Ed25519ph", "Ed25519", new EdDSAParameterSpec(true), ed, ownEd);
    Check.check("AESCMAC and its KDF", Algorithms::cmac);
    Check.check("ML-DSA", Algorithms::mlDsa);
    Check.check("extraction", () -> extraction(rsa, ownRsa, ec, ownEc));
    Check.check("generators", Algorithms::generators);
    Check.check("key classes", () -> keyClasses(ownRsa, ownEc, ownEd));
  }

  /** Applications tell an HSM's keys from others by their package. */
  private static void keyClasses(KeyPair rsa, KeyPair ec, KeyPair ed) throws Exception {
    Map<String, Key> keys =
        Map.of(
            "CloudHsmRsaPrivateCrtKey", rsa.getPrivate(),
            "EcPublicKey", ec.getPublic(),
            "CloudHsmPrivateKey", ed.getPrivate(),
            "AesKey", Check.importSecret("AES", new byte[16]));
    keys.forEach(
        (name, key) ->
            Check.equal("com.amazonaws.cloudhsm.jce.provider." + name, key.getClass().getName()));
    var serialized = new ByteArrayOutputStream();
    new ObjectOutputStream(serialized).writeObject(rsa.getPublic());
    var stream = new ObjectInputStream(new ByteArrayInputStream(serialized.toByteArray()));
    Check.equal(rsa.getPublic(), stream.readObject());
  }

  private static KeyPair generate(String algorithm, AlgorithmParameterSpec spec) throws Exception {
    KeyPairGenerator generator = KeyPairGenerator.getInstance(algorithm);
    generator.initialize(spec);
    return generator.generateKeyPair();
  }

  private static void signature(
      String name, String jdkName, AlgorithmParameterSpec spec, KeyPair plain, KeyPair own) {
    Check.check(
        name,
        () -> {
          Signature hsm = Signature.getInstance(name, Check.HSM);
          Signature jdk = Signature.getInstance(jdkName);
          if (spec != null) {
            jdk.setParameter(spec);
          }
          if (name.equals("RSASSA-PSS")) {
            hsm.setParameter(spec);
          }
          byte[] message = Check.random(32);
          Check.equal(
              true,
              Check.verify(
                  jdk, plain.getPublic(), message, Check.sign(hsm, own.getPrivate(), message)));
          byte[] signature = Check.sign(jdk, plain.getPrivate(), message);
          Check.equal(true, Check.verify(hsm, own.getPublic(), message, signature));
          Check.equal(false, Check.verify(hsm, own.getPublic(), Check.random(32), signature));
        });
  }

  private static void hmac(String name) throws Exception {
    for (String algorithm : List.of(name, "AES")) {
      SecretKey key = KeyGenerator.getInstance(algorithm, Check.HSM).generateKey();
      Check.equal(
          Check.mac(Mac.getInstance(name, "SunJCE"), new SecretKeySpec(key.getEncoded(), name)),
          Check.mac(Mac.getInstance(name, Check.HSM), key));
    }
  }

  private static void agreement(String hash, KeyPair peer) throws Exception {
    KeyPair own =
        Check.generatePair(
            "EC",
            Check.attributes(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_SECP521),
            Check.attributes(KeyAttribute.DERIVE, true));
    Check.equal(EcParams.EC_CURVE_SECP521, EcParams.EC_CURVE_PRIME521);
    KeyAgreement jdk = KeyAgreement.getInstance("ECDH", "SunEC");
    jdk.init(peer.getPrivate());
    jdk.doPhase(own.getPublic(), true);
    byte[] secret = jdk.generateSecret();
    KeyAgreement raw = KeyAgreement.getInstance("ECDH", Check.HSM);
    raw.init(own.getPrivate());
    raw.doPhase(peer.getPublic(), true);
    Check.equal(secret, raw.generateSecret());
    KeyAgreement kdf =
        KeyAgreement.getInstance("ECDHwithX963" + hash.replace("-", "") + "KDF", Check.HSM);
    kdf.init(
        own.getPrivate(),
        new EcdhWithX963KdfParamSpec(Check.MESSAGE, Check.attributes(KeyAttribute.SIZE, 128)));
    kdf.doPhase(peer.getPublic(), true);
    MessageDigest digest = MessageDigest.getInstance(hash);
    digest.update(secret);
    digest.update(new byte[] {0, 0, 0, 1});
    Check.equal(
        Arrays.copyOf(digest.digest(Check.MESSAGE), 16), kdf.generateSecret("AES").getEncoded());
  }

  /** The JDK has no CMAC, so this uses the first example of RFC 4493. */
  private static void cmac() throws Exception {
    HexFormat hex = HexFormat.of();
    SecretKey key =
        Check.importSecret(
            "AES", hex.parseHex("2b7e151628aed2a6abf7158809cf4f3c"), KeyAttribute.DERIVE, true);
    Mac mac = Mac.getInstance("AESCMAC", Check.HSM);
    mac.init(key);
    Check.equal("bb1d6929e95937287fa37d129b756746", hex.formatHex(mac.doFinal()));
    var input = new AesCmacKdfFixedInputData(8, new byte[] {7}, new byte[] {9});
    var spec = new AesCmacKdfParameterSpec(Check.attributes(KeyAttribute.SIZE, 128), input, key);
    Check.equal(
        mac.doFinal(new byte[] {7, 1, 9}),
        SecretKeyFactory.getInstance("AES", Check.HSM).generateSecret(spec).getEncoded());
  }

  private static void mlDsa() throws Exception {
    KeyPair pair =
        Check.generatePair(
            "ML-DSA",
            Check.attributes(KeyAttribute.MLDSA_ALGORITHM, MldsaAlgorithm.MlDsa65),
            new KeyAttributesMap());
    byte[] message = Check.random(64);
    for (String name : List.of("ML-DSA", "ML-DSA-65", "ML-DSA-EXTERNAL-MU")) {
      Signature hsm = Signature.getInstance(name, Check.HSM);
      byte[] signature = Check.sign(hsm, pair.getPrivate(), message);
      Check.equal(true, Check.verify(hsm, pair.getPublic(), message, signature));
      if (Runtime.version().feature() >= 24) {
        Check.equal(
            !name.endsWith("MU"),
            Check.verify(
                Signature.getInstance("ML-DSA", "SUN"), pair.getPublic(), message, signature));
      }
    }
    Check.fails(
        InvalidKeyException.class,
        "MlDsa65",
        () -> Signature.getInstance("ML-DSA-44", Check.HSM).initSign(pair.getPrivate()));
    KeyFactory factory = KeyFactory.getInstance("ML-DSA", Check.HSM);
    X509EncodedKeySpec spec = factory.getKeySpec(pair.getPublic(), X509EncodedKeySpec.class);
    Check.fails(
        InvalidKeySpecException.class, "does not import", () -> factory.generatePublic(spec));
  }

  private static void extraction(KeyPair rsa, KeyPair ownRsa, KeyPair ec, KeyPair ownEc)
      throws Exception {
    Check.equal(rsa.getPublic().getEncoded(), ownRsa.getPublic().getEncoded());
    Check.equal(rsa.getPrivate().getEncoded(), ownRsa.getPrivate().getEncoded());
    Check.equal(ec.getPrivate().getEncoded(), ownEc.getPrivate().getEncoded());
    Check.equal(
        ((RSAPrivateCrtKey) rsa.getPrivate()).getPrimeQ(),
        ((RSAPrivateCrtKey) ownRsa.getPrivate()).getPrimeQ());
    Check.equal(
        ((ECPrivateKey) ec.getPrivate()).getS(), ((ECPrivateKey) ownEc.getPrivate()).getS());
    Check.equal(((ECPublicKey) ec.getPublic()).getW(), ((ECPublicKey) ownEc.getPublic()).getW());
    Check.equal(
        null,
        Check.importSecret("AES", new byte[16], KeyAttribute.EXTRACTABLE, false).getEncoded());
    Check.equal(
        null,
        Check.importSecret("AES", new byte[16], KeyAttribute.WRAP_WITH_TRUSTED, true).getEncoded());
  }

  private static void generators() throws Exception {
    Check.equal(
        24, KeyGenerator.getInstance("DESede", Check.HSM).generateKey().getEncoded().length);
    Map<String, String> signatures =
        Map.of("RSA", "SHA256withRSA", "EC", "SHA256withECDSA", "Ed25519", "Ed25519");
    for (Map.Entry<String, String> names : signatures.entrySet()) {
      KeyPair pair = KeyPairGenerator.getInstance(names.getKey(), Check.HSM).generateKeyPair();
      byte[] signature =
          Check.sign(
              Signature.getInstance(names.getValue(), Check.HSM), pair.getPrivate(), Check.MESSAGE);
      PublicKey plain =
          KeyFactory.getInstance(names.getKey())
              .generatePublic(new X509EncodedKeySpec(pair.getPublic().getEncoded()));
      Check.equal(
          true,
          Check.verify(Signature.getInstance(names.getValue()), plain, Check.MESSAGE, signature));
    }
    SecureRandom random = SecureRandom.getInstance("AES-CTR-DRBG", Check.HSM);
    Check.equal(false, Arrays.equals(random.generateSeed(32), random.generateSeed(32)));
  }
}
