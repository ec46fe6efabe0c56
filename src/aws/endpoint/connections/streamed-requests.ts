import type { IncomingMessage } from 'node:http';
import { LIMITS } from '../../../core/limits.js';
import {
  afterArrivalGrace,
  findLongestIdle,
  type Occupant,
} from '../../../core/network/connection-room.js';

class StreamedRequest implements Occupant {
  readonly request: IncomingMessage;
  readonly #overdueFromMs = afterArrivalGrace();

  constructor(request: IncomingMessage) {
    this.request = request;
  }

  get idleFromMs(): number | undefined {
    const { complete, readableDidRead, readableLength } = this.request;
    return complete || readableDidRead || readableLength > 0 ? undefined : this.#overdueFromMs;
  }
}

/**
 * S3's requests in progress. They count before their bodies arrive, so that uploads can never take
 * all connections. At the limit, an upload that has sent nothing gives up its place.
 */
export class StreamedRequests {
  readonly #running = new Map<IncomingMessage, StreamedRequest>();

  /** @returns false if the request must be refused */
  enter(request: IncomingMessage): boolean {
    if (this.#running.size >= LIMITS.s3_inflight_max && !this.#closeIdle()) return false;
    this.#running.set(request, new StreamedRequest(request));
    return true;
  }

  leave(request: IncomingMessage): void {
    this.#running.delete(request);
  }

  #closeIdle(): boolean {
    const idle = findLongestIdle(this.#running.values());
    if (!idle) return false;
    this.leave(idle.request);
    idle.request.socket.destroy();
    return true;
  }
}
