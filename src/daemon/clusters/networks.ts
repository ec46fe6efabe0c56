import type { Placement } from '../../cluster/control-plane/placement.js';
import type { Block } from '../../cluster/records/eni-addresses.js';
import type { Subnets } from '../../cluster/records/subnets.js';
import type { Store } from '../../store/store.js';
import type { Networks } from '../../cluster/vpc/networks.js';

interface Opened {
  readonly networks: Networks;
  readonly placement: Placement;
}

/** EC2's networks, whose code and records are loaded when a request first needs them. */
export class LazyNetworks implements AsyncDisposable {
  readonly #parts: { readonly store: Store; readonly plain: Subnets; readonly block: Block };
  #opened: Promise<Opened> | undefined;

  constructor(parts: { store: Store; plain: Subnets; block: Block }) {
    this.#parts = parts;
  }

  open(): Promise<Opened> {
    this.#opened ??= this.#open().catch((error: unknown) => {
      // the store may be available again for the next request
      this.#opened = undefined;
      throw error;
    });
    return this.#opened;
  }

  readonly placement = async (): Promise<Placement> => (await this.open()).placement;

  async #open(): Promise<Opened> {
    const [vpc, cluster] = await Promise.all([
      import('../../cluster/vpc/networks.js'),
      import('../../cluster/control-plane/placement.js'),
    ]);
    const networks = await vpc.Networks.open(this.#parts.store);
    return { networks, placement: new cluster.Placement({ ...this.#parts, networks }) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const opened = await this.#opened?.catch(() => undefined);
    await opened?.networks[Symbol.asyncDispose]();
  }
}
