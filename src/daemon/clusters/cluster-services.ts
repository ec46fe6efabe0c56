import { BackupSearch } from '../../cluster/backups/backup-search.js';
import { createRecovery, type Recovery } from '../../cluster/recovery/recovery.js';
import type { SimulatedTime } from '../../core/clock.js';
import { BackupJobs } from '../../cluster/control-plane/backup-jobs.js';
import { BackupRequests } from '../../cluster/control-plane/backup-requests.js';
import { Backups } from '../../cluster/backups/backups.js';
import { Clusters, type ClustersOptions } from '../../cluster/clusters.js';
import { ControlPlane } from '../../cluster/control-plane/control-plane.js';
import { MaterialUses } from '../../cluster/keys/material-uses.js';
import { createCluster } from '../../cluster/records/new-cluster.js';
import { freeEni, isSameEni, type Block } from '../../cluster/records/eni-addresses.js';
import type { Reservations } from '../../cluster/records/address-reservations.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import { Subnets } from '../../cluster/records/subnets.js';
import type { ClusterId } from '../../core/ids.js';
import type { Logger } from '../../core/logs/log.js';
import type { Sealer } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import type { Cleanup } from '../../core/tasks/cleanup.js';
import type { DaemonConfig } from '../config.js';
import { ensureAuthorities } from '../home/authorities.js';
import { leaveOriginalBlock, loadAddressBlock, readAddressBlock } from '../home/installation.js';
import { LazyNetworks } from './networks.js';
import { listRegionalClusters, requireRelated } from './region-clusters.js';
import { requireMode } from '../../settings/cluster-mode.js';
import { getEniIp } from '../../cluster/records/cluster.js';
import { getTimeScale } from '../../core/tasks/required-waits.js';

export interface ClusterServicesOptions
  extends SimulatedTime, Pick<ClustersOptions, 'changed' | 'repaired' | 'host' | 'waits'> {
  readonly config: DaemonConfig;
  readonly store: Store;
  readonly secrets: Secrets;
  readonly sealer: Sealer;
  readonly reservations: Reservations;
  /** called when a cluster receives its certificate */
  readonly claimed: (cluster: ClusterId) => void;
  readonly hsmAdded: () => void;
  readonly log: Logger;
  readonly cleanup: Cleanup;
}

/** The services for clusters and backups, including CloudHSM's control plane. */
export interface ClusterServices {
  readonly block: Block;
  /** whether this is the first start of a copy of a home */
  readonly isNewCopy: boolean;
  readonly clusters: Clusters;
  readonly control: ControlPlane;
  readonly networks: LazyNetworks;
  readonly backups: BackupRequests;
  readonly search: BackupSearch;
  readonly recovery: Recovery;
  readonly jobs: BackupJobs;
  readonly materialUses: MaterialUses;
}

/**
 * Opens these services. Creates the default cluster if it is
 * configured and missing.
 */
export async function openClusterServices(
  options: ClusterServicesOptions,
): Promise<ClusterServices> {
  const { config, store, secrets, sealer, simulated, steady, rewound, log, cleanup } = options;
  const time = { simulated, steady, rewound };
  const { home } = config;
  const timeScale = getTimeScale(config);
  await ensureAuthorities(store, secrets, config, log);
  const addresses = await loadAddresses(options);
  const { block } = addresses;
  const subnets = new Subnets(store, block, home.root, options.reservations);
  await subnets.renewReservations();
  const networks = cleanup.use(new LazyNetworks({ store, plain: subnets, block }));
  const backups = cleanup.use(await Backups.open({ home, store, secrets, sealer, ...time }));
  const search = new BackupSearch(backups, time);
  const materialUses = new MaterialUses();
  const wanted: { jobs?: BackupJobs } = {};
  await requireRelated(store, config.regions);
  const clusters = cleanup.use(
    await Clusters.open({
      home,
      store,
      secrets,
      log,
      steady,
      syncMs: config.keySyncSeconds * 1_000,
      faults: !store.isShared,
      block,
      regional: await listRegionalClusters(store, config.regions),
      host: options.host,
      waits: options.waits,
      changed: options.changed,
      repaired: options.repaired,
      materialUses,
      openBackup: (id) => backups.read(id),
      membersChanged: async (id) => await wanted.jobs?.takeForChange(id),
    }),
  );
  await Promise.all(clusters.all.map(({ mtls }) => mtls.load()));
  await placeClusters(clusters, addresses, options);
  const shared = { backups, search, materialUses, ...time, timeScale };
  const jobs = new BackupJobs({ ...shared, store, secrets, log, clusters: () => clusters.all });
  wanted.jobs = cleanup.use(jobs);
  const control = cleanup.use(
    new ControlPlane({
      clusters,
      backups,
      jobs,
      store,
      secrets,
      simulated,
      steady,
      timeScale,
      log,
      placement: networks.placement,
      quotas: { clusters: config.clustersPerRegion, hsms: config.hsmsPerRegion },
      allowsHsm1: config.allowHsm1,
      zonesWithoutCloudHsm: config.zonesWithoutCloudHsm,
      claimed: options.claimed,
      hsmAdded: options.hsmAdded,
    }),
  );
  const requests = new BackupRequests({ ...shared, clusters: () => control.present() });
  // first, because the control plane waits for changes that may be waiting for a backup
  cleanup.defer(() => jobs[Symbol.asyncDispose]());
  const recovery = createRecovery({ home, store, secrets, clusters, backups, search, jobs });
  const services = { clusters, control, networks, backups: requests, search, recovery, jobs };
  const isNewCopy = config.isCopy === true || addresses.hasMoved;
  return { ...services, materialUses, block, isNewCopy };
}

interface Addresses {
  readonly block: Block;
  /** whether this start has chosen the block */
  readonly isFirstStart: boolean;
  /** whether this start has left the block of the home from which this one was copied */
  readonly hasMoved: boolean;
}

async function loadAddresses({
  store,
  config,
  reservations,
}: ClusterServicesOptions): Promise<Addresses> {
  const isFirstStart = (await readAddressBlock(store)) === undefined;
  const hasMoved = await leaveOriginalBlock(store, config, reservations);
  return { block: await loadAddressBlock(store, config, reservations), isFirstStart, hasMoved };
}

async function placeClusters(
  clusters: Clusters,
  addresses: Addresses,
  options: ClusterServicesOptions,
): Promise<void> {
  const { block, isFirstStart, hasMoved } = addresses;
  // the default cluster of a copied home gets new addresses anyway
  if (block.mode === 'ports' && !isFirstStart) await moveEnis(clusters, block.bind);
  if (hasMoved) await moveOtherClusters(clusters, block);
  await ensureOwn(clusters, addresses, options);
}

/** In a copy, the HSMs of further clusters listen in its block, and keep their `EniIp`. */
async function moveOtherClusters(clusters: Clusters, block: Block): Promise<void> {
  for (const { members, clusterRecords } of clusters.all.filter((one) => one !== clusters.own)) {
    for (const member of members) {
      const to = await freeEni(block, clusters.takenEnis());
      member.record = await clusterRecords.changeHsm(member.id, (hsm) => ({
        ...hsm,
        eniIp: to.ip,
        eniPort: to.port,
        privateIp: getEniIp(hsm),
      }));
    }
  }
}

/**
 * Lets all HSMs listen on the block's address. Each keeps the `EniIp` that the API shows, because
 * clients have it in their configuration.
 */
async function moveEnis(clusters: Clusters, address: string): Promise<void> {
  for (const { members, clusterRecords } of clusters.all) {
    for (const member of members.filter(({ record }) => record.eniIp !== address)) {
      member.record = await clusterRecords.changeHsm(member.id, (hsm) => ({
        ...hsm,
        eniIp: address,
        privateIp: getEniIp(hsm),
      }));
    }
  }
}

async function ensureOwn(
  clusters: Clusters,
  { block, isFirstStart, hasMoved }: Addresses,
  { config, store, secrets, simulated, log }: ClusterServicesOptions,
): Promise<void> {
  const { account, region, hsms, hsmsGiven, ownCluster, fips } = config;
  const { own } = clusters;
  if (own || !ownCluster) requireMode(fips, own && { fips: own.record.mode === 'FIPS' });
  if (own && hsmsGiven && hsms !== own.members.length) {
    log.warn(
      { hsms: own.members.length },
      'the cluster already exists, so its number of HSMs is left unchanged',
    );
  }
  // a home has a cluster at its first start only if it is a copy
  const isCopy = isFirstStart || hasMoved;
  if (own) await separateAddresses(own, clusters, { block, log, isCopy });
  if (own || !ownCluster) return;
  clusters.checkCapacity(hsms);
  const wanted = { account, region, hsms, block, taken: clusters.takenEnis(), nowMs: simulated() };
  await clusters.openCluster(await createCluster(store, secrets, { ...wanted, fips }));
}

/**
 * The HSMs of a copied home have the addresses of the original's, and in a home of 0.3.0 the
 * default cluster may have those of other HSMs. It is the default cluster that moves, because
 * clients of the others keep the addresses in their configuration.
 */
async function separateAddresses(
  own: RunningCluster,
  clusters: Clusters,
  { block, log, isCopy }: { block: Block; log: Logger; isCopy: boolean },
): Promise<void> {
  // it will be signed again, for the new addresses
  if (isCopy) await own.changeRecord((record) => ({ ...record, certificate: null }));
  for (const member of own.members) {
    const from = { ip: member.record.eniIp, port: member.record.eniPort };
    const taken = clusters.takenEnis();
    if (!isCopy && taken.filter((eni) => isSameEni(eni, from)).length < 2) continue;
    const to = await freeEni(block, taken);
    member.record = await own.clusterRecords.changeHsm(member.id, (hsm) => ({
      ...hsm,
      eniIp: to.ip,
      eniPort: to.port,
    }));
    if (!isCopy)
      log.warn({ hsm: member.id, from, to }, 'an HSM was moved because another has its address');
  }
}
