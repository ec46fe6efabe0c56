import { EventEmitter } from 'node:events';
import { shownState } from '../../cluster/records/cluster-states.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { KeyspanError } from '../../core/errors.js';
import { FollowedClusters, onlyOnLeader } from '../../machines/hsms/followed-clusters.js';
import { Callbacks } from '../../machines/peers/callbacks.js';
import type { ServedClusters } from '../clusters/startup.js';
import type { DaemonContext } from '../context.js';
import { readAddressBlock } from '../home/installation.js';
import type { Machine } from './machine.js';

/** Opens the clusters as the replica's endpoints use them, without connecting to the HSMs yet. */
export async function followClusters(
  context: DaemonContext,
  machine: Machine,
): Promise<ServedClusters & { start(): Promise<void> }> {
  const { config, store, secrets, log, cleanup, simulated } = context;
  const block = await readAddressBlock(store);
  if (!block) throw new KeyspanError('StoreCorrupt', 'The store has no installation.');
  const changes: ServedClusters['changes'] = new EventEmitter();
  const followed = await FollowedClusters.open({
    ...machine,
    home: config.home,
    secrets,
    log,
    block,
    regional: new Set(Object.values(config.regions)),
    callbacks: new Callbacks(machine.record.id, machine.server),
    changed: (cluster, hsm, state) => changes.emit('hsm', cluster, hsm, state),
    claimed: (cluster) => changes.emit('claimed', cluster),
  });
  const { clusters } = cleanup.use(followed);
  const present = (): RunningCluster[] =>
    clusters.all.filter(({ record }) => shownState(record, simulated()) !== 'DELETED');
  const { account, region } = clusters.own?.record ?? config;
  const start = async (): Promise<void> => {
    machine.followers.push(() => followed.idle());
    // the HSMs' ENIs close while this machine has no lease
    machine.lease.on('change', () => followed.applyViews());
    await followed.start();
  };
  const networks = { placement: onlyOnLeader };
  return { clusters, control: { present }, networks, block, changes, account, region, start };
}
