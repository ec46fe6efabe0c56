import type { Clusters } from '../../cluster/clusters.js';
import { OBJECT_PURPOSE, USER_PURPOSE } from '../../cluster/keys/key-ledger.js';
import type { Member } from '../../cluster/records/member.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import { isExpected } from '../../cluster/sessions/wait-for-hsm.js';
import type { Write } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import type { HsmKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { SharedRead } from '../../core/tasks/shared-read.js';
import type { MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import { KEYSPACE } from '../../store/keyspace.js';
import { readAll } from '../../store/scan.js';
import type { Term } from '../leases/term.js';
import { LEADER_VIEW, type LeaderView, type HsmView } from '../records/records.js';

/** What has happened in a cluster since its last view. */
interface Unpublished {
  readonly keys: Set<HsmKeyId>;
  readonly users: Map<string, boolean>;
}

/** Whether HSM users can find this key, as opposed to one of KMS or a partition's file. */
export function isUserObject({ ledger }: Pick<RunningCluster, 'ledger'>, id: HsmKeyId): boolean {
  const purpose = ledger.get(id)?.purpose;
  return purpose === USER_PURPOSE || purpose === OBJECT_PURPOSE;
}

/** Tells the followers, through the store, which HSMs they may use for which keys. */
export class ViewPublisher implements Disposable {
  readonly #term: Term;
  readonly #clusters: Clusters;
  readonly #published: Map<string, LeaderView>;
  readonly #unpublished = new WeakMap<RunningCluster, Unpublished>();
  readonly #publishing = new SharedRead<void>();
  readonly #timer: NodeJS.Timeout;

  private constructor(term: Term, clusters: Clusters, views: Map<string, LeaderView>, log: Logger) {
    this.#term = term;
    this.#clusters = clusters;
    this.#published = views;
    // for changes that no request waits for, such as an HSM that comes back
    this.#timer = setInterval(() => {
      if (this.#publishing.isRunning) return;
      this.publish().catch((err: unknown) => log.debug({ err }, 'a view was not published'));
    }, LIMITS.machine_retry_ms);
  }

  /**
   * Call it once the clusters have started. Until then the previous leader's views stay in force,
   * so that followers keep using their HSMs.
   */
  static async start(term: Term, clusters: Clusters, log: Logger): Promise<ViewPublisher> {
    const entries = await readAll(term.store, KEYSPACE.machineViews);
    const views = new Map(entries.map((entry) => [entry.key, LEADER_VIEW.decode(entry)]));
    return new ViewPublisher(term, clusters, views, log);
  }

  /** Commits the views that have changed. */
  publish(): Promise<void> {
    return this.#publishing.run(async () => {
      const gone = new Set(this.#published.keys());
      for (const cluster of this.#clusters.all) {
        gone.delete(KEYSPACE.machineView(cluster.id));
        await this.#publish(cluster);
      }
      for (const key of gone) {
        await this.#commit({ op: 'delete', key });
        this.#published.delete(key);
      }
    });
  }

  async #publish(cluster: RunningCluster): Promise<void> {
    // the HSMs of a leader that is stopping look lost, so it publishes and confirms nothing more
    if (this.#term.ending.signal.aborted) throw new KeyspanError('StoreFenced');
    const key = KEYSPACE.machineView(cluster.id);
    const before = this.#published.get(key);
    const hsms = describeHsms(cluster, before);
    const { keys, users } = this.#watch(cluster);
    const term = this.#term.number;
    // the previous leader's view stays in force while this one is still connecting to the HSMs
    const isUnreached = !cluster.isServing && cluster.members.some(isExpected);
    if (before && before.term < term && isUnreached && keys.size + users.size === 0) return;
    const mtls = findPolicy(cluster, before);
    const isSame =
      before?.term === term &&
      JSON.stringify([before.hsms, before.mtls]) === JSON.stringify([hsms, mtls]);
    if (isSame && keys.size + users.size === 0) return;
    // a gap in the numbers makes the followers read all objects again
    const isTooMany = keys.size > LIMITS.view_changed_keys_max;
    const serial = (before?.serial ?? 0) + (isTooMany ? 2 : 1);
    const changed = { changedKeys: [...keys], changedUsers: Object.fromEntries(users) };
    const view = { term, serial, hsms, mtls, ...changed, ...(isTooMany && { changedKeys: [] }) };
    keys.clear();
    users.clear();
    try {
      await this.#commit({ op: 'put', key, value: LEADER_VIEW.encode(view) });
    } catch (error) {
      for (const id of changed.changedKeys) keys.add(id);
      for (const [name, ends] of Object.entries(changed.changedUsers)) noteUser(users, name, ends);
      throw error;
    }
    this.#published.set(key, view);
  }

  async #commit(write: Write): Promise<void> {
    await this.#term.store.commit({ compares: [], writes: [write] });
  }

  #watch(cluster: RunningCluster): Unpublished {
    const known = this.#unpublished.get(cluster);
    if (known) return known;
    const changes: Unpublished = { keys: new Set(), users: new Map() };
    cluster.objects.onChange((id) => void (isUserObject(cluster, id) && changes.keys.add(id)));
    cluster.users.onChange((name = '', ends = false) => noteUser(changes.users, name, ends));
    this.#unpublished.set(cluster, changes);
    return changes;
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
  }
}

function noteUser(users: Map<string, boolean>, name: string, endsLogins: boolean): void {
  users.set(name, endsLogins || users.get(name) === true);
}

/** A leader that has not reached an HSM knows no policy, and leaves the earlier one in force. */
function findPolicy({ mtls, isServing }: RunningCluster, before?: LeaderView): MtlsPolicy {
  const isUnknown = !isServing && mtls.policy.revision === 0;
  return isUnknown && before ? before.mtls : mtls.policy;
}

function describeHsms(cluster: RunningCluster, before?: LeaderView): Record<string, HsmView> {
  const views = cluster.members.flatMap((member) => {
    const earlier = before?.hsms[member.id];
    const view = describeHsm(cluster, member) ?? (earlier && { ...earlier, isCurrent: false });
    return view ? [[member.id, view] as const] : [];
  });
  return Object.fromEntries(views);
}

/** @returns undefined unless the HSM is in service */
function describeHsm(cluster: RunningCluster, { id, channel }: Member): HsmView | undefined {
  const boot = channel?.peer.boot;
  if (boot === undefined) return undefined;
  const { missingCopies } = cluster;
  // listing the last copy of each new KMS key would cost two commits, and requests fail over anyway
  const missing = missingCopies
    .keysMissingOn(id)
    .filter((key) => isUserObject(cluster, key) || missingCopies.wasMarked(key));
  if (missing.length > LIMITS.view_missing_keys_max) return undefined;
  return { boot, isCurrent: true, missing };
}
