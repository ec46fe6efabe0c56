import type { KeyStoreId } from '../ids.js';
import type { Vault } from '../vault.js';

/** A CloudHSM cluster. */
export interface CloudHsmLocation {
  readonly type: 'AWS_CLOUDHSM';
  readonly cluster: string;
  /** the certificate with which the cluster was initialized; PEM */
  readonly trustAnchor: string;
}

/** The proxy of an external key manager, as DescribeCustomKeyStores shows it. */
export interface ProxyLocation {
  readonly type: 'EXTERNAL_KEY_STORE';
  readonly connectivity: 'PUBLIC_ENDPOINT' | 'VPC_ENDPOINT_SERVICE';
  readonly endpoint: string;
  readonly path: string;
  readonly accessKeyId: string;
  readonly serviceName?: string | undefined;
  readonly serviceOwner?: string | undefined;
  /** what is trusted for this proxy alone, in PEM. Only the operator can set it */
  readonly ca?: string | undefined;
}

/** What backs a key store: a CloudHSM cluster or an XKS proxy. */
export type KeyStoreLocation = CloudHsmLocation | ProxyLocation;
export type KeyStoreType = KeyStoreLocation['type'];

/** A key store of an account in a region. */
export interface KeyStore<P extends KeyStoreLocation = KeyStoreLocation> {
  readonly id: KeyStoreId;
  readonly account: string;
  readonly region: string;
  readonly place: P;
  /**
   * the first cluster in the family of a restored cluster. It identifies the relatives once the key
   * store's cluster is deleted. Keyspan 0.12.0 and earlier did not store it
   */
  readonly family?: string | undefined;
}

/** The password of `kmsuser`, or the secret access key for a proxy. */
export interface KeyStoreSecrets {
  /**
   * The secret that is expected to be current, followed by earlier ones that an interrupted
   * connection attempt was replacing. KMS wipes them.
   */
  readonly known: readonly Uint8Array[];
  /**
   * Stores a new secret. Call it before putting the secret into effect, so that a crash cannot lose
   * it.
   */
  replace(secret: Uint8Array): Promise<void>;
}

/** A key store that is about to be created, updated or connected. */
export interface KeyStoreCheck<P extends KeyStoreLocation = KeyStoreLocation> extends KeyStore<P> {
  readonly step: 'create' | 'update' | 'connect';
  readonly secret: Uint8Array;
  /** for an update, the previous location */
  readonly former?: P | undefined;
  /** all other stores of this type */
  readonly others: readonly KeyStore<P>[];
}

/** Opens the key stores of one type that are connected already. */
export interface KeyStoreOpener<P extends KeyStoreLocation = KeyStoreLocation> {
  /**
   * Returns the vault of a key store that was connected when the daemon stopped. It reconnects in
   * the background, and its operations fail until it has.
   */
  resume(store: KeyStore<P>, secret: Uint8Array): Vault;
  /**
   * Disconnects a vault returned by `connect` or `resume`. Operations in progress complete in an
   * external key store. In a CloudHSM key store they may fail, because `kmsuser` logs out at once.
   */
  disconnect(vault: Vault): void;
}

/**
 * Connects KMS to key stores of one type. Each call applies its own deadlines and finishes within
 * seconds.
 */
export interface KeyStoreConnector<
  P extends KeyStoreLocation = KeyStoreLocation,
> extends KeyStoreOpener<P> {
  /**
   * Checks up front for problems that would prevent a connection.
   * @throws KeyspanError with the code of the AWS exception that the KMS caller receives
   */
  check(store: KeyStoreCheck<P>): Promise<void>;
  /** Finds the `family` to store for a key store at this location. */
  findFamily?(store: KeyStore<P>): string | undefined;
  /**
   * Connects a key store. The returned vault has the key store's id.
   * @throws ConnectionFailure
   */
  connect(store: KeyStore<P>, secrets: KeyStoreSecrets): Promise<Vault>;
}

/** For each supported key store type, a connector or, on a follower, only an opener. */
export type KeyStoreConnectors = {
  readonly [T in KeyStoreType]?:
    | KeyStoreOpener<Extract<KeyStoreLocation, { readonly type: T }>>
    | KeyStoreConnector<Extract<KeyStoreLocation, { readonly type: T }>>;
};
