import { Events } from '../audit/events.js';
import type { Clusters } from '../cluster/clusters.js';
import { CloudHsmConnector } from '../cluster/key-stores/cloudhsm-connector.js';
import type { ControlPlane } from '../cluster/control-plane/control-plane.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import { Secrets } from '../cluster/records/secrets.js';
import type { Clock } from '../core/clock.js';
import { readVersion } from '../core/package-file.js';
import { KeyspanError } from '../core/errors.js';
import { isLoopback } from '../core/system/server.js';
import type { ClusterId, HsmId, HsmKeyId } from '../core/ids.js';
import type { Logger } from '../core/system/log.js';
import type { Vault, VaultDirectory } from '../core/vault.js';
import { AdminServer, type AdminHandlers } from '../front/operator/admin.js';
import { policyHandlers } from '../front/operator/policy-actions.js';
import { backupHandlers } from '../front/operator/backup-actions.js';
import { clockHandlers } from '../front/operator/clock-actions.js';
import { credentialHandlers } from '../front/operator/credential-actions.js';
import { DataPlane } from '../front/hsm-users/data-plane.js';
import { MetricsServer } from '../front/operator/metrics.js';
import type { P11Endpoint } from '../front/p11-rpc/endpoint.js';
import type { Intent } from '../hsm/supervision/lifecycle.js';
import type {
  CredentialsDocument,
  DiscardedCopies,
  HsmState,
  HsmStatus,
  InstallationStatus,
} from '../protocol/keyspan/admin.js';
import type { KmsDependencies } from '../kms/kms.js';
import { Sealer } from '../store/sealed.js';
import type { Store } from '../store/store.js';
import type { ExternalKeyStores } from '../xks/external-key-stores.js';
import { openAudit } from './audit-anchor.js';
import type { AwsEndpoint } from './aws.js';
import { CustomerEnis } from './customer-enis.js';
import { openClusterServices, type ClusterServices } from './cluster-services.js';
import type { DaemonConfig } from './config.js';
import { issueCertificate } from './client-certificates.js';
import { faultHandlers } from './fault-handlers.js';
import { openExternalKeyStores } from './external-key-stores.js';
import { openKmsServices, type ClientServices } from './kms-services.js';
import { OperatorClock } from './operator-clock.js';
import { getPkcs11SocketPath } from './group-socket.js';
import { openHome, type OpenedHome } from './open-home.js';
import { InstallationEnis } from './installation-enis.js';
import { openPkcs11 } from './pkcs11.js';
import { XksEndpoint } from './xks/endpoint.js';
import { clusterMetrics } from './cluster-metrics.js';
import { seedHandlers, applySeed, type SeedTarget } from './seed/apply-seed.js';
import { snapshotHandlers, type SnapshotHandlers } from './snapshots/snapshot-handlers.js';
import { ownUsers, collectStatus } from './status.js';

/** How long `up` waits for the remaining HSMs once enough are active. */
const SETTLE_MS = 5_000;

/** The daemon, which creates and connects all services. */
export class Daemon implements AsyncDisposable {
  readonly #config: DaemonConfig;
  readonly #log: Logger;
  readonly #version = readVersion();
  readonly #cleanup: (() => PromiseLike<void> | void)[] = [];
  /** aborted to stop the daemon */
  readonly #ending: AbortController;
  #parts!: ClusterServices;
  #clusters!: Clusters;
  #control!: ControlPlane;
  #clock!: OperatorClock;
  #secrets!: Secrets;
  #events!: Events;
  #dataPlane!: DataPlane;
  #services: ClientServices | undefined;
  #ownEnis!: InstallationEnis;
  #customerEnis: CustomerEnis | undefined;
  #aws: AwsEndpoint | undefined;
  #pkcs11!: P11Endpoint;
  #xks!: XksEndpoint;
  #metricsUrl: string | undefined;
  #state: 'STARTING' | 'READY' | 'STOPPING' = 'STARTING';

  private constructor(config: DaemonConfig, log: Logger, ending: AbortController) {
    this.#config = config;
    this.#log = log;
    this.#ending = ending;
  }

  /**
   * Starts the daemon and returns once it is serving requests.
   * @param ending aborted to stop the daemon, either by the daemon or by the caller
   * @param opening the home, if the caller has already started opening it
   */
  static async start(
    config: DaemonConfig,
    log: Logger,
    ending: AbortController,
    opening: Promise<OpenedHome> = openHome(config),
  ): Promise<Daemon> {
    const daemon = new Daemon(config, log, ending);
    try {
      await daemon.#start(opening);
      return daemon;
    } catch (error) {
      await daemon[Symbol.asyncDispose]();
      throw error;
    }
  }

  async #start(opening: Promise<OpenedHome>): Promise<void> {
    const config = this.#config;
    const { home } = config;
    const { parts, cleanup } = await opening;
    this.#cleanup.push(...cleanup);
    if ('error' in parts) throw parts.error;
    const { key, store, seed } = parts;
    if (config.eniMode === 'ports' && !isLoopback(config.bind)) {
      this.#log.warn({ bind: config.bind }, 'the HSMs are reachable from other machines');
    }
    const sealer = new Sealer(key);
    this.#secrets = new Secrets(store, sealer);
    const clock = await OperatorClock.open(store);
    this.#cleanup.push(() => clock[Symbol.asyncDispose]());
    this.#clock = clock;
    const audit = await openAudit({ home, store, sealer, log: this.#log });
    this.#cleanup.push(() => audit[Symbol.asyncDispose]());
    this.#events = new Events(audit, clock);
    await this.#openClusters(store, sealer);
    await this.#openXks(store, sealer);
    await Promise.all(this.#clusters.all.map((cluster) => cluster.start()));
    await this.#openAdmin(store);
    await this.#openPkcs11();
    const served = await this.#openKms({ store, sealer, clock });
    // with a seed, clients are accepted only after it has been applied
    if (!seed) this.#acceptClients(served);
    const others = this.#otherClustersReady();
    if (this.#clusters.own) await this.#ready(this.#clusters.own);
    if (seed) {
      // the seed's keys may belong in a region's cluster
      if (Object.keys(config.regions).length > 0) await others;
      await applySeed(seed, this.#seedTarget(served));
      this.#acceptClients(served);
    }
    await this.#ownEnis.open();
    await this.#xks.listen();
    await others;
    this.#state = 'READY';
    this.#parts.jobs.start();
    served.kms.jobs.start();
    clock.onMove(() => {
      this.#parts.jobs.wake();
      served.kms.jobs.wake();
    });
    this.#events.daemonEvent({ step: 'started', version: this.#version, pid: process.pid });
  }

  async #openClusters(store: Store, sealer: Sealer): Promise<void> {
    const parts = await openClusterServices(
      {
        config: this.#config,
        store,
        sealer,
        secrets: this.#secrets,
        log: this.#log,
        simulated: () => this.#clock.simulated(),
        claimed: (cluster) => this.#customerEnis?.claimed(cluster),
        changed: (cluster, hsm, state) => this.#hsmChanged(cluster, hsm, state),
        repaired: (cluster, hsm, repair) => this.#events.repairEvent({ cluster, hsm, ...repair }),
      },
      this.#cleanup,
    );
    this.#parts = parts;
    this.#clusters = parts.clusters;
    this.#control = parts.control;
    this.#dataPlane = new DataPlane({
      findCluster: (id) => this.#control.find(id),
      activated: (id) => this.#control.activated(id),
      secrets: this.#secrets,
      events: this.#events,
    });
    this.#ownEnis = new InstallationEnis({
      cluster: () => this.#clusters.own,
      block: parts.block,
      secrets: this.#secrets,
      dataPlane: this.#dataPlane,
      events: this.#events,
      log: this.#log,
    });
  }

  /**
   * Starts accepting clients by opening the ENIs of all active HSMs, without waiting for the
   * others.
   */
  #acceptClients(served: ClientServices): void {
    this.#services = served;
    const enis = this.#ownEnis;
    this.#cleanup.push(() => enis[Symbol.asyncDispose]());
    enis.admit({ served, pkcs11: this.#pkcs11 });
    const claimed = new CustomerEnis({
      clusters: this.#clusters,
      secrets: this.#secrets,
      served,
      dataPlane: this.#dataPlane,
      pkcs11: this.#pkcs11,
      events: this.#events,
      log: this.#log,
    });
    this.#customerEnis = claimed;
    this.#cleanup.push(() => claimed[Symbol.asyncDispose]());
  }

  async #ready(cluster: RunningCluster): Promise<void> {
    const { startTimeoutMs: timeoutMs } = this.#config;
    await cluster.ready({ timeoutMs, settleMs: SETTLE_MS, signal: this.#ending.signal });
    await cluster.abandonLeftIntents();
  }

  /** Waits for the other clusters. Their failures do not prevent startup. */
  async #otherClustersReady(): Promise<void> {
    const others = this.#clusters.all.filter((cluster) => cluster !== this.#clusters.own);
    const outcomes = await Promise.allSettled(others.map((cluster) => this.#ready(cluster)));
    for (const outcome of outcomes) {
      if (outcome.status === 'fulfilled') continue;
      this.#log.warn({ err: outcome.reason as unknown }, 'a cluster is not ready yet');
    }
  }

  #seedTarget(served = this.#services): SeedTarget {
    const parts = { served, own: this.#clusters.own?.record, config: this.#config };
    const { signal } = this.#ending;
    return { ...parts, clock: this.#clock, signal, log: this.#log, events: this.#events };
  }

  /**
   * The cluster that backs KMS.
   * @throws KeyspanError KeyspanRefused if there is none
   */
  get #cluster(): RunningCluster {
    const { own } = this.#clusters;
    if (own) return own;
    throw new KeyspanError('KeyspanRefused', 'This installation has no cluster of its own.');
  }

  /** @throws KeyspanError KeyspanUsage for an unknown HSM */
  #findClusterWithHsm(hsm: string): RunningCluster {
    const cluster = this.#clusters.withHsm(hsm);
    if (cluster) return cluster;
    throw new KeyspanError('KeyspanUsage', `unknown HSM ${hsm}`);
  }

  /** The vault for new KMS keys of a region. */
  #ownVault(region: string): Vault {
    const id = this.#config.regions[region] ?? this.#clusters.own?.id;
    if (id !== undefined) return this.#vault(id);
    throw new KeyspanError('VaultUnavailable', 'this installation has no cluster of its own');
  }

  #vaults(): VaultDirectory {
    return { own: (region) => this.#ownVault(region), byId: (id) => this.#vault(id) };
  }

  #vault(id: string): Vault {
    const cluster = this.#clusters.get(id);
    if (cluster?.holdsKmsKeys) return cluster.vault;
    throw new KeyspanError('VaultUnavailable', `unknown vault ${id}`);
  }

  #hsmChanged(cluster: ClusterId, hsm: HsmId, state: HsmState | undefined): void {
    const to = state ?? 'REMOVED';
    this.#events.hsmStateEvent({ cluster, hsm, from: this.#shown.get(hsm) ?? '', to });
    if (state) this.#shown.set(hsm, state);
    else this.#shown.delete(hsm);
    if (state === 'ACTIVE') this.#control.hsmActive(cluster);
    this.#customerEnis?.changed(cluster, hsm, state);
    if (cluster !== this.#clusters.own?.id) return;
    this.#ownEnis.changed(hsm, state);
  }

  /** the last reported state of each HSM */
  readonly #shown = new Map<HsmId, HsmState>();

  /** Builds KMS's connectors for each type of custom key store. */
  #keyStores(external: ExternalKeyStores): NonNullable<KmsDependencies['keyStores']> {
    const clusters = (): readonly RunningCluster[] => this.#control.present();
    const simulated = (): number => this.#clock.simulated();
    const cloudHsm = new CloudHsmConnector({ clusters, simulated });
    const connectors = { AWS_CLOUDHSM: cloudHsm, EXTERNAL_KEY_STORE: external };
    const isStarted = (): boolean => this.#state === 'READY';
    return { connectors, timeScale: this.#config.timeScale, isStarted };
  }

  /** Opens KMS while the HSM processes are starting, so that it does not delay startup. */
  async #openKms(parts: { store: Store; sealer: Sealer; clock: Clock }): Promise<ClientServices> {
    const vaults = this.#vaults();
    const { certificate: ownCa } = await this.#secrets.authority('operator');
    const used = { ...parts, vaults, ownCa, log: this.#log };
    const external = openExternalKeyStores(this.#config, used);
    this.#cleanup.push(() => external[Symbol.dispose]());
    const { aws, ...served } = await openKmsServices(
      {
        ...this.#config,
        ...parts,
        control: this.#control,
        backups: this.#parts.backups,
        secrets: this.#secrets,
        isReady: () => this.#state === 'READY' && this.#clusters.own?.isServing !== false,
        vaults: external.directory(vaults),
        keyStores: this.#keyStores(external),
        account: this.#clusters.own?.record.account ?? this.#config.account,
        region: this.#clusters.own?.record.region ?? this.#config.region,
        jobs: {
          isHeld: () => this.#clusters.all.some((one) => one.holdsKmsKeys && one.isStoreBehind),
        },
        step: async (name) => await this.#clusters.own?.faults?.step(name),
        events: this.#events,
        log: this.#log,
      },
      this.#cleanup,
    );
    this.#aws = aws;
    return served;
  }

  async #openPkcs11(): Promise<void> {
    const endpoint = await openPkcs11({
      config: this.#config,
      clusters: () => this.#clusters.all,
      secrets: this.#secrets,
      events: this.#events,
      log: this.#log,
      version: this.#version,
      simulated: () => this.#clock.simulated(),
    });
    this.#cleanup.push(() => endpoint[Symbol.asyncDispose]());
    this.#pkcs11 = endpoint;
  }

  async #openXks(store: Store, sealer: Sealer): Promise<void> {
    const parts = { store, sealer, secrets: this.#secrets, clock: this.#clock };
    const told = { events: this.#events, log: this.#log, version: this.#version };
    const cluster = (): RunningCluster => this.#cluster;
    this.#xks = await XksEndpoint.open({ config: this.#config, cluster, ...parts, ...told });
    this.#cleanup.push(() => this.#xks[Symbol.asyncDispose]());
  }

  async #openAdmin(store: Store): Promise<void> {
    const { metrics } = this.#events;
    metrics.addSource(() => clusterMetrics(this.#clusters.all));
    const inflight = (): number =>
      [this.#ownEnis, this.#customerEnis, this.#aws, this.#xks].reduce(
        (sum, endpoint) => sum + (endpoint?.inflight ?? 0),
        0,
      );
    metrics.addSource(() => [{ name: 'keyspan_inflight_requests', value: inflight() }]);
    const snapshots = snapshotHandlers({
      store,
      clusters: () => this.#control.present(),
      kms: () => this.#services?.kms,
      events: this.#events,
      cleanup: this.#cleanup,
    });
    const handlers = { ...this.#handlers(), ...snapshots };
    const endpoint = new AdminServer({ handlers, metrics, log: this.#log });
    await endpoint.listen(this.#config.home.adminSocket);
    this.#cleanup.push(() => endpoint[Symbol.asyncDispose]());
    const { metricsPort } = this.#config;
    if (metricsPort === undefined) return;
    const metricsServer = new MetricsServer(metrics, this.#log);
    this.#metricsUrl = await metricsServer.listen(metricsPort);
    this.#cleanup.push(() => metricsServer[Symbol.asyncDispose]());
  }

  #handlers(): Omit<AdminHandlers, keyof SnapshotHandlers> {
    const { home } = this.#config;
    const want = (intent: Intent) => (params: { id: string }) => this.#want(params.id, intent);
    return {
      ...this.#dataPlane.operator(),
      ...backupHandlers({
        backups: this.#parts.backups,
        events: this.#events,
        simulated: () => this.#clock.simulated(),
        account: this.#clusters.own?.record.account ?? this.#config.account,
        region: this.#config.region,
      }),
      ...policyHandlers(() => this.#services, this.#config.region),
      ...clockHandlers(
        this.#clock,
        this.#events,
        async () => await this.#services?.kms.jobs.runDueJobs(),
      ),
      ...credentialHandlers({
        callers: () => this.#services?.callers,
        account: this.#clusters.own?.record.account ?? this.#config.account,
        events: this.#events,
      }),
      ...this.#xks.handlers(),
      ...seedHandlers(() => this.#seedTarget()),
      Status: () => this.status(),
      Credentials: () => this.#credentials(),
      AuditHead: async () => this.#events.auditHead,
      Shutdown: async () => {
        setImmediate(() => this.#ending.abort());
        return { pid: process.pid };
      },
      HsmStart: want('run'),
      HsmResume: want('run'),
      HsmStop: want('stop'),
      HsmKill: want('kill'),
      HsmPause: want('pause'),
      HsmCrash: async ({ id }) => {
        this.#findClusterWithHsm(id).crash(id);
        return await this.#hsmStatus(id);
      },
      HsmAdd: async ({ az }) => {
        const member = await this.#cluster.membership.add(az);
        return await this.#changed('hsm add', member.id);
      },
      HsmRemove: async ({ id }) => {
        await this.#findClusterWithHsm(id).membership.remove(id as HsmId);
        this.#events.operatorEvent({ action: 'hsm remove', target: id });
        return { id };
      },
      HsmReplace: async ({ id }) => {
        const member = await this.#findClusterWithHsm(id).membership.replace(id as HsmId);
        return await this.#changed('hsm replace', member.id);
      },
      HsmWipe: async ({ id }) => {
        const member = await this.#findClusterWithHsm(id).membership.wipe(id as HsmId);
        return await this.#changed('hsm wipe', member.id);
      },
      ...faultHandlers(() => this.#cluster, this.#clusters),
      StoreAdopt: async () => {
        await this.#cluster.adoptStore();
        this.#events.operatorEvent({ action: 'store adopt' });
        return await this.status();
      },
      ClusterCheck: ({ repair }) => this.#cluster.check(repair),
      ClusterDiscardUnknown: ({ keys }) => this.#discardUnknown(keys),
      IssueCertificate: (params) =>
        issueCertificate({ home, secrets: this.#secrets, events: this.#events }, params),
    };
  }

  async #want(id: string, intent: Intent): Promise<HsmStatus> {
    await this.#findClusterWithHsm(id).setIntent(id, intent);
    return await this.#changed(`hsm ${intent}`, id);
  }

  async #discardUnknown(keys?: readonly HsmKeyId[]): Promise<DiscardedCopies> {
    const outcome = await this.#cluster.unknown.discard(keys);
    const cluster = this.#cluster.id;
    for (const { hsm, key } of outcome.discarded) {
      this.#events.keyEvent({ cluster, key, hsm, step: 'discarded' });
    }
    const target = keys?.length === 1 ? keys[0] : undefined;
    this.#events.operatorEvent({ action: 'cluster discard-unknown', target });
    return outcome;
  }

  async #changed(action: string, id: string): Promise<HsmStatus> {
    this.#events.operatorEvent({ action, target: id });
    return await this.#hsmStatus(id);
  }

  async #hsmStatus(id: string): Promise<HsmStatus> {
    const status = (await this.#findClusterWithHsm(id).status()).find((hsm) => hsm.id === id);
    if (!status) throw new KeyspanError('KeyspanUsage', `unknown HSM ${id}`);
    return status;
  }

  async status(): Promise<InstallationStatus> {
    return await collectStatus({
      config: this.#config,
      version: this.#version,
      state: this.#state,
      own: this.#clusters.own,
      clusters: this.#control.present(),
      nowMs: this.#clock.simulated(),
      eniMode: this.#ownEnis.mode,
      endpoints: {
        websocket: this.#ownEnis.urls(),
        ...(this.#aws?.endpoints ?? { aws: '' }),
        pkcs11: getPkcs11SocketPath(this.#config),
        ...(this.#metricsUrl !== undefined && { metrics: this.#metricsUrl }),
        ...(this.#xks.url !== undefined && { xks: this.#xks.url }),
      },
    });
  }

  async #credentials(): Promise<CredentialsDocument> {
    if (!this.#aws) throw new KeyspanError('KeyspanRefused', 'The installation is still starting.');
    const users = this.#clusters.own && (await ownUsers(this.#clusters.own, this.#secrets));
    return { ...users, rootAccessKey: this.#aws.rootAccessKey() };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#state = 'STOPPING';
    for (const step of this.#cleanup.splice(0).reverse()) {
      try {
        await step();
      } catch (error) {
        this.#log.error({ err: error }, 'a service could not be stopped cleanly');
      }
    }
  }
}
