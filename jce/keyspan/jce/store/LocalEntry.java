package keyspan.jce.store;

import java.security.cert.Certificate;

/** An entry of the local file: a trusted certificate, or the chain of a key in the HSM. */
final class LocalEntry {
  final boolean isKey;
  private final Certificate[] chain;

  private LocalEntry(boolean isKey, Certificate... chain) {
    this.isKey = isKey;
    this.chain = chain.clone();
  }

  static LocalEntry ofKey(Certificate[] chain) {
    return new LocalEntry(true, chain);
  }

  static LocalEntry ofCertificate(Certificate certificate) {
    return new LocalEntry(false, certificate);
  }

  Certificate certificate() {
    return chain[0];
  }

  Certificate[] chain() {
    return chain.clone();
  }
}
