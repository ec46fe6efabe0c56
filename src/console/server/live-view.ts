import type { ClusterSet } from '../../cluster/clusters.js';
import type { ResourceTags } from '../../cluster/records/resource-tags.js';
import { LIMITS } from '../../core/limits.js';
import type { ClusterStatus, InstallationStatus } from '../../protocol/keyspan/operator.js';
import { describeTokenLosses } from '../../protocol/keyspan/token-loss.js';
import type { LoadStatus } from '../../protocol/keyspan/console-actions.js';
import type {
  LiveCluster,
  LiveFrame,
  LiveHsm,
  StateChange,
} from '../../protocol/console/frames.js';
import { withNewest } from './request-sampler.js';
import { NO_ACTIVITY, type TrafficReading } from './traffic-meter.js';

export interface LiveSources {
  readonly clusters: Pick<ClusterSet, 'get' | 'all'>;
  readonly tags: Pick<ResourceTags, 'of'>;
  readonly readTraffic: () => TrafficReading;
  readonly status: () => Promise<InstallationStatus>;
  readonly load: () => LoadStatus | undefined;
  readonly simulated: () => number;
}

/** Watches the installation while a page is open, and describes it in frames. */
export class LiveView {
  readonly #sources: LiveSources;
  #changes: readonly StateChange[] = [];
  #status: InstallationStatus | undefined;
  #refreshing: Promise<void> | undefined;
  /** the `Name` tags, by cluster id */
  #names = new Map<string, string | undefined>();
  #isReadingNames = false;

  constructor(sources: LiveSources) {
    this.#sources = sources;
  }

  noteChange(change: Omit<StateChange, 'atMs'>): void {
    this.#changes = withNewest(this.#changes, { atMs: Date.now(), ...change });
  }

  /** Asks the HSMs for their status. Frames do not wait for this, because an HSM may hang. */
  refresh(): Promise<void> {
    void this.#readNames();
    return (this.#refreshing ??= this.#sources
      .status()
      .then((status) => void (this.#status = status))
      .finally(() => (this.#refreshing = undefined)));
  }

  /** Returns undefined until the first refresh has finished. */
  takeFrame(): LiveFrame | undefined {
    if (!this.#status) return undefined;
    const { state, version, home, region, account, cluster: own, clusters } = this.#status;
    const { machine, machines, warnings, keyStores = [], tokens, endpoints } = this.#status;
    const failed = keyStores.filter((store) => store.state === 'FAILED');
    const reading = this.#sources.readTraffic();
    const all = own ? [own, ...clusters] : clusters;
    const atMs = Date.now();
    return {
      state,
      version,
      home,
      region,
      account,
      machine,
      machines,
      warnings,
      atMs,
      offsetMs: this.#sources.simulated() - atMs,
      clusters: all.flatMap((one) => this.#describe({ ...one, isOwn: one === own }, reading)),
      failedKeyStores: failed.slice(0, LIMITS.console_recent_max),
      keyTroubles: this.#status.keyTroubles?.slice(0, LIMITS.console_recent_max),
      tokenLosses: tokens && describeTokenLosses(tokens).slice(0, LIMITS.console_recent_max),
      xksProxy: endpoints.xks,
      changes: this.#changes,
      load: this.#sources.load(),
    };
  }

  /** The status does not wait for this, because a machine may be cut off from the store. */
  async #readNames(): Promise<void> {
    if (this.#isReadingNames) return;
    this.#isReadingNames = true;
    const { tags, clusters } = this.#sources;
    const names = clusters.all.map(async ({ id }) => {
      const name = await tags.of(id).then(
        (all) => all.find(({ key }) => key === 'Name')?.value,
        () => this.#names.get(id),
      );
      return [id, name] as const;
    });
    this.#names = new Map(await Promise.all(names));
    this.#isReadingNames = false;
  }

  #describe(
    status: ClusterStatus & { isOwn: boolean },
    { hsms: loads, clusters }: TrafficReading,
  ): LiveCluster[] {
    const cluster = this.#sources.clusters.get(status.id);
    if (!cluster) return [];
    const hsms = status.hsms.flatMap((hsm): LiveHsm[] => {
      const state = cluster.members.find(({ id }) => id === hsm.id)?.supervisor.state;
      return state ? [{ ...hsm, state, rate: 0, ...(state === 'ACTIVE' && loads[hsm.id]) }] : [];
    });
    const zones = new Set([...Object.keys(cluster.record.subnets), ...hsms.map(({ az }) => az)]);
    const keyStore = this.#status?.keyStores?.find((one) => one.cluster === status.id)?.name;
    const activity = clusters[status.id] ?? NO_ACTIVITY;
    return [
      {
        ...status,
        ...activity,
        isForKms: cluster.holdsKmsKeys,
        name: this.#names.get(status.id),
        sourceBackup: cluster.record.sourceBackupId ?? undefined,
        keyStore,
        zones: [...zones].sort(),
        hsms,
      },
    ];
  }
}
