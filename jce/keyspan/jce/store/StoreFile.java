package keyspan.jce.store;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import keyspan.jce.keys.Der;

/**
 * The key store's file, which is ordinary PKCS #12. Its aliases are in hex, because that format
 * ignores case and labels do not. It has a placeholder for each private key.
 */
final class StoreFile {
  private static final String TYPE = "PKCS12";

  private StoreFile() {}

  static Map<String, LocalEntry> read(InputStream stream, char[] password)
      throws IOException, GeneralSecurityException {
    KeyStore file = KeyStore.getInstance(TYPE);
    file.load(stream, orEmpty(password));
    Map<String, LocalEntry> entries = new LinkedHashMap<>();
    for (String alias : Collections.list(file.aliases())) {
      if (!alias.matches("([0-9a-f]{2})*")) {
        throw new IOException(
            "The file is not a CloudHSM key store, because it has the alias " + alias);
      }
      String label = new String(Der.hex(alias), StandardCharsets.UTF_8);
      if (file.isCertificateEntry(alias)) {
        entries.put(label, LocalEntry.ofCertificate(file.getCertificate(alias)));
      } else if (file.getCertificateChain(alias) != null) {
        entries.put(label, LocalEntry.ofKey(file.getCertificateChain(alias)));
      }
    }
    return entries;
  }

  static void write(Map<String, LocalEntry> entries, OutputStream stream, char[] password)
      throws IOException, GeneralSecurityException {
    KeyStore file = KeyStore.getInstance(TYPE);
    file.load(null, null);
    for (Map.Entry<String, LocalEntry> named : entries.entrySet()) {
      String alias = toHex(named.getKey());
      LocalEntry entry = named.getValue();
      if (entry.isKey) {
        file.setKeyEntry(
            alias,
            new Placeholder(entry.certificate().getPublicKey()),
            orEmpty(password),
            entry.chain());
      } else {
        file.setCertificateEntry(alias, entry.certificate());
      }
    }
    file.store(stream, orEmpty(password));
  }

  private static char[] orEmpty(char[] password) {
    return password == null ? new char[0] : password;
  }

  private static String toHex(String label) {
    StringBuilder hex = new StringBuilder();
    for (byte b : label.getBytes(StandardCharsets.UTF_8)) {
      hex.append(String.format("%02x", b));
    }
    return hex.toString();
  }
}
