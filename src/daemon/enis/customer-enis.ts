import type { ClusterSet } from '../../cluster/clusters.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import type { ClusterId, HsmId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import { ClusterEnis, type ClusterEnisOptions } from './cluster-enis.js';
import { loadClusterTls } from './cluster-certificate.js';
import type { ListenAddress } from '../context.js';

export interface CustomerEnisOptions extends Omit<ClusterEnisOptions, 'cluster' | 'tls'> {
  readonly clusters: ClusterSet;
  readonly secrets: Secrets;
}

/**
 * The ENIs of customer-created clusters. They need the certificate that the customer signs, so they
 * open only once it exists.
 */
export class CustomerEnis implements AsyncDisposable {
  readonly #options: CustomerEnisOptions;
  readonly #enis = new Map<ClusterId, Promise<ClusterEnis | undefined>>();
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

  listening(): ListenAddress[] {
    return [...this.#opened].flatMap((enis) => enis.listening());
  }

  find({ id }: ServedCluster): ClusterEnis | undefined {
    return [...this.#opened].find(({ cluster }) => cluster.id === id);
  }

  /** Called when a cluster receives its certificate. */
  claimed(id: ClusterId): void {
    this.#follow(id);
  }

  /** Opens or closes the ENI of an HSM whose state changed. */
  changed(id: ClusterId, hsm: HsmId, state: HsmState | undefined): void {
    this.#follow(id);
    void this.#enis.get(id)?.then((enis) => enis?.changed(hsm, state));
  }

  #follow(id: ClusterId): void {
    const cluster = this.#options.clusters.get(id);
    if (!cluster) return this.#forget(id);
    const { origin, certificate } = cluster.record;
    const isClaimed = origin === 'caller' && certificate !== null;
    if (!isClaimed) return this.#forget(id);
    const serves = cluster.members.some(({ channel }) => channel);
    if (!serves || this.#enis.has(id)) return;
    this.#enis.set(id, this.#open(cluster));
  }

  /**
   * Closes the ENIs of a cluster that was deleted, or that lost its key when its only HSM was
   * removed.
   */
  #forget(id: ClusterId): void {
    const enis = this.#enis.get(id);
    this.#enis.delete(id);
    void enis?.then((opened) => this.#close(opened));
  }

  async #open(cluster: ServedCluster): Promise<ClusterEnis | undefined> {
    const { secrets, log } = this.#options;
    let enis: ClusterEnis | undefined;
    try {
      const tls = await loadClusterTls(cluster, secrets, []);
      enis = new ClusterEnis({ ...this.#options, cluster, tls });
      this.#opened.add(enis);
      await enis.open();
      return enis;
    } catch (error) {
      await this.#close(enis);
      log.error({ err: error, cluster: cluster.id }, 'could not open the ENIs of a cluster');
      this.#enis.delete(cluster.id);
      // retry, because the address may become free or the HSM may come back
      setTimeout(() => this.#again(cluster.id), LIMITS.eni_retry_ms).unref();
      return undefined;
    }
  }

  async #close(enis: ClusterEnis | undefined): Promise<void> {
    if (!enis) return;
    this.#opened.delete(enis);
    await enis[Symbol.asyncDispose]();
  }

  #again(id: ClusterId): void {
    if (!this.#isClosing) this.#follow(id);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosing = true;
    const opened = await Promise.all(this.#enis.values());
    await Promise.all(opened.map((enis) => this.#close(enis)));
  }
}
