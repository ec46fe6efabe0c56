import type { Secrets } from '../../cluster/records/secrets.js';
import type { RunningCluster } from '../../cluster/running-cluster.js';
import type { Clock } from '../../core/clock.js';
import { isLoopback } from '../../core/system/server.js';
import type { Events } from '../../audit/events.js';
import type { AdminHandlers } from '../../front/operator/admin.js';
import { xksHandlers, type XksAction } from '../../front/operator/xks-actions.js';
import { XksServer } from '../../front/xks/server.js';
import { XksProxy, type XksProxyOptions } from '../../front/xks/proxy.js';
import { XksTenants } from '../../iam/xks/tenants.js';
import type { Sealer } from '../../store/sealed.js';
import type { Store } from '../../store/store.js';
import type { DaemonConfig } from '../config.js';
import { loadXksTls } from './tls.js';

export interface XksEndpointOptions extends Pick<XksProxyOptions, 'log' | 'version'> {
  readonly config: DaemonConfig;
  readonly store: Store;
  readonly sealer: Sealer;
  readonly secrets: Secrets;
  readonly clock: Clock;
  readonly events: Events;
  /** @throws KeyspanError KeyspanRefused if the installation has no cluster of its own */
  readonly cluster: () => RunningCluster;
}

/** The XKS proxy. Its tenants can be managed even when it is not listening. */
export class XksEndpoint implements AsyncDisposable {
  readonly #options: XksEndpointOptions;
  readonly #tenants: XksTenants;
  #served:
    | { readonly url: string; readonly server: XksServer; readonly proxy: XksProxy }
    | undefined;

  private constructor(options: XksEndpointOptions, tenants: XksTenants) {
    this.#options = options;
    this.#tenants = tenants;
  }

  static async open(options: XksEndpointOptions): Promise<XksEndpoint> {
    return new XksEndpoint(options, await XksTenants.open(options.store, options.sealer));
  }

  /** undefined if the proxy is not enabled */
  get url(): string | undefined {
    return this.#served?.url;
  }

  /** requests in progress */
  get inflight(): number {
    return this.#served?.server.inflight ?? 0;
  }

  /**
   * Starts listening if a port is configured.
   * @throws KeyspanError KeyspanConfig for invalid settings
   */
  async listen(): Promise<void> {
    const { config, ...parts } = this.#options;
    const { xksPort: port, bind: host } = config;
    if (port === undefined) return;
    const tls = await loadXksTls(config, parts.secrets);
    const proxy = new XksProxy({ ...parts, cluster: parts.cluster(), tenants: this.#tenants });
    const server = new XksServer({ proxy, tls, log: parts.log });
    this.#served = { url: await server.listen({ port, host }), server, proxy };
    if (!isLoopback(host)) {
      parts.log.warn({ bind: host }, 'the XKS proxy is reachable from other machines');
    }
    proxy.prepare();
  }

  handlers(): Pick<AdminHandlers, XksAction> {
    const { cluster, events, clock } = this.#options;
    return xksHandlers({
      tenants: this.#tenants,
      changed: () => this.#served?.proxy.prepare(),
      cluster,
      simulated: () => clock.simulated(),
      events,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#served?.server[Symbol.asyncDispose]();
    this.#served?.proxy[Symbol.dispose]();
    await this.#tenants[Symbol.asyncDispose]();
  }
}
