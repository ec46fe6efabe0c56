import type { ClusterSet, ServedClusters } from '../../cluster/clusters.js';
import { CloudHsmConnector } from '../../cluster/key-stores/cloudhsm-connector.js';
import { findDeletedCluster } from '../../cluster/records/deleted-clusters.js';
import { KeyspanError } from '../../core/errors.js';
import { unavailableError } from '../../core/errors/unavailable.js';
import type { KeyStoreConnectors } from '../../core/key-stores/connector.js';
import type { FindService } from '../../core/key-stores/endpoint-service.js';
import type { Vault, VaultDirectory } from '../../core/vault.js';
import type { CompletedRequests } from '../../websocket/idempotency.js';
import { removeRoleFolder } from '../../home/certificate-folders.js';
import { Kms, type KmsDependencies } from '../../aws/kms/kms.js';
import type { HsmServices } from '../clusters/startup.js';
import type { DaemonConfig } from '../config.js';
import { isFromHook } from '../../verdicts/recorder/hooks.js';
import type { DaemonContext } from '../context.js';
import { S3Service } from '../s3/s3-service.js';
import { readAttestationRoots } from './attestation-roots.js';
import { Callers } from '../../auth/callers.js';
import { Completions } from './completed-requests.js';
import { openExternalKeyStores } from './external-key-stores.js';
import { watchRevocations, type Revocations } from '../../auth/callers/revocations.js';
import { getTimeScale } from '../../core/tasks/required-waits.js';
import { DROPPING_NO_CLUSTER } from '../../core/recovery/default-cluster-advice.js';
import { diagnoseRequest, type DiagnosisParts } from '../../operator/diagnosis/key-troubles.js';

/** The services offered on a cluster's ENIs and on the AWS endpoint. */
export interface ClientServices {
  readonly kms: Kms;
  readonly callers: Callers;
  readonly revocations: Revocations;
  readonly installation: Pick<DaemonContext['config'], 'auth' | 'account'>;
  readonly completions?: CompletedRequests;
  readonly faults?: DaemonContext['faults'];
  /** present in the image that replaces LocalStack */
  readonly isFromHook?: typeof isFromHook;
  /** the ports on which the AWS endpoint listens */
  readonly awsPorts?: () => readonly number[];
}

/** The services of the daemon that makes the changes. Only it runs S3. */
export interface LeaderServices extends ClientServices {
  readonly completions: CompletedRequests;
  readonly s3: S3Service;
}

/** What differs between a follower and the daemon that makes the changes. */
interface RoleOptions extends Pick<KmsDependencies, 'forward' | 'listClusterSteps'> {
  readonly findService?: FindService;
}

/**
 * Opens KMS, with its callers and its connectors for each type of custom key store.
 * @throws KeyspanError KeyspanConfig
 */
export async function openKms(
  context: DaemonContext,
  {
    clusters,
    control,
    search,
    recovery,
    account,
    region,
  }: ServedClusters & Pick<DiagnosisParts, 'search' | 'recovery'>,
  cloudHsm: KeyStoreConnectors['AWS_CLOUDHSM'],
  { forward, findService, listClusterSteps }: RoleOptions,
): Promise<ClientServices> {
  const { config, store, sealer, secrets, clock, events, log, cleanup, deriveSecret } = context;
  const vaults = createVaultDirectory(clusters, config);
  const { certificate: ownCa } = await secrets.authority('operator');
  const external = openExternalKeyStores(config, {
    store,
    vaults,
    ownCa,
    monitors: context.proxies,
    findService,
  });
  cleanup.defer(() => external[Symbol.dispose]());
  // read it once now, so that an unreadable file fails startup
  readAttestationRoots(config.attestationRoots);
  const callerOptions = { ...config, store, sealer, account, region, real: () => clock.real() };
  const callers = cleanup.use(await Callers.open({ ...callerOptions, deriveSecret }));
  callers.directory.observeAlways(context.permissions);
  callers.directory.onNameFreed = (holder) => removeRoleFolder(context.config.home, holder);
  const kms: Kms = await Kms.open({
    diagnose: (call, keys) => diagnoseRequest({ kms, control, search, recovery }, call, keys),
    forward,
    waits: context.waits,
    timeScale: getTimeScale(config),
    listClusterSteps,
    collectUsage: context.collectUsage,
    store,
    sealer,
    clock,
    events,
    log,
    vaults: external.directory(vaults),
    identities: callers.directory,
    settings: config.kms,
    grantDelayMs: config.grantDelayMs,
    isStandIn: config.standIn !== undefined,
    attestationRoots: () => readAttestationRoots(config.attestationRoots),
    keyStores: {
      connectors: { AWS_CLOUDHSM: cloudHsm, EXTERNAL_KEY_STORE: external },
      timeScale: getTimeScale(config),
      isStarted: () => context.state() === 'READY',
    },
    jobs: { isHeld: () => clusters.all.some((one) => one.holdsKmsKeys && one.isStoreBehind) },
    faults: context.faults,
    step: async (name) => await clusters.own?.faults?.step(name),
  });
  cleanup.use(kms);
  // the leader's machine also has a follower's KMS
  if (!context.isUnlisted) context.proxies.follow(() => kms.listKeyStores(), context.simulated);
  const hooks = config.hookState !== undefined && { isFromHook };
  const revocations = cleanup.use(await watchRevocations(store));
  const installation = { auth: config.auth, account };
  return { kms, callers, revocations, installation, faults: context.faults, ...hooks };
}

/** Like `openKms`, for the daemon that makes the changes. */
export async function openKmsServices(
  context: DaemonContext,
  hsms: HsmServices,
): Promise<LeaderServices> {
  const cloudHsm = new CloudHsmConnector({
    clusters: () => hsms.control.present(),
    findRecord: async (id) =>
      hsms.clusters.get(id)?.record ?? (await findDeletedCluster(context.store, id)),
    findBackupSource: (id) => hsms.backups.find(id)?.cluster,
    placement: hsms.networks.placement,
    steady: context.steady,
  });
  const findService: FindService = async (owner, name) => {
    // EC2's code is loaded only when it is needed
    const services = await import('../../cluster/vpc/endpoint-services.js');
    const { networks } = await hsms.networks.open();
    return services.findService(await networks.read(owner), name);
  };
  const served = await openKms(context, hsms, cloudHsm, {
    findService,
    listClusterSteps: (id) => hsms.control.listSlowSteps((cluster) => cluster.id === id),
  });
  const { clusters, isNewCopy } = hsms;
  const { inventory } = served.kms;
  hsms.materialUses.follow((isWanted) =>
    inventory
      .findOwners(inventory.findMaterials(({ hsmKey }) => isWanted(hsmKey)))
      .map(({ key, materials }) => ({
        state: key.state,
        hsmKeys: materials.map(({ hsmKey }) => hsmKey),
      })),
  );
  const s3 = context.cleanup.use(new S3Service(context, { ...served, clusters, isNewCopy }));
  return { ...served, s3, completions: context.cleanup.use(await Completions.open(context)) };
}

/** New keys go to their region's cluster if it has one, or else to the default cluster. */
function createVaultDirectory(clusters: ClusterSet, { regions }: DaemonConfig): VaultDirectory {
  const byId = (id: string): Vault => {
    const cluster = clusters.get(id);
    if (cluster?.holdsKmsKeys) return cluster.vault;
    throw unavailableError('cluster-gone', new Error(`unknown vault ${id}`));
  };
  const own = (region: string): Vault => {
    const id = regions[region] ?? clusters.own?.id;
    if (id !== undefined) return byId(id);
    const message =
      'KMS needs the default cluster, which this installation does not have. ' +
      `Start Keyspan without --no-cluster. ${DROPPING_NO_CLUSTER}`;
    throw new KeyspanError('UnsupportedOperationException', message);
  };
  return { own, byId };
}
