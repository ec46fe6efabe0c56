package com.amazonaws.cloudhsm.jce.provider;

import com.amazonaws.cloudhsm.jce.provider.attributes.KeyAttributesMap;
import java.security.Key;
import java.security.KeyStore;
import java.security.KeyStoreException;
import java.security.NoSuchAlgorithmException;
import java.security.NoSuchProviderException;
import java.security.Provider;
import java.security.UnrecoverableKeyException;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.KeySpec;
import java.util.List;
import keyspan.jce.store.HsmKeyStore;

/** A CloudHSM key store that also finds keys by their attributes. */
public class KeyStoreWithAttributes extends KeyStore {
  private final HsmKeyStore store;

  private KeyStoreWithAttributes(HsmKeyStore store, Provider provider, String type) {
    super(store, provider, type);
    this.store = store;
  }

  public static KeyStoreWithAttributes getInstance(String type) throws KeyStoreException {
    return getInstance(type, KeyStore.getInstance(type).getProvider());
  }

  public static KeyStoreWithAttributes getInstance(String type, String provider)
      throws KeyStoreException, NoSuchProviderException {
    return getInstance(type, KeyStore.getInstance(type, provider).getProvider());
  }

  public static KeyStoreWithAttributes getInstance(String type, Provider provider)
      throws KeyStoreException {
    Provider.Service service = provider.getService("KeyStore", type);
    if (service == null || !(provider instanceof CloudHsmProvider)) {
      throw new KeyStoreException(type + " not found");
    }
    try {
      return new KeyStoreWithAttributes((HsmKeyStore) service.newInstance(null), provider, type);
    } catch (NoSuchAlgorithmException e) {
      throw new KeyStoreException(type + " not found", e);
    }
  }

  /**
   * Finds the key that matches a {@link KeyAttributesMap} or a {@code KeyReferenceSpec}.
   *
   * @return null if there is none
   * @throws UnrecoverableKeyException if there are several
   */
  public Key getKey(KeySpec spec)
      throws KeyStoreException,
          NoSuchAlgorithmException,
          UnrecoverableKeyException,
          InvalidKeySpecException {
    List<Key> keys = store.findKeys(spec);
    if (keys.size() > 1) {
      throw new UnrecoverableKeyException(
          "KeyStore should return only one key for the provided attributes, but found "
              + keys.size());
    }
    return keys.isEmpty() ? null : keys.get(0);
  }

  /** The signature that programs compiled against early versions of AWS's jar link to. */
  public Key getKey(KeyAttributesMap attributes)
      throws KeyStoreException,
          NoSuchAlgorithmException,
          UnrecoverableKeyException,
          InvalidKeySpecException {
    return getKey((KeySpec) attributes);
  }

  /** Finds the keys that have all of these attributes. An empty map matches every key. */
  public List<Key> getKeys(KeyAttributesMap attributes)
      throws KeyStoreException, InvalidKeySpecException {
    return store.findKeys(attributes);
  }
}
