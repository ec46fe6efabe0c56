import type { Duplex } from 'node:stream';
import { LIMITS } from '../../core/limits.js';
import { ResumableStream } from '../../protocol/keyspan/resumable-stream.js';
import type { P11Options, Slot } from './application.js';
import { Catalogs } from './catalog.js';
import { P11Connection } from './connection.js';
import type { P11User } from './token-view.js';

export type P11ServerOptions = Omit<P11Options, 'slots' | 'catalogs' | 'isLocal'> & {
  /** the clusters in the ACTIVE state with their slot ids, in slot order */
  readonly clusters: () => readonly Pick<Slot, 'id' | 'cluster'>[];
};

/** Serves the p11-kit RPC protocol over streams that are already authorized. */
export class P11Server implements Disposable {
  readonly #options: P11Options;
  readonly #connections = new Map<Duplex, P11Connection>();
  readonly #slots = new Map<string, Slot>();
  readonly #catalogs = new Catalogs();
  readonly #clusters: P11ServerOptions['clusters'];
  readonly #unwatch: (() => void)[] = [];

  constructor(options: P11ServerOptions) {
    this.#clusters = options.clusters;
    const { clusters: _, ...rest } = options;
    const slots = (): readonly Slot[] => this.#present();
    this.#options = { ...rest, slots, catalogs: this.#catalogs, isLocal: true };
  }

  /** the number of open connections */
  get size(): number {
    return this.#connections.size;
  }

  /**
   * Serves one application over a stream.
   * @param cluster for a stream from the network, the only cluster that it may see; if absent, all
   * are visible
   */
  accept(stream: Duplex, cluster?: string): void {
    if (stream.destroyed || !this.#makeRoom()) {
      stream.destroy();
      return;
    }
    const connection = new P11Connection(stream, this.#optionsFor(cluster));
    this.#connections.set(stream, connection);
    stream.once('close', () => this.#connections.delete(stream));
  }

  /** At the limit, a stream that only waits for its client to resume it gives up its slot. */
  #makeRoom(): boolean {
    if (this.#connections.size < LIMITS.p11_connections_max) return true;
    for (const [stream, connection] of this.#connections) {
      if (!(stream instanceof ResumableStream && stream.isDetached)) continue;
      connection.end();
      return this.#connections.delete(stream);
    }
    return false;
  }

  #optionsFor(cluster: string | undefined): P11Options {
    if (cluster === undefined) return this.#options;
    const slots = (): readonly Slot[] =>
      this.#present().filter((one) => one.cluster.id === cluster);
    return { ...this.#options, slots, isLocal: false };
  }

  [Symbol.dispose](): void {
    for (const unwatch of this.#unwatch) unwatch();
    for (const connection of this.#connections.values()) connection.end();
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
      );
      return slot;
    });
  }
}
