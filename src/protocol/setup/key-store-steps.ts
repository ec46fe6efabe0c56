// The KMS calls that create a key store, which the command line shares with the console's pages.

type Params = Readonly<Record<string, unknown>>;

/** How to reach KMS, as the root of the store's account and in its region. */
export interface KeyStoreSteps {
  kms(action: 'CreateCustomKeyStore' | 'DeleteCustomKeyStore', params: Params): Promise<Params>;
}

/** A value that is sent as text. The command line wraps those that it must not show. */
type Text = string | { toJSON(): unknown };

export interface NewCloudHsmStore {
  readonly name: string;
  readonly cluster: string;
  readonly trustAnchor: Text;
  /** of `kmsuser` */
  readonly password: Text;
  /** the stores that exist already; KMS answers a repeated request with one of their ids */
  readonly existing: readonly { readonly id: string }[];
  /** gives `kmsuser` that password, unless it has it already */
  readonly setUpUser?: ((storeId: string) => Promise<unknown>) | undefined;
}

/**
 * Creates a store on a cluster, and sets up its user. A failure leaves no new store behind.
 * @returns the store's id
 */
export async function createCloudHsmStore(
  steps: KeyStoreSteps,
  { name, cluster, trustAnchor, password, existing, setUpUser }: NewCloudHsmStore,
): Promise<string> {
  // the store comes first: KMS refuses a cluster whose kmsuser another store depends on
  const created = await steps.kms('CreateCustomKeyStore', {
    CustomKeyStoreName: name,
    CloudHsmClusterId: cluster,
    TrustAnchorCertificate: trustAnchor,
    KeyStorePassword: password,
  });
  const id = created['CustomKeyStoreId'] as string;
  try {
    await setUpUser?.(id);
  } catch (error) {
    // a store that cannot connect would keep the name and the cluster from a second attempt
    const isNew = !existing.some((store) => store.id === id);
    if (isNew) await steps.kms('DeleteCustomKeyStore', { CustomKeyStoreId: id });
    throw error;
  }
  return id;
}

/** The parameters of CreateCustomKeyStore for an external store, except those of its proxy. */
export const describeExternalStore = (name: string): Readonly<Record<string, string>> => ({
  CustomKeyStoreName: name,
  CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
  XksProxyConnectivity: 'PUBLIC_ENDPOINT',
});
