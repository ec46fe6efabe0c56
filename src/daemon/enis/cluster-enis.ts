import type { Events } from '../../audit/events.js';
import type { EniLocation } from '../../cluster/records/eni-addresses.js';
import { isExpected } from '../../cluster/sessions/wait-for-hsm.js';
import type { ServedCluster } from '../../cluster/served-cluster.js';
import type { HsmId } from '../../core/ids.js';
import { monotonic } from '../../core/clock.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { ConnectionRoom } from '../../core/network/connection-room.js';
import type { Logger } from '../../core/logs/log.js';
import { formatAddress, isWildcardAddress } from '../../core/network/server.js';
import { Broadcast } from '../../websocket/broadcast.js';
import { EniListener, type TlsIdentity } from '../../websocket/eni-listener.js';
import type { EniDataPlane } from '../../cluster/users/actions/data-plane.js';
import { Idempotency } from '../../websocket/idempotency.js';
import type { P11Endpoint } from '../../pkcs11/server/endpoint.js';
import { WebSocketEndpoint } from '../../websocket/websocket.js';
import type { MtlsPolicy } from '../../protocol/hsm/mtls-frames.js';
import type { HsmState } from '../../protocol/keyspan/operator.js';
import { ENDPOINTS_EVENT } from '../../protocol/keyspan/client-frames.js';
import type { ClientServices } from '../kms/kms-services.js';
import { computeState } from '../status.js';
import type { DaemonContext, ListenAddress } from '../context.js';
import type { Member } from '../../cluster/records/member.js';

export interface ClusterEnisOptions {
  readonly cluster: ServedCluster;
  readonly served: ClientServices;
  readonly dataPlane: EniDataPlane;
  readonly locateEni?: DaemonContext['locateEni'];
  readonly streamRelay?: DaemonContext['streamRelay'];
  readonly store: Pick<DaemonContext['store'], 'disk'>;
  readonly pkcs11: P11Endpoint;
  readonly events: Events;
  readonly tls: TlsIdentity;
  readonly log: Logger;
}

/**
 * The ENIs of a cluster. Each listens only while its HSM is active, just as the ENI of a failed HSM
 * on AWS would not respond. While no HSM is active, the ENIs of starting HSMs accept clients and
 * make them wait.
 */
export class ClusterEnis implements AsyncDisposable {
  readonly #options: ClusterEnisOptions;
  readonly #broadcast = new Broadcast(() => ({
    hsm: this.cluster.members.map(({ id, supervisor }) => ({ id, state: supervisor.state })),
    cluster: [describeHealth(this.cluster)],
  }));
  readonly #endpoint: WebSocketEndpoint;
  readonly #listeners = new Map<HsmId, EniListener>();
  readonly #room: ConnectionRoom;
  /** serializes opening and closing per ENI */
  readonly #turns = new Map<HsmId, Promise<void>>();
  /** the ENIs that were last published */
  #published: string;
  /** the `cluster` event that was last published, as JSON */
  #health: string;
  #tls: TlsIdentity;
  /** how many tunnelled clients have left the choice of an ENI to us */
  #picks = 0;
  #closing = false;
  readonly #unwatch: () => void;

  constructor(options: ClusterEnisOptions) {
    this.#options = options;
    this.#tls = options.tls;
    this.#published = this.urls().join();
    this.#health = JSON.stringify(describeHealth(options.cluster));
    const { served, dataPlane, pkcs11, events, log, cluster } = options;
    this.#room = new ConnectionRoom({ name: cluster.id, max: LIMITS.connections_max });
    this.#endpoint = new WebSocketEndpoint({
      kms: served.kms,
      callers: served.callers,
      vpcEndpoint: served.callers.vpcEndpoint,
      revocations: served.revocations,
      owners: served.callers.directory,
      installation: served.installation,
      dataPlane,
      cluster: cluster.id,
      events,
      log,
      broadcast: this.#broadcast,
      disk: options.store.disk,
      faults: cluster.faults,
      applicationFaults: served.faults,
      awsPorts: served.awsPorts,
      isFromHook: served.isFromHook,
      idempotency: new Idempotency(monotonic, served.completions),
      region: cluster.record.region,
      endpoints: (host) => this.urls(host),
      pkcs11: (stream, client) => pkcs11.accept(stream, { ...client, cluster: cluster.id }),
      streamRelay: options.streamRelay,
    });
    this.#unwatch = cluster.mtls.onChange(() => {
      const { policy } = cluster.mtls;
      // requests are refused from now on, but the admin's own connection needs its response
      void this.#endpoint
        .finishMtlsRequests()
        .then(() => setTimeout(() => this.#applyMtls(policy), LIMITS.mtls_close_delay_ms).unref());
    });
  }

  #applyMtls(policy: MtlsPolicy): void {
    // a newer change has its own timer, and may not have been answered yet
    if (policy !== this.#options.cluster.mtls.policy) return;
    for (const listener of this.#listeners.values()) listener.applyMtls();
  }

  /** requests in progress */
  get inflight(): number {
    return this.#endpoint.inflight;
  }

  async open(): Promise<void> {
    const { members } = this.#options.cluster;
    await Promise.all(members.map((member) => this.#follow(member.id)));
  }

  get cluster(): ServedCluster {
    return this.#options.cluster;
  }

  /**
   * Chooses the listener for a tunnelled client. An ENI of this machine answers only for itself. In
   * place of another machine's ENI, or if the client names none, the open ones take turns.
   * @returns undefined if none can take the client now
   */
  pickListener(hsm: HsmId | undefined): EniListener | undefined {
    if (this.#closing || this.#room.isFull) return undefined;
    if (hsm && this.#locate(this.cluster.member(hsm)).listen) return this.#listeners.get(hsm);
    const open = [...this.#listeners.values()];
    this.#picks += 1;
    return open[this.#picks % open.length];
  }

  /** Presents the cluster's certificate from now on, if it has been issued again. */
  followCertificate(): void {
    const { certificate } = this.cluster.record;
    if (certificate === null || certificate === this.#tls.cert) return;
    this.#tls = { ...this.#tls, cert: certificate };
    for (const listener of this.#listeners.values()) listener.useIdentity(this.#tls);
  }

  /** Opens or closes the ENI of an HSM whose state changed, and notifies subscribers. */
  changed(hsm: HsmId, state: HsmState | undefined): void {
    this.#broadcast.publish('hsm', { id: hsm, state: state ?? 'REMOVED' });
    this.#publishHealth();
    this.#publishEndpoints();
    this.#follow(hsm).catch((error: unknown) => {
      this.#options.log.error({ err: error, hsm }, 'could not open an ENI');
      // retry, because the address may become free
      setTimeout(() => this.#retry(hsm), LIMITS.eni_retry_ms).unref();
    });
    // update the other ENIs too, because this may have been the last active HSM or the first to
    // come back
    for (const { id } of this.#options.cluster.members) {
      if (id !== hsm) this.#follow(id).catch(() => undefined);
    }
  }

  /** Publishes the cluster's health if it changed. */
  #publishHealth(): void {
    const data = describeHealth(this.#options.cluster);
    const health = JSON.stringify(data);
    if (health === this.#health) return;
    this.#health = health;
    this.#broadcast.publish('cluster', data);
  }

  /** Publishes the ENIs if HSMs were added or removed. */
  #publishEndpoints(): void {
    const urls = this.urls().join();
    if (urls === this.#published) return;
    this.#published = urls;
    // the event has no data here: each connection fills in the URLs with the host that its client
    // uses
    this.#broadcast.publish(ENDPOINTS_EVENT, {});
  }

  #retry(hsm: HsmId): void {
    this.#follow(hsm).catch(() => {
      if (!this.#closing) setTimeout(() => this.#retry(hsm), LIMITS.eni_retry_ms).unref();
    });
  }

  #follow(hsm: HsmId): Promise<void> {
    const turn = (this.#turns.get(hsm) ?? Promise.resolve())
      .catch(() => undefined)
      .then(() => this.#settle(hsm));
    this.#turns.set(hsm, turn);
    return turn;
  }

  async #settle(hsm: HsmId): Promise<void> {
    const listener = this.#listeners.get(hsm);
    const isOpen = this.#shouldBeOpen(hsm);
    if (isOpen && !listener && !this.#closing) await this.#openEni(hsm);
    if (isOpen || !listener) return;
    this.#listeners.delete(hsm);
    listener.close();
    await this.#endpoint.leave(hsm);
    listener.destroy();
  }

  #shouldBeOpen(hsm: HsmId): boolean {
    const { members } = this.#options.cluster;
    const member = members.find(({ id }) => id === hsm);
    if (!member || this.#locate(member).listen === undefined) return false;
    if (member.channel) return true;
    return isExpected(member) && !members.some(({ channel }) => channel);
  }

  #locate(member: Member): EniLocation {
    const { eniIp } = member.record;
    return this.#options.locateEni?.(member) ?? { host: eniIp, listen: eniIp };
  }

  async #openEni(hsm: HsmId): Promise<void> {
    const { cluster, log } = this.#options;
    const tls = this.#tls;
    const member = cluster.member(hsm);
    const { eniIp, eniPort: port } = member.record;
    const ip = this.#locate(member).listen ?? eniIp;
    const listener = new EniListener({
      ip,
      port,
      tls,
      mtls: cluster.mtls,
      log,
      room: this.#room,
      upgrade: (request, socket, head) => this.#endpoint.upgrade(hsm, request, socket, head),
    });
    try {
      await listener.listen();
    } catch (cause) {
      const reason = (cause as NodeJS.ErrnoException).code ?? 'unknown';
      const message = `The ENI of ${hsm} cannot listen on ${ip}:${port} (${reason}).`;
      throw new KeyspanError('KeyspanConfig', message, { cause });
    }
    if (tls !== this.#tls) listener.useIdentity(this.#tls);
    this.#listeners.set(hsm, listener);
  }

  /**
   * Lists the URLs for clients, including those of HSMs that are not currently active.
   * @param host the host through which a client reached this machine; it replaces a wildcard listen
   * address
   */
  urls(host = '127.0.0.1'): string[] {
    const { members, record } = this.#options.cluster;
    return members.map((member) => {
      const { host: own } = this.#locate(member);
      const address = formatAddress(isWildcardAddress(own) ? host : own, member.record.eniPort);
      return `wss://${address}/v1/${record.region}`;
    });
  }

  /** Lists where this machine's ENIs listen while their HSMs are active. */
  listening(): ListenAddress[] {
    const { members, record } = this.#options.cluster;
    const path = `/v1/${record.region}`;
    return members.flatMap((member) => {
      const host = this.#locate(member).listen;
      const port = member.record.eniPort;
      return host === undefined ? [] : { listener: 'websocket', host, port, path };
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing = true;
    this.#unwatch();
    await Promise.allSettled(this.#turns.values());
    for (const listener of this.#listeners.values()) listener.close();
    await this.#endpoint[Symbol.asyncDispose]();
    for (const listener of this.#listeners.values()) listener.destroy();
  }
}

/** The data of the `cluster` event. */
function describeHealth({ id, members }: ServedCluster): Record<string, unknown> {
  const hsms = members.map(({ supervisor }) => ({ state: supervisor.state }));
  const activeHsms = hsms.filter(({ state }) => state === 'ACTIVE').length;
  return { id, state: computeState('READY', hsms), hsms: hsms.length, activeHsms };
}
