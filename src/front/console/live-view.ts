import type { Events } from '../../audit/events.js';
import type { Clusters } from '../../cluster/clusters.js';
import type { Member } from '../../cluster/records/member.js';
import { monotonic } from '../../core/clock.js';
import type { ClusterStatus, HsmStatus, InstallationStatus } from '../../protocol/keyspan/admin.js';
import type { LoadStatus } from '../../protocol/keyspan/console-actions.js';
import type {
  LiveCluster,
  LiveFrame,
  LiveHsm,
  StateChange,
} from '../../protocol/keyspan/console-frames.js';
import { RequestSampler, withNewest } from './request-sampler.js';

export interface LiveSources {
  readonly clusters: Pick<Clusters, 'get'>;
  readonly events: Pick<Events, 'watchRequests'>;
  readonly status: () => Promise<InstallationStatus>;
  readonly load: () => LoadStatus | undefined;
  readonly simulated: () => number;
}

/** The rate of a counter, over about the last second. */
class Rate {
  #readings: { readonly atMs: number; readonly count: number }[] = [];

  read(count: number): number {
    const atMs = monotonic();
    while (atMs - (this.#readings[1]?.atMs ?? atMs) > RATE_WINDOW_MS) this.#readings.shift();
    const [first] = this.#readings;
    this.#readings.push({ atMs, count });
    if (!first || atMs === first.atMs) return 0;
    return Math.max(0, Math.round(((count - first.count) * 1_000) / (atMs - first.atMs)));
  }
}

const RATE_WINDOW_MS = 900;

/** Watches the installation while a page is open, and describes it in frames. */
export class LiveView implements Disposable {
  readonly #sources: LiveSources;
  readonly #sampler = new RequestSampler();
  readonly #rate = new Rate();
  /** `polls` counts the console's own status requests, which are not load */
  readonly #hsms = new WeakMap<Member, { readonly rate: Rate; polls: number }>();
  #changes: readonly StateChange[] = [];
  #status: InstallationStatus | undefined;
  #refreshing: Promise<void> | undefined;

  constructor(sources: LiveSources) {
    this.#sources = sources;
    sources.events.watchRequests((request) => this.#sampler.observe(request));
  }

  noteChange(hsm: string, state: StateChange['state']): void {
    this.#changes = withNewest(this.#changes, { atMs: Date.now(), hsm, state });
    if (state === 'REMOVED') this.#sampler.forget(hsm);
  }

  /** Asks the HSMs for their status. Frames do not wait for this, because an HSM may hang. */
  refresh(): Promise<void> {
    return (this.#refreshing ??= this.#fetchStatus().finally(() => (this.#refreshing = undefined)));
  }

  /** Returns undefined until the first refresh has finished. */
  takeFrame(): LiveFrame | undefined {
    if (!this.#status) return undefined;
    const { state, version, home, region, account, cluster: own, clusters } = this.#status;
    const { machine, machines, warnings } = this.#status;
    const sampler = this.#sampler;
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
      clusters: (own ? [own, ...clusters] : clusters).flatMap((one) => this.#describe(one, own)),
      traffic: { ...sampler.endFrame(), rate: this.#rate.read(sampler.count) },
      requests: sampler.requests,
      failovers: sampler.failovers,
      changes: this.#changes,
      load: this.#sources.load(),
    };
  }

  [Symbol.dispose](): void {
    this.#sources.events.watchRequests(undefined);
  }

  async #fetchStatus(): Promise<void> {
    const status = await this.#sources.status();
    for (const { id, hsms } of [...status.clusters, ...(status.cluster ? [status.cluster] : [])]) {
      for (const member of this.#sources.clusters.get(id)?.members ?? []) {
        const hasAnswered = hsms.some((hsm) => hsm.id === member.id && hsm.keys !== null);
        if (hasAnswered) this.#track(member).polls += 1;
      }
    }
    this.#status = status;
  }

  #track(member: Member): { readonly rate: Rate; polls: number } {
    const tracked = this.#hsms.get(member) ?? { rate: new Rate(), polls: 0 };
    this.#hsms.set(member, tracked);
    return tracked;
  }

  #describe(status: ClusterStatus, own: ClusterStatus | undefined): LiveCluster[] {
    const cluster = this.#sources.clusters.get(status.id);
    if (!cluster) return [];
    const hsms = status.hsms.flatMap((hsm) => {
      const member = cluster.members.find(({ id }) => id === hsm.id);
      return member ? [this.#describeHsm(hsm, member)] : [];
    });
    const zones = new Set([...Object.keys(cluster.record.subnets), ...hsms.map(({ az }) => az)]);
    return [{ ...status, isOwn: status === own, zones: [...zones].sort(), hsms }];
  }

  #describeHsm(hsm: HsmStatus, member: Member): LiveHsm {
    const { state, requestCount } = member.supervisor;
    const { rate, polls } = this.#track(member);
    const measured = {
      rate: rate.read(requestCount - polls),
      latency: this.#sampler.readLatency(hsm.id),
    };
    return state === 'ACTIVE' ? { ...hsm, state, ...measured } : { ...hsm, state, rate: 0 };
  }
}
