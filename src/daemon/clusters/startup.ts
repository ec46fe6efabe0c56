import { EventEmitter } from 'node:events';
import type { Recovery } from '../../cluster/recovery/recovery.js';
import type { ServedClusters } from '../../cluster/clusters.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { pause } from '../../core/deadline.js';
import type { HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { isLoopback } from '../../core/network/server.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import type { DaemonContext } from '../context.js';
import { openClusterServices, type ClusterServices } from './cluster-services.js';
import { keepHsmSockets, keepReservations } from './kept-files.js';
import {
  getReadyOptions,
  importBackupFile,
  requireRecoverable,
  startOrRestore,
} from './recover-tokens.js';

/** The clusters and their services, as the other parts of the daemon use them. */
export interface HsmServices
  extends ClusterServices, Omit<ServedClusters, 'clusters' | 'control'> {}

/** Opens the clusters without starting them, and records their changes in the audit log. */
export async function openClusters(context: DaemonContext): Promise<HsmServices> {
  const { config, events, log } = context;
  requireRecoverable(config, context.store.isShared);
  const changes: HsmServices['changes'] = new EventEmitter();
  const services = await openClusterServices({
    ...context,
    reservations: await keepReservations(context),
    claimed: (cluster) => changes.emit('claimed', cluster),
    hsmAdded: () => changes.emit('added'),
    changed: (cluster, hsm, state) => changes.emit('hsm', cluster, hsm, state),
    repaired: (cluster, hsm, repair) => events.repairEvent({ cluster, hsm, ...repair }),
  });
  if (!context.isUnlisted) await keepHsmSockets(context, services.clusters);
  if (config.backupFile) await importBackupFile(context, services.recovery, config.backupFile);
  const { block } = services;
  if (!context.isUnlisted && block.mode === 'ports' && !isLoopback(block.bind)) {
    log.warn({ bind: block.bind }, 'the HSMs are reachable from other machines');
  }
  const previous = new Map<HsmId, HsmState>();
  changes.on('hsm', (cluster, hsm, state) => {
    events.hsmStateEvent({ cluster, hsm, from: previous.get(hsm) ?? '', to: state ?? 'REMOVED' });
    if (state) previous.set(hsm, state);
    else previous.delete(hsm);
    if (state !== 'ACTIVE') return;
    services.control.hsmActive(cluster);
    // so that the first failed request can name a backup
    const { own } = services.clusters;
    if (own?.id === cluster) services.recovery.losses.recall(own);
  });
  const { account, region } = services.clusters.own?.record ?? config;
  return { ...services, account, region, changes };
}

/**
 * Waits until a cluster is ready. A leader that takes over waits only briefly, and lets a slow
 * cluster finish in the background, because all changes are held up meanwhile.
 */
export async function waitForCluster(
  context: DaemonContext,
  cluster: RunningCluster,
  recovery: Recovery,
): Promise<void> {
  const starting = completeStartup(context, cluster, recovery);
  if (!context.isTakingOver) return await starting;
  await Promise.race([starting, pause(LIMITS.takeover_wait_ms, context.ending.signal)]);
}

/**
 * Only the default cluster can prevent startup. Not even that stops a leader with other
 * machines, because without a leader the operator could neither start HSMs nor remove a machine.
 */
async function completeStartup(
  context: DaemonContext,
  cluster: RunningCluster,
  recovery: Recovery,
): Promise<void> {
  const { config, host, log, warnings } = context;
  const isRequired = (): boolean =>
    cluster.record.origin === 'installation' && !host?.hasOtherMachines;
  try {
    if (config.recover) await startOrRestore(context, recovery, cluster);
    else if (isRequired()) await recovery.hsms.requireStart(cluster, getReadyOptions(context));
    else await cluster.ready(getReadyOptions(context));
    await cluster.abandonLeftIntents();
  } catch (err) {
    if (isRequired()) throw err;
    log.warn({ err }, 'a cluster is not ready yet');
    if (config.recover) warnings.push(`Warning: ${(err as Error).message}`);
  }
}

/** Waits for all clusters but the default cluster. */
export async function waitForOtherClusters(
  context: DaemonContext,
  { clusters: { all, own }, recovery }: ClusterServices,
): Promise<void> {
  const others = all.filter((cluster) => cluster !== own);
  await Promise.all(others.map((cluster) => waitForCluster(context, cluster, recovery)));
}
