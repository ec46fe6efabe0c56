import type { ClusterSet } from '../../cluster/clusters.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import { isLoopback } from '../../core/network/server.js';
import { selectCluster } from '../../operator/cluster-actions.js';
import { xksHandlers } from '../../operator/xks-actions.js';
import { XksServer } from '../../aws/xks-proxy/server.js';
import { XksProxy } from '../../aws/xks-proxy/proxy.js';
import { XksTenants } from '../../aws/xks-proxy/tenants/tenants.js';
import { listenOnConfiguredPort } from '../configured-port.js';
import { describeEndpoint, type DaemonContext } from '../context.js';
import { loadXksTls } from './tls.js';

interface XksEndpointOptions extends DaemonContext {
  /** see `selectCluster` */
  readonly cluster: (id?: string) => ServedCluster;
}

/** The XKS proxy. Its tenants can be managed even when it is not listening. */
export class XksEndpoint implements AsyncDisposable {
  readonly #options: XksEndpointOptions;
  readonly #tenants: XksTenants;
  #served: { readonly server: XksServer; readonly proxy: XksProxy } | undefined;

  private constructor(options: XksEndpointOptions, tenants: XksTenants) {
    this.#options = options;
    this.#tenants = tenants;
  }

  static async open(context: DaemonContext, clusters: ClusterSet): Promise<XksEndpoint> {
    const options = { ...context, cluster: (id?: string) => selectCluster(clusters, id) };
    return new XksEndpoint(options, await XksTenants.open(context.store, context.sealer));
  }

  /**
   * Starts listening if a port is configured.
   * @throws KeyspanError KeyspanConfig for invalid settings
   */
  async listen(): Promise<void> {
    const { config, ...parts } = this.#options;
    const { xksPort, bind: host } = config;
    if (xksPort === undefined) return;
    const tls = await loadXksTls(config, parts.secrets);
    const proxy = new XksProxy({
      ...parts,
      cluster: parts.cluster(),
      findCluster: parts.cluster,
      tenants: this.#tenants,
    });
    const server = new XksServer({ proxy, disk: parts.store.disk, tls, log: parts.log });
    const xks = await listenOnConfiguredPort(this.#options, 'xksPort', (port) =>
      server.listen({ port, host }),
    );
    this.#served = { server, proxy };
    const port = Number(new URL(xks).port || 443);
    parts.endpoints.push(describeEndpoint(server, { xks }, [{ listener: 'xks', host, port }]));
    if (!isLoopback(host)) {
      parts.log.warn({ bind: host }, 'the XKS proxy is reachable from other machines');
    }
    proxy.prepare();
  }

  handlers() {
    const { cluster, events, simulated } = this.#options;
    return xksHandlers({
      tenants: this.#tenants,
      changed: () => this.#served?.proxy.prepare(),
      cluster,
      simulated,
      events,
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#served?.server[Symbol.asyncDispose]();
    this.#served?.proxy[Symbol.dispose]();
    await this.#tenants[Symbol.asyncDispose]();
  }
}
