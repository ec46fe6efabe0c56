import { isUsedUp } from '../core/faults/fault-rules.js';
import { connectionState } from '../aws/kms/records/key-store-records.js';
import type { ServedClusters } from '../cluster/clusters.js';
import type { BackupJobs } from '../cluster/control-plane/backup-jobs.js';
import { isActivated, shownState } from '../cluster/records/cluster-states.js';
import type { ServedCluster } from '../cluster/served-cluster.js';
import { listHiddenTokens, listTokens } from '../operator/token-actions.js';
import type { ClusterStatus, HsmStatus, InstallationStatus } from '../protocol/keyspan/operator.js';
import type { KeyStoreSummary } from '../protocol/keyspan/key-stores.js';
import { findNextStep } from '../protocol/setup/next-step.js';
import { ALL_SETTINGS } from '../settings/settings.js';
import type { DaemonContext, DaemonState } from './context.js';
import { getPkcs11SocketPath } from './pkcs11/group-socket.js';
import { listRemoteListeners } from './remote-listeners.js';
import { tryOr } from '../core/fallback.js';
import { deadlineIn, within } from '../core/deadline.js';
import { LIMITS } from '../core/limits.js';
import { isLoss } from '../core/files/home-guard.js';
import {
  listConnectionObstacles,
  listKeyTroubles,
  type DiagnosedKms,
  type DiagnosisParts,
} from '../operator/diagnosis/key-troubles.js';
import type { KeyTrouble } from '../protocol/keyspan/key-actions.js';
import { adviseOnOutage } from '../operator/diagnosis/remedies.js';
import { describeHomeChange } from './home/home-watch.js';
import { fitToQuorums } from './store-approvals.js';

export type KeyStoreSource = DiagnosedKms;

interface StatusSources extends ServedClusters, Pick<DiagnosisParts, 'search' | 'recovery'> {
  /** absent on a follower, which shows the leader's clusters */
  readonly jobs?: Pick<BackupJobs, 'explainStop'>;
}

/**
 * Collects the data that `keyspan status` shows.
 * @param kms undefined while the daemon starts
 */
export async function collectStatus(
  context: DaemonContext,
  hsms: StatusSources,
  kms: KeyStoreSource | undefined,
): Promise<InstallationStatus> {
  const { config, version } = context;
  const { own } = hsms.clusters;
  const [state, nowMs] = [context.state(), context.steady()];
  // the first two are empty while the daemon starts
  const endpoints = { websocket: [], aws: '', pkcs11: getPkcs11SocketPath(config) };
  for (const { urls } of context.endpoints) Object.assign(endpoints, urls);
  const others = hsms.control.present().filter((one) => one !== own);
  const describeCluster = async (served: ServedCluster): Promise<ClusterStatus> => {
    const status = await clusterStatus(served, nowMs, hsms.account);
    const hiddenTokens = listHiddenTokens(served, hsms.clusters.all, config.pkcs11Profile);
    const explainStop = (): string | undefined => hsms.jobs?.explainStop(served.id);
    const backupsStopped = state === 'READY' && tryOr(explainStop, undefined);
    return {
      ...status,
      ...(backupsStopped && { backupsStopped }),
      ...(hiddenTokens.length > 0 && { hiddenTokens }),
    };
  };
  const [cluster, clusters, activeFaults] = await Promise.all([
    own && describeCluster(own),
    Promise.all(others.map(describeCluster)),
    countActiveFaults(context, hsms),
  ]);
  // a home keeps the ENI mode and the account of its first start
  const account = config.arnAccount ?? cluster?.account ?? config.account;
  const values: Record<string, unknown> = { ...config, eniMode: hsms.block.mode, account };
  const shown = ALL_SETTINGS.filter(({ secret }) => !secret);
  const change = describeHomeChange();
  // HSMs may be down while the daemon starts or stops, and lack a changed home's keys
  const isDiagnosed = kms && state === 'READY' && change.homeChange === undefined;
  const troubles = isDiagnosed ? await searchTroubles(kms, hsms) : NO_TROUBLES;
  const isDiskStuck = context.store.disk?.isStuck === true;
  const health =
    state === 'READY' && isDiskStuck ? 'UNAVAILABLE' : computeState(state, cluster?.hsms);
  const { keyTroubles } = troubles;
  // KMS closes before the operator socket does
  const isKmsOpen = kms && context.state() !== 'STOPPING';
  const keyStores = isKmsOpen ? summarizeKeyStores(kms, hsms, context, troubles) : [];
  const status: InstallationStatus = {
    state: health === 'READY' && isLoss(change.homeChange) ? 'DEGRADED' : health,
    version,
    home: config.home.root,
    ...change,
    ...(isDiskStuck && { diskError: true }),
    ...context.program.describeChange(),
    pid: process.pid,
    ephemeral: config.ephemeral,
    region: cluster?.region ?? config.region,
    account: cluster?.account ?? config.account,
    ...(own && cluster && { cluster: { ...cluster, ...describeHealth(own) } }),
    clusters,
    ...(keyStores.length > 0 && { keyStores }),
    ...(keyTroubles.length > 0 && { keyTroubles }),
    ...(activeFaults > 0 && { activeFaults }),
    ...(config.pkcs11Profile === 'softhsm' && { tokens: listTokens(hsms.clusters.all) }),
    settings: Object.fromEntries(shown.map(({ name }) => [name, values[name]])),
    remote: listRemoteListeners(context),
    endpoints,
  };
  const fitted = await fitToQuorums(status, hsms.clusters.all);
  return context.describeMachines?.(fitted) ?? fitted;
}

async function countActiveFaults(context: DaemonContext, hsms: ServedClusters): Promise<number> {
  const inCalls = context.faults?.list() ?? [];
  const inClusters = await Promise.all(
    hsms.clusters.all.flatMap(({ faults }) => faults?.list() ?? []),
  );
  return [...inCalls, ...inClusters.flat()].filter((fault) => !isUsedUp(fault)).length;
}

async function clusterStatus(
  cluster: ServedCluster,
  nowMs: number,
  ownAccount: string,
): Promise<ClusterStatus> {
  const { id, region, account } = cluster.record;
  const hsms = await cluster.status();
  const { record } = cluster;
  const recovery = isActivated(record) && adviseOnOutage(cluster);
  const status: ClusterStatus = {
    id,
    state: shownState(record, nowMs),
    region,
    account,
    hsms,
    ...(recovery && { recovery }),
    ...(cluster.mtls.isEnforced && { mtlsEnforced: true }),
    ...(record.mode === 'FIPS' && { fips: true }),
  };
  // the installation initializes and activates the default cluster
  if (record.origin === 'installation') return status;
  const nextStep = findNextStep({
    ...status,
    otherAccount: account === ownAccount ? undefined : account,
    zones: Object.keys(record.subnets).sort(),
    hasCsr: record.ceremony !== null,
    isActivated: isActivated(record),
  });
  return { ...status, ...(nextStep && { nextStep }) };
}

interface Troubles {
  readonly keyTroubles: readonly KeyTrouble[];
  /** of the key stores that are not connected */
  readonly obstacles: readonly KeyTrouble[];
}

const NO_TROUBLES: Troubles = { keyTroubles: [], obstacles: [] };

type DiagnosedClusters = Omit<DiagnosisParts, 'kms'>;

/** The status must also work on a machine that is cut off, or with a record that is unreadable. */
const findTroubles = (
  kms: KeyStoreSource,
  { control, search, recovery }: DiagnosedClusters,
): Troubles => ({
  keyTroubles: tryOr(() => listKeyTroubles({ kms, control, search, recovery }), []),
  obstacles: tryOr(() => listConnectionObstacles({ kms, control, search, recovery }), []),
});

/** Like `findTroubles`, but waits briefly for the backups that the advice should name. */
async function searchTroubles(kms: KeyStoreSource, hsms: DiagnosedClusters): Promise<Troubles> {
  const find = (): Troubles => findTroubles(kms, hsms);
  if (!hsms.recovery) return find();
  const deadline = deadlineIn(LIMITS.status_search_wait_ms);
  const searching = hsms.recovery.losses.diagnose(find);
  return await within(searching, deadline, 'searching the backups').catch(find);
}

export function summarizeKeyStores(
  kms: KeyStoreSource,
  hsms: Pick<ServedClusters, 'control'>,
  { steady, proxies }: Pick<DaemonContext, 'steady' | 'proxies'>,
  { keyTroubles, obstacles } = findTroubles(kms, hsms),
): KeyStoreSummary[] {
  const nowMs = steady();
  const present = new Set<string>(hsms.control.present().map(({ record }) => record.id));
  return kms.listKeyStores().map((store) => {
    const { id, name, account, region, failure: error, place } = store;
    const summary = { id, name, account, region, state: connectionState(store, nowMs), error };
    if (place.type !== 'AWS_CLOUDHSM') {
      const hasHealth = summary.state === 'CONNECTED' || summary.state === 'FAILED';
      return {
        ...summary,
        proxy: place.endpoint + place.path,
        health: hasHealth ? proxies.getHealth(id) : undefined,
      };
    }
    const { cluster } = place;
    const troubles = [...keyTroubles, ...obstacles].filter(({ keyStore }) => keyStore === id);
    return {
      ...summary,
      cluster,
      ...(troubles.length > 0 && { troubles }),
      ...(!present.has(cluster) && { clusterDeleted: true }),
    };
  });
}

const describeHealth = (
  own: ServedCluster,
): { keyAvailabilityCheck: boolean; storeBehind?: boolean } => ({
  keyAvailabilityCheck: own.record.availability > 1,
  ...(own.isStoreBehind && { storeBehind: true }),
});

export function computeState(
  state: DaemonState,
  hsms: readonly Pick<HsmStatus, 'state'>[] | undefined,
): InstallationStatus['state'] {
  if (state !== 'READY' || !hsms) return state;
  const active = hsms.filter((hsm) => hsm.state === 'ACTIVE').length;
  if (active === 0) return 'UNAVAILABLE';
  return active === hsms.length ? 'READY' : 'DEGRADED';
}
