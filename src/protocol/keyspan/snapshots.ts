/** A snapshot: the state that users had created at some point in time. */
export interface SnapshotStatus {
  readonly id: string;
  /** ISO 8601, UTC, by the machine's clock */
  readonly created: string;
}

export interface RevivedAccessKey {
  readonly accessKeyId: string;
  readonly principal: string;
}

export interface RestoredSnapshot extends SnapshotStatus {
  /** the access keys that were deleted or inactive, and work again; absent if there are none */
  readonly revivedAccessKeys?: readonly RevivedAccessKey[];
  /** the KMS keys whose key store lacks their material; absent if there are none */
  readonly keysWithoutMaterial?: readonly KeyWithoutMaterial[];
  /** the external key stores whose credential the restore has removed; absent if there are none */
  readonly keyStoresWithoutCredential?: readonly KeyStoreWithoutCredential[];
}

export interface KeyWithoutMaterial {
  readonly keyId: string;
  readonly keyStore: string;
}

export interface KeyStoreWithoutCredential {
  readonly id: string;
  readonly name: string;
  readonly accessKeyId: string;
}
