import { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { ClientChain } from '../../cluster/trust/client-chain.js';
import { LIMITS } from '../../core/limits.js';
import { findLongestIdle } from '../../core/network/connection-room.js';
import { TurnScheduler } from '../../core/tasks/turn-scheduler.js';
import type { ConnectedApplication } from '../../protocol/console/application-views.js';
import { ResumableStream } from '../../core/streams/resumable-stream.js';
import type { Slot } from './application.js';
import { Catalogs } from '../../cluster/objects/catalog.js';
import { P11Connection, type ConnectionOptions } from './connection.js';
import { describeApplication } from './describe-application.js';
import { FinalizedProcesses } from './finalized-handles.js';
import { LargeFrames } from './large-frames.js';
import type { P11User } from './token-view.js';

export type P11ServerOptions = Omit<
  ConnectionOptions,
  'slots' | 'catalogs' | 'finalized' | 'isLocal' | 'largeFrames' | 'turns'
> & {
  /** the clusters in the ACTIVE state with their slot ids, in slot order */
  readonly clusters: () => readonly Pick<Slot, 'id' | 'cluster'>[];
};

/** An application that connects through an ENI. */
export interface RemoteClient {
  /** the only cluster that it may see */
  readonly cluster: string;
  /** the certificates of its connection, if it has any */
  readonly chain?: ClientChain | undefined;
  readonly cloudHsm?: ConnectionOptions['cloudHsm'];
  readonly isRevoked?: ConnectionOptions['isRevoked'];
}

/** An application that connects to the TCP port. It sees the same clusters as a local one. */
export interface PortClient {
  /** its IP address */
  readonly peer: string;
}

/** Serves the p11-kit RPC protocol over streams that are already authorized. */
export class P11Server implements Disposable {
  readonly #options: ConnectionOptions;
  readonly #connections = new Map<Duplex, P11Connection>();
  readonly #surplus = new Set<P11Connection>();
  #hasWarned = false;
  readonly #slots = new Map<string, Slot>();
  readonly #catalogs = new Catalogs();
  readonly #clusters: P11ServerOptions['clusters'];
  readonly #unwatch: (() => void)[] = [];

  constructor(options: P11ServerOptions) {
    this.#clusters = options.clusters;
    const { clusters: _, ...rest } = options;
    // applications on the local socket have no client certificate
    const slots = (): readonly Slot[] =>
      this.#present().filter(({ cluster }) => cluster.mtls.admits());
    this.#options = {
      ...rest,
      slots,
      catalogs: this.#catalogs,
      finalized: new FinalizedProcesses(),
      isLocal: true,
      largeFrames: new LargeFrames(),
      turns: new TurnScheduler(LIMITS.stream_requests_per_turn_max),
    };
  }

  /** the number of open connections */
  get size(): number {
    return this.#connections.size;
  }

  listApplications(): ConnectedApplication[] {
    return [...this.#connections.values()].flatMap(({ application }) =>
      application ? [describeApplication(application)] : [],
    );
  }

  /**
   * Serves one application over a stream.
   * @param remote absent for the local socket, which shows all clusters
   */
  accept(stream: Duplex, remote?: RemoteClient | PortClient): void {
    if (stream.destroyed) return;
    if (!this.#makeRoom()) return this.#turnAway(stream, remote);
    this.#hasWarned = false;
    const connection = new P11Connection(stream, this.#optionsFor(remote));
    this.#connections.set(stream, connection);
    stream.once('close', () => this.#connections.delete(stream));
    if (!(remote && 'peer' in remote && stream instanceof Socket)) return;
    // the module reconnects by itself, but could not bring back a login or a session's objects
    stream.setTimeout(LIMITS.p11_port_idle_ms).on('timeout', () => {
      if (!connection.application?.hasState) connection.end();
    });
  }

  /** Answers an application beyond the limit with an error, because silence means "no slots". */
  #turnAway(stream: Duplex, remote: RemoteClient | PortClient | undefined): void {
    const limit = LIMITS.p11_connections_max;
    if (!this.#hasWarned) this.#options.log.warn({ limit }, 'too many PKCS #11 applications');
    this.#hasWarned = true;
    if (this.#surplus.size >= LIMITS.p11_surplus_connections_max) return void stream.destroy();
    const connection = new P11Connection(stream, { ...this.#optionsFor(remote), isSurplus: true });
    const timer = setTimeout(() => connection.end(), LIMITS.p11_surplus_connection_ms).unref();
    this.#surplus.add(connection);
    stream.once('close', () => {
      clearTimeout(timer);
      this.#surplus.delete(connection);
    });
  }

  /**
   * At the limit, a stream that only waits for its client to resume it gives up its slot, or else
   * the connection that has been idle longest.
   */
  #makeRoom(): boolean {
    if (this.#connections.size < LIMITS.p11_connections_max) return true;
    const entries = [...this.#connections];
    const idle = findLongestIdle(this.#connections.values());
    const leaving =
      entries.find(([stream]) => stream instanceof ResumableStream && stream.isDetached) ??
      entries.find(([, connection]) => connection === idle);
    if (!leaving) return false;
    const [stream, connection] = leaving;
    connection.end();
    return this.#connections.delete(stream);
  }

  #optionsFor(remote: RemoteClient | PortClient | undefined): ConnectionOptions {
    if (!remote) return this.#options;
    if ('peer' in remote) return { ...this.#options, isLocal: false, peer: remote.peer };
    const { cluster: id, chain, cloudHsm, isRevoked } = remote;
    const slots = (): readonly Slot[] =>
      this.#present().filter(({ cluster }) => cluster.id === id && cluster.mtls.admits(chain));
    const options = { ...this.#options, slots, isRevoked, isLocal: false };
    if (!cloudHsm) return options;
    return {
      ...options,
      slots: () => slots().map((slot) => ({ ...slot, id: cloudHsm.slot })),
      profile: 'cloudhsm',
      defaultUser: () => undefined,
      cloudHsm,
    };
  }

  /** Disconnects the applications that use a cluster which no longer admits them. */
  #applyMtls(): void {
    for (const connection of this.#connections.values()) {
      if (connection.hasLostSlot()) connection.end();
    }
  }

  [Symbol.dispose](): void {
    for (const unwatch of this.#unwatch) unwatch();
    for (const connection of [...this.#connections.values(), ...this.#surplus]) connection.end();
  }

  /** Lists the current slots. */
  #present(): readonly Slot[] {
    return this.#clusters().map(({ id, cluster }) => {
      const known = this.#slots.get(cluster.id);
      if (known?.cluster === cluster) return known;
      const slot = { id, cluster, wrongPins: known?.wrongPins ?? new Set<P11User>() };
      this.#slots.set(cluster.id, slot);
      this.#unwatch.push(
        cluster.objects.onChange((key) => this.#catalogs.changed(cluster.id, key)),
        cluster.mtls.onChange(() => this.#applyMtls()),
      );
      return slot;
    });
  }
}
