package keyspan.jce.keys;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import java.security.AlgorithmParameters;
import java.security.GeneralSecurityException;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.security.Provider;
import java.security.Security;
import java.security.spec.AlgorithmParameterSpec;
import keyspan.jce.bridge.Hash;

/** The JVM's other providers, for work that AWS's provider also does outside the HSM. */
public final class Software {
  private Software() {}

  /** Finds a provider that is not a CloudHSM provider, since those may be listed first. */
  public static Provider provider(String type, String algorithm) {
    for (Provider provider : Security.getProviders()) {
      Provider.Service service = provider.getService(type, algorithm);
      // by name, because another class loader may have loaded it
      if (service != null && !provider.getClass().getName().endsWith("CloudHsmProvider")) {
        return provider;
      }
    }
    throw new InternalException("This JVM has no " + type + " for " + algorithm);
  }

  public static MessageDigest digest(Hash hash) {
    try {
      return MessageDigest.getInstance(hash.jcaName, provider("MessageDigest", hash.jcaName));
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Throws IllegalArgumentException if the specification does not fit the algorithm. */
  public static AlgorithmParameters parameters(String algorithm, AlgorithmParameterSpec spec) {
    try {
      AlgorithmParameters parameters = AlgorithmParameters.getInstance(algorithm);
      parameters.init(spec);
      return parameters;
    } catch (GeneralSecurityException e) {
      throw new IllegalArgumentException(e.getMessage(), e);
    }
  }
}
