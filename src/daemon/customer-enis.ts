import type { Events } from '../audit/events.js';
import type { Clusters } from '../cluster/clusters.js';
import type { RunningCluster } from '../cluster/running-cluster.js';
import type { Secrets } from '../cluster/records/secrets.js';
import type { ClusterId, HsmId } from '../core/ids.js';
import { LIMITS } from '../core/limits.js';
import type { Logger } from '../core/system/log.js';
import type { DataPlane } from '../front/hsm-users/data-plane.js';
import type { P11Door } from '../front/p11-rpc/door.js';
import type { HsmState } from '../protocol/keyspan/admin.js';
import { ClusterEnis } from './cluster-enis.js';
import type { ClientServices } from './kms-services.js';
import { tlsOf } from './tls.js';

export interface CustomerEnisOptions {
  readonly clusters: Clusters;
  readonly secrets: Secrets;
  readonly served: ClientServices;
  readonly dataPlane: DataPlane;
  readonly pkcs11: P11Door;
  readonly events: Events;
  readonly log: Logger;
}

/**
 * The ENIs of customer-created clusters. They need the certificate that the customer signs, so they
 * open only once it exists.
 */
export class CustomerEnis implements AsyncDisposable {
  readonly #options: CustomerEnisOptions;
  readonly #doors = new Map<ClusterId, Promise<ClusterEnis | undefined>>();
  readonly #opened = new Set<ClusterEnis>();
  #isClosing = false;

  constructor(options: CustomerEnisOptions) {
    this.#options = options;
    for (const { id } of options.clusters.all) this.#follow(id);
  }

  /** requests in progress */
  get inflight(): number {
    return [...this.#opened].reduce((sum, { inflight }) => sum + inflight, 0);
  }

  /** Called when a cluster receives its certificate. */
  claimed(id: ClusterId): void {
    this.#follow(id);
  }

  /** Opens or closes the ENI of an HSM whose state changed. */
  changed(id: ClusterId, hsm: HsmId, state: HsmState | undefined): void {
    this.#follow(id);
    void this.#doors.get(id)?.then((doors) => doors?.changed(hsm, state));
  }

  #follow(id: ClusterId): void {
    const cluster = this.#options.clusters.get(id);
    if (!cluster) return this.#forget(id);
    const { origin, certificate } = cluster.record;
    const isClaimed = origin === 'caller' && certificate !== null;
    if (!isClaimed) return this.#forget(id);
    const serves = cluster.members.some(({ channel }) => channel);
    if (!serves || this.#doors.has(id)) return;
    this.#doors.set(id, this.#open(cluster));
  }

  /**
   * Closes the ENIs of a cluster that was deleted, or that lost its key when its only HSM was
   * removed.
   */
  #forget(id: ClusterId): void {
    const doors = this.#doors.get(id);
    this.#doors.delete(id);
    void doors?.then((opened) => this.#close(opened));
  }

  async #open(cluster: RunningCluster): Promise<ClusterEnis | undefined> {
    const { secrets, served, dataPlane, pkcs11, events, log } = this.#options;
    let doors: ClusterEnis | undefined;
    try {
      const tls = await tlsOf(cluster, secrets, []);
      doors = new ClusterEnis({ cluster, served, dataPlane, pkcs11, events, tls, log });
      this.#opened.add(doors);
      await doors.open();
      return doors;
    } catch (error) {
      await this.#close(doors);
      log.error({ err: error, cluster: cluster.id }, 'could not open the ENIs of a cluster');
      this.#doors.delete(cluster.id);
      // retry, because the address may become free or the HSM may come back
      setTimeout(() => this.#again(cluster.id), LIMITS.eni_retry_ms).unref();
      return undefined;
    }
  }

  async #close(doors: ClusterEnis | undefined): Promise<void> {
    if (!doors) return;
    this.#opened.delete(doors);
    await doors[Symbol.asyncDispose]();
  }

  #again(id: ClusterId): void {
    if (!this.#isClosing) this.#follow(id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosing = true;
    const opened = await Promise.all(this.#doors.values());
    await Promise.all(opened.map((doors) => this.#close(doors)));
  }
}
