import com.amazonaws.cloudhsm.jce.jni.AuthenticationStrategy;
import com.amazonaws.cloudhsm.jce.jni.UserType;
import com.amazonaws.cloudhsm.jce.jni.exception.AccountAlreadyLoggedInException;
import com.amazonaws.cloudhsm.jce.jni.exception.AddAttributeException;
import com.amazonaws.cloudhsm.jce.jni.exception.AttributeException;
import com.amazonaws.cloudhsm.jce.jni.exception.AuthenticationException;
import com.amazonaws.cloudhsm.jce.jni.exception.FailedLoginException;
import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.jni.exception.KeyUsageException;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmCluster;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProvider;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmProviderConfig;
import com.amazonaws.cloudhsm.jce.provider.CloudHsmServer;
import com.amazonaws.cloudhsm.jce.provider.KeyStoreWithAttributes;
import com.amazonaws.cloudhsm.jce.provider.attributes.EcParams;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttribute;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyType;
import com.amazonaws.cloudhsm.jce.provider.authentication.AuthenticationStrategyCallback;
import java.io.ByteArrayOutputStream;
import java.security.InvalidAlgorithmParameterException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.KeyFactory;
import java.security.KeyPair;
import java.security.KeyPairGenerator;
import java.security.KeyStoreException;
import java.security.NoSuchAlgorithmException;
import java.security.Signature;
import java.security.UnrecoverableKeyException;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.MGF1ParameterSpec;
import java.security.spec.PSSParameterSpec;
import java.security.spec.X509EncodedKeySpec;
import javax.crypto.Cipher;
import javax.crypto.KeyAgreement;
import javax.crypto.Mac;
import javax.crypto.SecretKey;
import javax.crypto.spec.SecretKeySpec;
import javax.security.auth.callback.CallbackHandler;
import javax.security.auth.callback.PasswordCallback;
import javax.security.auth.callback.UnsupportedCallbackException;

/** What AWS's provider refuses. The arguments are the user and the password. */
public final class Refusals {
  private Refusals() {}

  public static void main(String[] args) throws Exception {
    CloudHsmProvider provider = Check.addProvider();
    Check.check("login", () -> login(provider, args[0], args[1]));
    Check.check("algorithms", Refusals::algorithms);
    Check.check("late parameters", Refusals::lateParameters);
    Check.check("keys", Refusals::keys);
    Check.check("an IV of zeros", Refusals::zeroIv);
    Check.check("usages", Refusals::usages);
    Check.check("key store", Refusals::keyStore);
    Check.check("implicit login", () -> implicitLogin(provider, args[0], args[1]));
  }

  private static CallbackHandler pin(String pin) {
    return callbacks -> ((PasswordCallback) callbacks[0]).setPassword(pin.toCharArray());
  }

  private static void login(CloudHsmProvider provider, String user, String password)
      throws Exception {
    Check.fails(
        AuthenticationException.class,
        "not logged in",
        () -> Check.openStore().getKey("any", null));
    Check.fails(
        FailedLoginException.class,
        "Incorrect credentials",
        () -> provider.login(null, pin(user + ":not-the-password")));
    provider.login(
        null,
        callbacks -> {
          if (!(callbacks[0] instanceof AuthenticationStrategyCallback callback)) {
            throw new UnsupportedCallbackException(callbacks[0]);
          }
          callback.setAuthenticationStrategy(
              AuthenticationStrategy.createUsernamePasswordStrategy(
                  UserType.CRYPTO_USER, user, password.toCharArray()));
        });
    Check.fails(
        AccountAlreadyLoggedInException.class,
        "already logged in",
        () -> provider.login(null, pin(user + ":" + password)));
    Check.fails(IllegalStateException.class, "already initialized", CloudHsmProvider::new);
    CloudHsmServer server = CloudHsmServer.builder().withHostIP("\"é").build();
    CloudHsmCluster cluster =
        CloudHsmCluster.builder().withHsmCAFilePath("ca.crt").withServer(server).build();
    Check.fails(
        InternalException.class,
        "Config key hostname has invalid value \"é",
        () -> new CloudHsmProvider(CloudHsmProviderConfig.builder().withCluster(cluster).build()));
  }

  private static void algorithms() throws Exception {
    Check.fails(
        NoSuchAlgorithmException.class,
        "",
        () -> Signature.getInstance("NONEwithRSASSA-PSS", Check.HSM));
    Check.fails(
        NoSuchAlgorithmException.class,
        "",
        () -> Cipher.getInstance("AES/CFB/NoPadding", Check.HSM));
    SecretKey aes = Check.importSecret("AES", new byte[16]);
    Check.fails(
        UnsupportedOperationException.class,
        "wrap",
        () -> Check.cipher("AES/CBC/NoPadding", Check.HSM, Cipher.WRAP_MODE, aes, null));
    KeyPair pair =
        Check.generatePair(
            "EC",
            Check.attributes(KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_SECP256),
            Check.attributes(KeyAttribute.DERIVE, true));
    KeyAgreement agreement = KeyAgreement.getInstance("ECDH", Check.HSM);
    agreement.init(pair.getPrivate());
    agreement.doPhase(pair.getPublic(), true);
    Check.fails(InternalException.class, "--enable-ecdh-without-kdf", agreement::generateSecret);
    Mac mac = Mac.getInstance("HmacSHA256", Check.HSM);
    mac.init(aes);
    Check.fails(InternalException.class, "16288", () -> mac.doFinal(new byte[16_289]));
  }

  private static void lateParameters() throws Exception {
    Signature signer = Signature.getInstance("SHA256withRSA/PSS", Check.HSM);
    signer.initSign(KeyPairGenerator.getInstance("RSA", Check.HSM).generateKeyPair().getPrivate());
    var parameters = new PSSParameterSpec("SHA-256", "MGF1", MGF1ParameterSpec.SHA256, 20, 1);
    signer.update(Check.MESSAGE);
    Check.fails(
        InvalidAlgorithmParameterException.class,
        "before the input",
        () -> signer.setParameter(parameters));
    signer.sign();
    signer.setParameter(parameters);
  }

  private static void keys() throws Exception {
    Check.fails(
        AddAttributeException.class,
        "must be Boolean",
        () -> Check.attributes(KeyAttribute.TOKEN, "true"));
    Check.fails(
        InvalidKeySpecException.class, "AES takes", () -> Check.importSecret("AES", new byte[5]));
    Check.fails(
        InvalidKeySpecException.class,
        "malformed",
        () ->
            KeyFactory.getInstance("EC", Check.HSM)
                .generatePublic(new X509EncodedKeySpec(new byte[] {0x30, 9})));
    Check.fails(
        InvalidKeyException.class,
        "Import it",
        () ->
            Check.cipher(
                "AES/ECB/NoPadding",
                Check.HSM,
                Cipher.ENCRYPT_MODE,
                new SecretKeySpec(new byte[16], "AES"),
                null));
    Check.fails(
        AttributeException.class,
        "Attributes being specified are incomplete",
        () ->
            KeyFactory.getInstance("RSA", Check.HSM)
                .generatePrivate(Check.attributes(KeyAttribute.LABEL, "bare")));
    SecretKey key = Check.importSecret("AES", new byte[16], KeyAttribute.LABEL, "doomed");
    Check.equal(null, key.getEncoded());
    Check.equal(null, key.getFormat());
    Key alias = Check.openStore().getKey("doomed", null);
    key.destroy();
    Check.fails(
        KeyUsageException.class,
        "Key not found",
        () -> Check.mac(Mac.getInstance("AESCMAC", Check.HSM), alias));
    Check.equal(null, Check.openStore().getKey("doomed", null));
  }

  private static void zeroIv() throws Exception {
    byte[] iv = new byte[16];
    Check.fails(
        InvalidKeyException.class, "IV of zeros", () -> NewKeys.unwrap(iv, Check.attributes()));
    iv[15] = 1;
    NewKeys.unwrap(iv, Check.attributes());
  }

  /** A usage is checked by init, so that an operation without any input is refused too. */
  private static void usages() throws Exception {
    SecretKey key =
        Check.importSecret(
            "AES",
            new byte[16],
            KeyAttribute.ENCRYPT,
            false,
            KeyAttribute.UNWRAP,
            false,
            KeyAttribute.SIGN,
            false);
    forbids(
        "ENCRYPT",
        () -> Check.cipher("AES/ECB/NoPadding", Check.HSM, Cipher.ENCRYPT_MODE, key, null));
    Check.cipher("AES/ECB/NoPadding", Check.HSM, Cipher.DECRYPT_MODE, key, null);
    forbids(
        "UNWRAP",
        () -> Check.cipher("AESWrap/ECB/NoPadding", Check.HSM, Cipher.UNWRAP_MODE, key, null));
    Check.cipher("AESWrap/ECB/NoPadding", Check.HSM, Cipher.WRAP_MODE, key, null);
    forbids("SIGN", () -> Mac.getInstance("AESCMAC", Check.HSM).init(key));
    KeyPair pair =
        Check.generatePair(
            "EC",
            Check.attributes(
                KeyAttribute.EC_PARAMS, EcParams.EC_CURVE_SECP256, KeyAttribute.VERIFY, false),
            Check.attributes(KeyAttribute.SIGN, false));
    Signature signature = Signature.getInstance("SHA256withECDSA", Check.HSM);
    forbids("SIGN", () -> signature.initSign(pair.getPrivate()));
    forbids("VERIFY", () -> signature.initVerify(pair.getPublic()));
    forbids("DERIVE", () -> KeyAgreement.getInstance("ECDH", Check.HSM).init(pair.getPrivate()));
  }

  private static void forbids(String usage, Check.Step step) {
    Check.fails(KeyUsageException.class, "CKA_" + usage + " is false", step);
  }

  private static void keyStore() throws Exception {
    KeyStoreWithAttributes store = Check.openStore();
    SecretKey twin = Check.importSecret("AES", new byte[16], KeyAttribute.LABEL, "twin");
    Check.importSecret("GenericSecret", new byte[16], KeyAttribute.LABEL, "twin");
    Check.fails(
        UnrecoverableKeyException.class,
        "only one key for the provided alias twin",
        () -> store.getKey("twin", null));
    Check.equal(
        twin,
        store.getKey(
            Check.attributes(KeyAttribute.LABEL, "twin", KeyAttribute.KEY_TYPE, KeyType.AES)));
    String longest = "x".repeat(127);
    Check.importSecret("AES", new byte[16], KeyAttribute.LABEL, longest);
    Check.fails(
        InvalidKeySpecException.class,
        "at most 127",
        () -> Check.importSecret("AES", new byte[16], KeyAttribute.LABEL, longest + "x"));
    SecretKey unnamed = Check.importSecret("AES", new byte[16]);
    Check.fails(
        KeyStoreException.class,
        "at most 127",
        () -> store.setKeyEntry(longest + "y", unnamed, null, null));
    SecretKey plain = new SecretKeySpec(new byte[16], "AES");
    Check.fails(
        KeyStoreException.class,
        "already exists",
        () -> store.setKeyEntry("twin", plain, null, null));
    Check.fails(KeyStoreException.class, "destroy", () -> store.deleteEntry("twin"));
    store.setKeyEntry("stored", plain, null, null);
    Key stored = store.getKey("stored", null);
    store.store(new ByteArrayOutputStream(), null);
    Check.mac(Mac.getInstance("AESCMAC", Check.HSM), stored);
  }

  /** The keys of the previous login are gone, except the one that was stored. */
  private static void implicitLogin(CloudHsmProvider provider, String user, String password)
      throws Exception {
    provider.logout();
    CloudHsmProvider namesake = new CloudHsmProvider();
    Check.fails(
        IllegalStateException.class,
        "already initialized",
        () -> provider.login(null, pin(user + ":" + password)));
    namesake.logout();
    System.setProperty("HSM_USER", user);
    System.setProperty("HSM_PASSWORD", password);
    Check.equal(false, Check.openStore().containsAlias("twin"));
    ((SecretKey) Check.openStore().getKey("stored", null)).destroy();
    Check.fails(IllegalStateException.class, "already initialized", CloudHsmProvider::new);
    Check.fails(
        IllegalStateException.class,
        "Explicit login unavailable",
        () -> provider.login(null, pin(user + ":" + password)));
  }
}
