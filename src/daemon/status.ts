import { shownState } from '../cluster/records/cluster-states.js';
import { USERS } from '../cluster/records/new-cluster.js';
import type { Secrets } from '../cluster/records/secrets.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import type {
  ClusterStatus,
  CredentialsDocument,
  HsmStatus,
  InstallationStatus,
} from '../protocol/keyspan/admin.js';
import type { DaemonConfig } from './config.js';

export interface StatusSources {
  readonly config: DaemonConfig;
  readonly version: string;
  /** the state of the daemon itself */
  readonly state: 'STARTING' | 'READY' | 'STOPPING';
  /** the cluster that backs KMS */
  readonly own: RunningCluster | undefined;
  /** all clusters */
  readonly clusters: readonly RunningCluster[];
  readonly endpoints: InstallationStatus['endpoints'];
  /** that of the home, which keeps the mode of its first start */
  readonly eniMode: DaemonConfig['eniMode'];
  /** simulated time, in milliseconds since 1970 */
  readonly nowMs: number;
}

/** Collects the data that `keyspan status` shows. */
export async function collectStatus(parts: StatusSources): Promise<InstallationStatus> {
  const { config, version, own, nowMs, endpoints, eniMode } = parts;
  const others = parts.clusters.filter((one) => one !== own);
  const [cluster, clusters] = await Promise.all([
    own && clusterStatus(own, nowMs),
    Promise.all(others.map((one) => clusterStatus(one, nowMs))),
  ]);
  const { faults, timeScale, bind, names, auth, pkcs11Group } = config;
  const checkPrincipals = config.kms.checkPrincipals ?? false;
  return {
    state: computeState(parts.state, cluster?.hsms),
    version,
    home: config.home.root,
    pid: process.pid,
    ephemeral: config.ephemeral,
    region: cluster?.region ?? config.region,
    account: cluster?.account ?? config.account,
    ...(own && cluster && { cluster: { ...cluster, ...describeHealth(own) } }),
    clusters,
    settings: { faults, timeScale, eniMode, bind, names, auth, checkPrincipals, pkcs11Group },
    endpoints,
  };
}

async function clusterStatus(cluster: RunningCluster, nowMs: number): Promise<ClusterStatus> {
  const { id, region, account } = cluster.record;
  const hsms = await cluster.status();
  return { id, state: shownState(cluster.record, nowMs), region, account, hsms };
}

const describeHealth = (
  own: RunningCluster,
): { keyAvailabilityCheck: boolean; storeBehind?: boolean } => ({
  keyAvailabilityCheck: own.record.availability > 1,
  ...(own.isStoreBehind && { storeBehind: true }),
});

export function computeState(
  state: StatusSources['state'],
  hsms: readonly Pick<HsmStatus, 'state'>[] | undefined,
): InstallationStatus['state'] {
  if (state !== 'READY' || !hsms) return state;
  const active = hsms.filter((hsm) => hsm.state === 'ACTIVE').length;
  if (active === 0) return 'UNAVAILABLE';
  return active === hsms.length ? 'READY' : 'DEGRADED';
}

/** The users that `up` created on the installation's own cluster. */
export async function ownUsers(
  { id }: RunningCluster,
  secrets: Pick<Secrets, 'getPassword'>,
): Promise<Pick<CredentialsDocument, 'admin' | 'cryptoUser'>> {
  const of = async (username: string): Promise<{ username: string; password: string }> => ({
    username,
    password: await secrets.getPassword(id, username),
  });
  return { admin: await of(USERS.admin), cryptoUser: await of(USERS.cryptoUser) };
}
