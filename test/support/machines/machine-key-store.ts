import * as cloudhsm from '@aws-sdk/client-cloudhsm-v2';
import * as kms from '@aws-sdk/client-kms';
import { eventually } from '../daemon/daemon-fixture.js';
import { ROOT_KEY, type Machine } from './machines.js';
import { OpensslAuthorities } from '../cryptography/openssl-authorities.js';

export const PASSWORD = 'changeme-please';

/**
 * Creates a cluster with HSMs in two zones, and a connected key store on it, through one machine.
 * @returns a key in that store
 */
export async function createStoreKey(on: Machine): Promise<string> {
  const { ClusterId, TrustAnchor } = await createCluster(on);
  const admin = { username: 'admin', role: 'admin', password: PASSWORD };
  const { session } = await on.operate('UserLogin', { cluster: ClusterId, ...admin });
  const user = { username: 'kmsuser', role: 'crypto-user', password: PASSWORD };
  await on.operate('UserCreate', { session, ...user });
  const store = {
    CustomKeyStoreName: 'ours',
    CloudHsmClusterId: ClusterId,
    TrustAnchorCertificate: TrustAnchor,
    KeyStorePassword: PASSWORD,
  };
  return await createKeyIn(on, store, { Origin: 'AWS_CLOUDHSM' });
}

/** Connects an external key store, and creates a key for its key labelled `external`. */
export function createExternalKey(on: Machine, proxy: string, credential: object): Promise<string> {
  const store = {
    CustomKeyStoreName: 'theirs',
    CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
    XksProxyConnectivity: 'PUBLIC_ENDPOINT',
    XksProxyUriEndpoint: proxy,
    ...credential,
  } as const;
  return createKeyIn(on, store, { Origin: 'EXTERNAL_KEY_STORE', XksKeyId: 'external' });
}

async function createKeyIn(
  on: Machine,
  store: kms.CreateCustomKeyStoreCommandInput,
  origin: kms.CreateKeyCommandInput,
): Promise<string> {
  const { CustomKeyStoreId } = await on.kms.send(new kms.CreateCustomKeyStoreCommand(store));
  await on.kms.send(new kms.ConnectCustomKeyStoreCommand({ CustomKeyStoreId }));
  await eventually(async () => {
    const found = await on.kms.send(new kms.DescribeCustomKeyStoresCommand({ CustomKeyStoreId }));
    return found.CustomKeyStores?.[0]?.ConnectionState === 'CONNECTED' || undefined;
  }, 'the key store is connected');
  const key = { CustomKeyStoreId, ...origin };
  return (await on.kms.send(new kms.CreateKeyCommand(key))).KeyMetadata?.KeyId ?? '';
}

async function createCluster(on: Machine): Promise<{ ClusterId: string; TrustAnchor: string }> {
  const { region } = on.started;
  const client = new cloudhsm.CloudHSMV2Client({ endpoint: on.url, region, credentials: ROOT_KEY });
  const wanted = {
    HsmType: 'hsm2m.medium',
    Mode: 'FIPS',
    SubnetIds: ['subnet-fd54af9b', 'subnet-49a1bc00'],
  };
  const made = await client.send(new cloudhsm.CreateClusterCommand(wanted));
  const { ClusterId = '', SubnetMapping = {} } = made.Cluster ?? {};
  const addHsm = async (count: number): Promise<cloudhsm.Cluster> => {
    const AvailabilityZone = Object.keys(SubnetMapping)[count - 1];
    await client.send(new cloudhsm.CreateHsmCommand({ ClusterId, AvailabilityZone }));
    const Filters = { clusterIds: [ClusterId] };
    return await eventually(async () => {
      const { Clusters = [] } = await client.send(
        new cloudhsm.DescribeClustersCommand({ Filters }),
      );
      const active = Clusters[0]?.Hsms?.filter(({ State }) => State === 'ACTIVE');
      return active?.length === count ? Clusters[0] : undefined;
    }, 'the HSM is active');
  };
  const { Certificates } = await addHsm(1);
  using authorities = new OpensslAuthorities();
  const TrustAnchor = authorities.certify('operator', { key: 'P-256' });
  const SignedCert = authorities.signRequest(Certificates?.ClusterCsr ?? '', 'operator');
  await client.send(new cloudhsm.InitializeClusterCommand({ ClusterId, SignedCert, TrustAnchor }));
  await on.operate('ClusterActivate', { cluster: ClusterId, password: PASSWORD });
  await addHsm(2);
  client.destroy();
  return { ClusterId, TrustAnchor };
}
