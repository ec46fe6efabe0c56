import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { Secrets } from '../../cluster/records/secrets.js';
import type { HsmId } from '../../core/ids.js';
import type { TlsIdentity } from '../../websocket/eni-listener.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import { ClusterEnis, type ClusterEnisOptions } from './cluster-enis.js';
import { loadClusterTls } from './cluster-certificate.js';
import type { ListenAddress } from '../context.js';

/** The services that ENIs need before they can open. */
type RequiredServices = Pick<ClusterEnisOptions, 'served' | 'pkcs11'>;

export interface InstallationEnisOptions extends Omit<
  ClusterEnisOptions,
  'cluster' | 'tls' | keyof RequiredServices
> {
  /** the cluster that backs KMS, if there is one */
  readonly cluster: () => ServedCluster | undefined;
  readonly secrets: Secrets;
  /** the names and addresses for a new certificate */
  readonly names: readonly string[];
}

/**
 * The ENIs of the default cluster. They open as soon as the first HSM is active, without
 * waiting for the others.
 */
export class InstallationEnis implements AsyncDisposable {
  readonly #options: InstallationEnisOptions;
  #requiredServices: RequiredServices | undefined;
  #enis: ClusterEnis | undefined;
  #opening: Promise<void> | undefined;
  /** whether `open` has been called; a leader may have had no HSM at that time */
  #isDue = false;
  /** the key and certificate, if they were requested early */
  #tls: Promise<TlsIdentity | undefined> | undefined;

  constructor(options: InstallationEnisOptions) {
    this.#options = options;
  }

  /** requests in progress */
  get inflight(): number {
    return this.#enis?.inflight ?? 0;
  }

  get urls(): { websocket: string[] } {
    return { websocket: this.#enis?.urls() ?? [] };
  }

  /** undefined until they have been opened */
  get opened(): ClusterEnis | undefined {
    return this.#enis;
  }

  listening(): ListenAddress[] {
    return this.#enis?.listening() ?? [];
  }

  /** Starts accepting clients. */
  admit(required: RequiredServices): void {
    this.#requiredServices = required;
    this.#openEarly();
  }

  /** Opens or closes the ENI of an HSM whose state changed. */
  changed(hsm: HsmId, state: HsmState | undefined): void {
    this.#enis?.changed(hsm, state);
    if (state !== 'ACTIVE') return;
    if (this.#isDue) this.open().catch((error: unknown) => this.#report(error));
    else this.#openEarly();
  }

  /**
   * Opens the ENIs if an HSM is active, creating the cluster's key if it is missing.
   * @throws KeyspanError KeyspanConfig if an ENI cannot listen
   */
  async open(): Promise<void> {
    this.#isDue = true;
    await this.#opening?.catch(() => undefined);
    if (this.#serving && !this.#enis) await this.#open(this.#serving);
  }

  get #serving(): ServedCluster | undefined {
    const cluster = this.#options.cluster();
    return cluster?.members.some(({ channel }) => channel) ? cluster : undefined;
  }

  /**
   * Opens the ENIs early: the first active HSM can supply the cluster's key while the others are
   * starting. A cluster without a key must wait until enough HSMs are active to create one.
   */
  #openEarly(): void {
    const cluster = this.#serving;
    if (!cluster || this.#enis || this.#opening || cluster.record.clusterKey === null) return;
    const { log } = this.#options;
    this.#tls ??= this.#loadTls(cluster).catch((error: unknown) => {
      log.warn({ err: error }, 'could not get the TLS key for the ENIs; will retry');
      return undefined;
    });
    if (!this.#requiredServices) return;
    this.#open(cluster).catch((error: unknown) => this.#report(error));
  }

  #report(error: unknown): void {
    this.#options.log.error({ err: error }, 'could not open the ENIs');
  }

  #loadTls(cluster: ServedCluster): Promise<TlsIdentity> {
    const { secrets, names } = this.#options;
    return loadClusterTls(cluster, secrets, names);
  }

  #open(cluster: ServedCluster): Promise<void> {
    this.#opening ??= this.#make(cluster).finally(() => {
      this.#opening = undefined;
    });
    return this.#opening;
  }

  async #make(cluster: ServedCluster): Promise<void> {
    const tls = (await this.#tls) ?? (await this.#loadTls(cluster));
    this.#tls = undefined;
    const required = this.#requiredServices as RequiredServices;
    const enis = new ClusterEnis({ ...this.#options, cluster, tls, ...required });
    try {
      await enis.open();
    } catch (error) {
      // free the addresses for another attempt
      await enis[Symbol.asyncDispose]();
      throw error;
    }
    this.#enis = enis;
    // apply any changes that happened in the meantime
    enis.followCertificate();
    await enis.open();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#opening?.catch(() => undefined);
    await this.#enis?.[Symbol.asyncDispose]();
  }
}
