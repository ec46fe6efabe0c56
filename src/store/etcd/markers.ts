import { deadlineIn, hasPassed, type Deadline } from '../../core/deadline.js';
import { LIMITS } from '../../core/limits.js';
import type { Connection } from './connection.js';
import type { Layout } from './layout.js';

/**
 * A key that a commit requires to have a certain version, and then writes. Only one of all the
 * transactions that require this version can ever succeed.
 */
export interface Marker {
  readonly key: Buffer;
  readonly version: number;
  readonly lease: string;
}

interface Generation {
  readonly lease: string;
  readonly usableUntil: Deadline;
  readonly free: Marker[];
  count: number;
}

/**
 * The markers of one process. They are reused, so there are only as many as concurrent commits. A
 * lease that is never renewed deletes them. A delayed transaction cannot profit from that, because
 * it names the lease and so fails.
 */
export class Markers {
  readonly #connection: Connection;
  readonly #layout: Layout;
  #generation: Generation | undefined;
  #granting: Promise<Generation> | undefined;

  constructor(connection: Connection, layout: Layout) {
    this.#connection = connection;
    this.#layout = layout;
  }

  async take(deadline: Deadline): Promise<Marker> {
    let generation = this.#generation;
    if (!generation || hasPassed(generation.usableUntil)) {
      this.#granting ??= this.#grant(deadline).finally(() => (this.#granting = undefined));
      generation = await this.#granting;
    }
    const { lease, free } = generation;
    if (free.length > 0) return free.pop() as Marker;
    generation.count += 1;
    return { key: this.#layout.marker(`${lease}/${generation.count}`), version: 0, lease };
  }

  /** Returns a marker that no transaction in flight can write. */
  release(marker: Marker, { isWritten }: { readonly isWritten: boolean }): void {
    if (marker.lease !== this.#generation?.lease) return;
    this.#generation.free.push({ ...marker, version: marker.version + Number(isWritten) });
  }

  /** Stops using the lease of a marker, because it may be gone. */
  discard(marker: Marker): void {
    if (marker.lease === this.#generation?.lease) this.#generation = undefined;
  }

  async revoke(deadline: Deadline): Promise<void> {
    const id = this.#generation?.lease;
    if (id !== undefined) await this.#connection.call('LeaseRevoke', { id }, deadline);
  }

  async #grant(deadline: Deadline): Promise<Generation> {
    const usableUntil = deadlineIn(LIMITS.etcd_marker_ttl_ms / 2);
    const ttl = LIMITS.etcd_marker_ttl_ms / 1_000;
    const { id } = await this.#connection.call('LeaseGrant', { ttl }, deadline);
    this.#generation = { lease: id, usableUntil, free: [], count: 0 };
    return this.#generation;
  }
}
