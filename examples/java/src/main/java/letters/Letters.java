package letters;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.amazonaws.encryptionsdk.AwsCrypto;
import java.security.GeneralSecurityException;
import java.security.PrivateKey;
import java.security.Provider;
import java.security.Signature;
import java.util.Map;
import software.amazon.awssdk.services.kms.KmsClient;
import software.amazon.cryptography.materialproviders.IKeyring;
import software.amazon.cryptography.materialproviders.MaterialProviders;
import software.amazon.cryptography.materialproviders.model.CreateAwsKmsKeyringInput;
import software.amazon.cryptography.materialproviders.model.MaterialProvidersConfig;

/** The code under test: each letter is encrypted under its own data key from KMS. */
public final class Letters {
  private final AwsCrypto crypto = AwsCrypto.standard();
  private final IKeyring keyring;

  public Letters(KmsClient kms, String keyArn) {
    keyring =
        MaterialProviders.builder()
            .MaterialProvidersConfig(MaterialProvidersConfig.builder().build())
            .build()
            .CreateAwsKmsKeyring(
                CreateAwsKmsKeyringInput.builder().kmsClient(kms).kmsKeyId(keyArn).build());
  }

  public byte[] encrypt(String recipient, String text) {
    return crypto.encryptData(keyring, text.getBytes(UTF_8), Map.of("to", recipient)).getResult();
  }

  public String decrypt(String recipient, byte[] letter) {
    byte[] text = crypto.decryptData(keyring, letter, Map.of("to", recipient)).getResult();
    return new String(text, UTF_8);
  }

  /** Signs with an RSA key in an HSM. */
  public static byte[] sign(Provider hsm, PrivateKey key, byte[] letter)
      throws GeneralSecurityException {
    Signature signature = Signature.getInstance("SHA256withRSA", hsm);
    signature.initSign(key);
    signature.update(letter);
    return signature.sign();
  }
}
