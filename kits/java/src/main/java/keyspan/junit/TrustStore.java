package keyspan.junit;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.Map;
import javax.net.ssl.TrustManagerFactory;
import javax.net.ssl.X509TrustManager;

/** For {@code --tls}: AWS's SDK for Java ignores AWS_CA_BUNDLE, and asks the JVM whom to trust. */
final class TrustStore {
  private static final String PASSWORD = "changeit";

  private TrustStore() {}

  /** Returns the system properties of a store with this CA and those that the JVM trusts now. */
  static Map<String, String> extendWith(Path ca) {
    Path path = ca.resolveSibling("trust-" + ProcessHandle.current().pid() + ".jks");
    try (InputStream pem = Files.newInputStream(ca)) {
      KeyStore store = KeyStore.getInstance("JKS");
      store.load(null, null);
      for (Certificate trusted : listTrusted()) {
        store.setCertificateEntry(String.valueOf(store.size()), trusted);
      }
      store.setCertificateEntry(
          "keyspan", CertificateFactory.getInstance("X.509").generateCertificate(pem));
      try (OutputStream file = Files.newOutputStream(path)) {
        store.store(file, PASSWORD.toCharArray());
      }
    } catch (IOException | GeneralSecurityException error) {
      throw new KeyspanException("KeyspanRefused", "The trust store cannot be written: " + error);
    }
    return Map.of(
        "javax.net.ssl.trustStore",
        path.toString(),
        "javax.net.ssl.trustStoreType",
        "JKS",
        "javax.net.ssl.trustStorePassword",
        PASSWORD);
  }

  private static Certificate[] listTrusted() throws GeneralSecurityException {
    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init((KeyStore) null);
    return ((X509TrustManager) factory.getTrustManagers()[0]).getAcceptedIssuers();
  }
}
