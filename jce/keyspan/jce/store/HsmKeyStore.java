package keyspan.jce.store;

import com.amazonaws.cloudhsm.jce.jni.exception.InternalException;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import com.amazonaws.cloudhsm.jce.provider.attributes.KeyReferenceSpec;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.ByteBuffer;
import java.security.GeneralSecurityException;
import java.security.InvalidKeyException;
import java.security.Key;
import java.security.KeyStore;
import java.security.KeyStoreException;
import java.security.KeyStoreSpi;
import java.security.NoSuchAlgorithmException;
import java.security.PrivateKey;
import java.security.UnrecoverableEntryException;
import java.security.UnrecoverableKeyException;
import java.security.cert.Certificate;
import java.security.cert.X509Certificate;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Date;
import java.util.Enumeration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.ConcurrentLinkedQueue;
import javax.crypto.SecretKey;
import keyspan.jce.bridge.CKA;
import keyspan.jce.bridge.CallFailure;
import keyspan.jce.bridge.Template;
import keyspan.jce.bridge.Token;
import keyspan.jce.keys.Family;
import keyspan.jce.keys.HsmKey;
import keyspan.jce.keys.KeyImport;
import keyspan.jce.keys.Keys;
import keyspan.jce.keys.Templates;

/** Keys are in the cluster, where their label is the alias. Certificates are in a local file. */
public final class HsmKeyStore extends KeyStoreSpi {
  private final Token token;
  private final Map<String, LocalEntry> entries =
      Collections.synchronizedMap(new LinkedHashMap<>());

  /** The keys that {@code store} makes persistent. */
  private final Queue<HsmKey> added = new ConcurrentLinkedQueue<>();

  private volatile boolean isLoaded;

  public HsmKeyStore(Token token) {
    this.token = token;
  }

  /** Finds keys by a {@code KeyAttributesMap} or a {@code KeyReferenceSpec}. */
  public List<Key> findKeys(KeySpec spec) throws KeyStoreException, InvalidKeySpecException {
    if (!isLoaded) {
      throw new KeyStoreException("Uninitialized keystore");
    }
    try {
      return new ArrayList<>(Keys.find(token, toTemplate(spec)));
    } catch (IllegalArgumentException e) {
      throw new InvalidKeySpecException(e.getMessage(), e);
    }
  }

  private static Template toTemplate(KeySpec spec) {
    if (spec instanceof KeyAttributesMap) {
      return Templates.convert((KeyAttributesMap) spec);
    }
    if (spec instanceof KeyReferenceSpec) {
      long reference = ((KeyReferenceSpec) spec).getKeyReference();
      return new Template()
          .put(CKA.KEY_REFERENCE, ByteBuffer.allocate(Long.BYTES).putLong(reference).array());
    }
    throw new IllegalArgumentException(
        "Keys are found by a KeyAttributesMap or a KeyReferenceSpec");
  }

  @Override
  public Key engineGetKey(String alias, char[] password) throws UnrecoverableKeyException {
    List<HsmKey> keys = findByLabel(alias);
    if (keys.size() > 1) {
      throw new UnrecoverableKeyException(
          "KeyStore should return only one key for the provided alias " + alias);
    }
    return keys.isEmpty() ? null : keys.get(0);
  }

  @Override
  public KeyStore.Entry engineGetEntry(String alias, KeyStore.ProtectionParameter protection)
      throws UnrecoverableEntryException {
    if (engineIsCertificateEntry(alias)) {
      return new KeyStore.TrustedCertificateEntry(engineGetCertificate(alias));
    }
    Key key = engineGetKey(alias, null);
    Certificate[] chain = engineGetCertificateChain(alias);
    if (key instanceof SecretKey) {
      return new KeyStore.SecretKeyEntry((SecretKey) key);
    }
    if (key instanceof PrivateKey && chain != null) {
      return new KeyStore.PrivateKeyEntry((PrivateKey) key, chain);
    }
    if (key != null) {
      throw new UnrecoverableEntryException(
          "The key " + alias + " has no certificate chain. Call getKey.");
    }
    return null;
  }

  @Override
  public synchronized void engineSetKeyEntry(
      String alias, Key key, char[] password, Certificate[] chain) throws KeyStoreException {
    List<HsmKey> existing = findByLabel(alias);
    boolean isOwn = HsmKey.belongsTo(token, key);
    boolean hasLabel = isOwn && existing.contains(key);
    if (engineIsCertificateEntry(alias) || (!hasLabel && !existing.isEmpty())) {
      throw new KeyStoreException("The alias " + alias + " already exists");
    }
    try {
      if (!isOwn) {
        added.add(
            KeyImport.fromKey(
                token, Family.named(key.getAlgorithm()), key, Templates.withLabel(alias)));
      } else {
        added.add(hasLabel ? (HsmKey) key : label((HsmKey) key, alias));
      }
    } catch (InvalidKeyException | NoSuchAlgorithmException e) {
      throw new KeyStoreException(e.getMessage(), e);
    } catch (InternalException e) {
      throw new KeyStoreException(CallFailure.refusal(e).getReason(), e);
    }
    if (key instanceof PrivateKey) {
      entries.put(alias, LocalEntry.ofKey(chain));
    }
  }

  /** Gives the alias to a key without a label, such as one that keytool has generated. */
  private static HsmKey label(HsmKey key, String alias) throws KeyStoreException {
    if (!key.label().isEmpty()) {
      throw new KeyStoreException("The alias must be the key's label, " + key.label());
    }
    Keys.setLabel(key, alias);
    return key;
  }

  @Override
  public void engineSetKeyEntry(String alias, byte[] key, Certificate[] chain)
      throws KeyStoreException {
    throw new KeyStoreException("CloudHSM does not support setKeyEntry with an encoded key");
  }

  @Override
  public synchronized void engineSetCertificateEntry(String alias, Certificate certificate)
      throws KeyStoreException {
    if (engineContainsAlias(alias)) {
      throw new KeyStoreException("The alias " + alias + " already exists");
    }
    entries.put(alias, LocalEntry.ofCertificate(certificate));
  }

  @Override
  public synchronized void engineDeleteEntry(String alias) throws KeyStoreException {
    if (engineIsCertificateEntry(alias)) {
      entries.remove(alias);
    } else if (engineIsKeyEntry(alias)) {
      throw new KeyStoreException(
          "Only certificate entries can be deleted. Call the key's destroy method.");
    }
  }

  @Override
  public Certificate[] engineGetCertificateChain(String alias) {
    LocalEntry entry = entries.get(alias);
    return entry != null && entry.isKey ? entry.chain() : null;
  }

  @Override
  public Certificate engineGetCertificate(String alias) {
    LocalEntry entry = entries.get(alias);
    return entry == null ? null : entry.certificate();
  }

  @Override
  public synchronized String engineGetCertificateAlias(Certificate certificate) {
    return entries.keySet().stream()
        .filter(alias -> engineGetCertificate(alias).equals(certificate))
        .findFirst()
        .orElse(null);
  }

  /** Returns when the certificate became valid, because keys have no date. */
  @Override
  public Date engineGetCreationDate(String alias) {
    Certificate certificate = engineGetCertificate(alias);
    return certificate instanceof X509Certificate
        ? ((X509Certificate) certificate).getNotBefore()
        : null;
  }

  @Override
  public synchronized Enumeration<String> engineAliases() {
    Set<String> aliases = new LinkedHashSet<>(entries.keySet());
    for (HsmKey key : Keys.find(token, new Template())) {
      aliases.add(key.label());
    }
    aliases.remove("");
    return Collections.enumeration(aliases);
  }

  @Override
  public int engineSize() {
    return Collections.list(engineAliases()).size();
  }

  @Override
  public boolean engineContainsAlias(String alias) {
    return entries.containsKey(alias) || !findByLabel(alias).isEmpty();
  }

  @Override
  public boolean engineIsKeyEntry(String alias) {
    return engineGetCertificateChain(alias) != null || !findByLabel(alias).isEmpty();
  }

  @Override
  public boolean engineIsCertificateEntry(String alias) {
    LocalEntry entry = entries.get(alias);
    return entry != null && !entry.isKey;
  }

  @Override
  public synchronized void engineLoad(InputStream stream, char[] password) throws IOException {
    try {
      Map<String, LocalEntry> read =
          stream == null ? Collections.emptyMap() : StoreFile.read(stream, password);
      entries.clear();
      entries.putAll(read);
      added.clear();
      isLoaded = true;
    } catch (GeneralSecurityException e) {
      throw new IOException(e.getMessage(), e);
    }
  }

  @Override
  public synchronized void engineStore(OutputStream stream, char[] password) throws IOException {
    try {
      for (HsmKey key; (key = added.peek()) != null; added.remove()) {
        if (!key.isDestroyed()) {
          Keys.persist(key);
        }
      }
      if (stream != null) {
        StoreFile.write(entries, stream, password);
      }
    } catch (GeneralSecurityException e) {
      throw new IOException(e.getMessage(), e);
    } catch (InternalException e) {
      throw new IOException(CallFailure.refusal(e).getReason(), e);
    }
  }

  private List<HsmKey> findByLabel(String alias) {
    return Keys.find(token, Templates.withLabel(alias));
  }
}
