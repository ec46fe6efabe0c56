package keyspan.jce.engines;

import java.security.InvalidAlgorithmParameterException;
import java.security.spec.AlgorithmParameterSpec;
import java.security.spec.MGF1ParameterSpec;
import keyspan.jce.bridge.Hash;

/** Reads the hashes of OAEP and PSS parameters. */
final class Hashes {
  private Hashes() {}

  /** Accepts both SHA-256 and SHA256, as the JDK does. */
  static Hash named(String name) throws InvalidAlgorithmParameterException {
    for (Hash hash : Hash.values()) {
      if (hash.jcaName.equalsIgnoreCase(name) || hash.name().equalsIgnoreCase(name)) {
        return hash;
      }
    }
    throw new InvalidAlgorithmParameterException("CloudHSM does not support the hash " + name);
  }

  /** Also requires the hash that the algorithm's name has, unless that is null. */
  static Hash named(String name, Hash required) throws InvalidAlgorithmParameterException {
    Hash hash = named(name);
    if (required != null && hash != required) {
      throw new InvalidAlgorithmParameterException(
          "The hash must be " + required.jcaName + ", not " + name);
    }
    return hash;
  }

  static Hash ofMgf(String algorithm, AlgorithmParameterSpec spec)
      throws InvalidAlgorithmParameterException {
    if (!"MGF1".equalsIgnoreCase(algorithm) || !(spec instanceof MGF1ParameterSpec)) {
      throw new InvalidAlgorithmParameterException("The mask generation function must be MGF1");
    }
    return named(((MGF1ParameterSpec) spec).getDigestAlgorithm());
  }
}
