// Sequences of CloudHSM calls that the command line shares with the console's pages.
import type { CloudHsmCluster, CloudHsmHsm } from '../aws/cloudhsm.js';
import { findDeletionObstacle, isServing } from '../cloudhsm/removal-rules.js';
import type { BackupStatus } from '../keyspan/backup-actions.js';
import type { HsmStatus } from '../keyspan/operator.js';
import { BUILT_IN_SUBNETS } from '../rules/built-in-subnets.js';

/** How to reach the CloudHSM API, as the root of a cluster's account and in its region. */
export interface ClusterSteps {
  cloudHsm<Result>(action: string, params: Readonly<Record<string, unknown>>): Promise<Result>;
  /** @returns undefined once the cluster has been deleted */
  describeCluster(id: string): Promise<CloudHsmCluster | undefined>;
  /** @returns the HSMs of the cluster's status, which may lag behind the API */
  listHsms(id: string): Promise<readonly HsmStatus[]>;
  /**
   * Polls until `find` returns something.
   * @param what completes "waiting for"
   */
  waitFor<T>(what: string, find: () => Promise<T | undefined | false>): Promise<T>;
  refusal(message: string): Error;
}

export interface NewCluster {
  readonly backup?: BackupStatus | undefined;
  /** by default the backup's, or else FIPS */
  readonly mode?: 'FIPS' | 'NON_FIPS' | undefined;
  readonly subnets?: readonly string[] | undefined;
}

/** Two zones, as a key store needs. */
const SUBNETS = BUILT_IN_SUBNETS.slice(0, 2);

export async function requestCluster(
  steps: ClusterSteps,
  { backup, mode, subnets = SUBNETS }: NewCluster,
): Promise<{ id: string; zones: string[] }> {
  const { Cluster } = await steps.cloudHsm<{ Cluster: CloudHsmCluster }>('CreateCluster', {
    HsmType: 'hsm2m.medium',
    Mode: mode ?? (backup ? backup.mode : 'FIPS'),
    SourceBackupId: backup?.id,
    SubnetIds: subnets,
  });
  return { id: Cluster.ClusterId ?? '', zones: Object.keys(Cluster.SubnetMapping ?? {}).sort() };
}

/** @throws the steps' refusal if the state can no longer be reached */
export async function waitForState(steps: ClusterSteps, id: string, state: string): Promise<void> {
  await steps.waitFor(`${id} to be ${state}`, async () => {
    const cluster = await steps.describeCluster(id);
    if (!cluster) throw steps.refusal(`${id} was deleted meanwhile.`);
    // deleting the first HSM before the activation undoes the initialization
    if (state !== 'UNINITIALIZED' && cluster.State === 'UNINITIALIZED' && !cluster.Hsms?.length) {
      throw steps.refusal(`The HSM of ${id} was deleted meanwhile.`);
    }
    return cluster.State === state;
  });
}

/** Creates an HSM, and waits until it is active. */
export async function createHsm(
  steps: ClusterSteps,
  id: string,
  zone: string | undefined,
): Promise<void> {
  const params = { ClusterId: id, AvailabilityZone: zone };
  const { HsmId } = (await steps.cloudHsm<{ Hsm: CloudHsmHsm }>('CreateHsm', params)).Hsm;
  await steps.waitFor(`${HsmId} to be ACTIVE`, async () => {
    const hsm = (await steps.describeCluster(id))?.Hsms?.find((one) => one.HsmId === HsmId);
    if (!hsm) throw steps.refusal(`${HsmId} was deleted meanwhile.`);
    // the API does not tell an HSM that failed from one that is still being created
    const { state, reason } = (await steps.listHsms(id)).find((one) => one.id === HsmId) ?? {};
    if (state !== 'FAILED') return state === 'ACTIVE' && hsm.State === 'ACTIVE';
    throw steps.refusal(`${HsmId} is FAILED: ${reason ?? 'see keyspan logs'}`);
  });
}

/** Deletes a cluster's HSMs and then the cluster, and waits until it is gone. */
export async function deleteWithHsms(steps: ClusterSteps, id: string): Promise<void> {
  const { Hsms = [], State } = (await steps.describeCluster(id)) ?? {};
  const hsms = Hsms.length > 0 ? await steps.listHsms(id) : [];
  const obstacle = findDeletionObstacle({ id, state: State, hsms });
  if (obstacle) throw steps.refusal(obstacle);
  // the last HSM makes the final backup, so it must be one that is in service
  const serving = new Set<string | undefined>(hsms.filter(isServing).map((hsm) => hsm.id));
  // the API also calls some HSMs DEGRADED that serve, and those cannot leave before the dead ones
  const rank = (hsm: CloudHsmHsm): number =>
    hsm.State === 'ACTIVE' ? 2 : Number(serving.has(hsm.HsmId));
  for (const hsm of Hsms.toSorted((a, b) => rank(a) - rank(b))) await deleteHsm(steps, id, hsm);
  if (State !== 'DELETE_IN_PROGRESS') await steps.cloudHsm('DeleteCluster', { ClusterId: id });
  await steps.waitFor(`${id} to be deleted`, async () => !(await steps.describeCluster(id)));
}

/** @throws the steps' refusal if the HSM stays, because keys would be lost with it */
export async function deleteHsm(
  steps: ClusterSteps,
  id: string,
  { HsmId, State }: Pick<CloudHsmHsm, 'HsmId' | 'State'>,
): Promise<void> {
  if (State !== 'DELETE_IN_PROGRESS') await steps.cloudHsm('DeleteHsm', { ClusterId: id, HsmId });
  await steps.waitFor(`${HsmId} to be deleted`, async () => {
    const hsm = (await steps.describeCluster(id))?.Hsms?.find((one) => one.HsmId === HsmId);
    if (!hsm || hsm.State === 'DELETE_IN_PROGRESS') return !hsm;
    throw steps.refusal(`${id} still has ${HsmId}. ${hsm.StateMessage ?? ''}`);
  });
}
