import { randomUUID } from 'node:crypto';
import type { Deadline } from '../../core/deadline.js';
import { KeyspanError } from '../../core/errors.js';
import type { Method } from './messages.js';
import type { PeerServer } from './peer-server.js';
import type { Peers } from './peers.js';

/** Names a function on another machine. The optional field exists only to carry the types. */
export interface Callback<P, R> {
  readonly machine: string;
  readonly id: string;
  readonly signature?: (params: P) => R;
}

const CALL_BACK: Method<{ id: string; params: unknown }, unknown> = { name: 'call-back' };

/** The functions that the leader may call while it handles one of this machine's requests. */
export class Callbacks {
  readonly #machine: string;
  readonly #offered = new Map<string, (params: never) => Promise<unknown>>();

  constructor(machine: string, server: PeerServer) {
    this.#machine = machine;
    server.handle(CALL_BACK, ({ id, params }) => {
      const offered = this.#offered.get(id);
      if (!offered) throw new KeyspanError('VaultTimeout');
      return offered(params as never);
    });
  }

  /** Offers a function until `request` has settled. */
  async during<P, R, T>(
    offered: (params: P) => Promise<R>,
    request: (callback: Callback<P, R>) => Promise<T>,
  ): Promise<T> {
    const id = randomUUID();
    this.#offered.set(id, offered);
    try {
      return await request({ machine: this.#machine, id });
    } finally {
      this.#offered.delete(id);
    }
  }
}

export const callBack = <P, R>(
  peers: Peers,
  { machine, id }: Callback<P, R>,
  params: P,
  deadline: Deadline,
): Promise<R> => peers.call(machine, CALL_BACK, { id, params }, deadline) as Promise<R>;
