import { createConnection } from 'node:net';
import type { Duplex } from 'node:stream';
import { remainingMs, hasPassed, within, type Deadline } from '../../core/deadline.js';
import { KeyspanError, isErrorCode } from '../../core/errors.js';
import { readDetail } from '../../core/errors/detail.js';
import type { ClusterId, HsmId } from '../../core/ids.js';
import { InFlight } from '../../core/tasks/in-flight.js';
import { LIMITS } from '../../core/limits.js';
import { BusyWait } from '../../core/tasks/busy-wait.js';
import { LoadGauge } from '../../core/tasks/load-gauge.js';
import { accept } from '../../protocol/schema.js';
import { FrameReader, FrameWriter } from '../../protocol/hsm/frame-codec.js';
import {
  WAKE_UP,
  type HsmFields,
  type HsmOperation,
  type HsmResults,
} from '../../protocol/hsm/frames.js';
import { FRAME_VERSION, RECORD_VERSION, hello, type Hello } from '../../protocol/hsm/handshake.js';
import { DirectPermits } from './direct-permits.js';
import { RegularChecks } from './regular-checks.js';

interface Pending {
  readonly operation: HsmOperation;
  readonly resolve: (value: never) => void;
  readonly reject: (error: Error) => void;
  readonly deadline: Deadline;
}

export interface ChannelRequest<Op extends HsmOperation> {
  readonly operation: Op;
  readonly fields: HsmFields<Op>;
  readonly deadline: Deadline;
  /** 0 for a request without a session */
  readonly session?: number;
  /** the cluster's epoch; required by mutating operations */
  readonly epoch?: number;
  /** the id of the client's request; sent only on traced channels */
  readonly requestId?: string;
}

/** A connection to an HSM of an installation on several machines (src/machines/DESIGN.md). */
interface LinkTarget {
  readonly stream: Duplex;
  /** the term to announce */
  readonly term: number;
  /** asked before each request; once it is false, the channel closes */
  readonly maySend?: (() => boolean) | undefined;
  /** present if applications may get permits for direct use, which end with the daemon's lease */
  readonly direct?: { readonly socket: string; readonly validUntil: () => Deadline } | undefined;
}

interface LocalTarget {
  readonly path: string;
  /** whether to go on waiting for a request whose deadline has passed */
  readonly mayOverrun?: (operation: HsmOperation) => boolean;
}

type ChannelTarget = LocalTarget | LinkTarget;

/** The pending requests of all channels of this process. */
const load = new LoadGauge();

/** The interval for checking deadlines, with one timer for all requests. */
const SWEEP_MS = 20;

/** The error for requests whose channel closed before the response arrived. */
export const channelLost = (): KeyspanError =>
  new KeyspanError('KeyspanConnection', 'the connection to the HSM was lost');

/**
 * The daemon's side of a connection to an HSM. Requests run concurrently, and responses arrive in
 * any order.
 */
export class Channel {
  readonly #socket: Duplex;
  readonly #reader = new FrameReader();
  readonly #writer: FrameWriter;
  readonly #pending = new InFlight<Pending>();
  readonly #closed = new AbortController();
  readonly #traced: boolean;
  readonly #maySend: LinkTarget['maySend'];
  readonly #mayOverrun: LocalTarget['mayOverrun'];
  readonly #busyWait = new BusyWait();
  readonly #permits: DirectPermits;
  #requested = 0;
  #sweep: NodeJS.Timeout | undefined;
  #greeting: { resolve: (peer: Hello) => void; reject: (error: Error) => void } | undefined;
  #peer: Hello | undefined;

  private constructor(target: ChannelTarget, traced: boolean) {
    const socket = 'path' in target ? createConnection(target.path) : target.stream;
    this.#permits =
      'path' in target
        ? new DirectPermits(target.path)
        : new DirectPermits(target.direct?.socket, target.direct?.validUntil);
    this.#socket = socket;
    this.#traced = traced;
    this.#maySend = 'path' in target ? undefined : target.maySend;
    this.#mayOverrun = 'path' in target ? target.mayOverrun : undefined;
    this.#writer = new FrameWriter((bytes) => {
      if (!socket.destroyed) socket.write(bytes);
    });
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', () => this.close());
    socket.once('end', () => this.close()).once('close', () => this.close());
  }

  /**
   * Connects and exchanges hello frames.
   * @param options.traced send clients' request ids to the HSM; only for debug logging, because the
   * ids make frames larger
   * @throws KeyspanError KeyspanConnection, HsmProtocol
   */
  static async connect(
    options: ChannelTarget & {
      hsm: HsmId;
      cluster: ClusterId;
      deadline: Deadline;
      traced?: boolean;
    },
  ): Promise<Channel> {
    const { hsm, cluster, deadline, traced = false } = options;
    const channel = new Channel(options, traced);
    const names = { hsm, cluster, ...('term' in options && { term: options.term }) };
    try {
      const peer = await within(channel.#greet(names), deadline, 'hello');
      if (peer.hsm !== hsm || peer.cluster !== cluster) throw new KeyspanError('HsmProtocol');
      return channel;
    } catch (error) {
      channel.close();
      throw error;
    }
  }

  /** the HSM's hello */
  get peer(): Hello {
    if (!this.#peer) throw channelLost();
    return this.#peer;
  }

  /** the number of pending requests */
  get inflight(): number {
    return this.#pending.size;
  }

  /** the number of requests sent, not counting `info` */
  get requestCount(): number {
    return this.#requested;
  }

  /** aborted when the channel closes */
  get closed(): AbortSignal {
    return this.#closed.signal;
  }

  /**
   * @throws KeyspanError the HSM's error; KeyspanConnection if the channel closes before the
   * response; HsmDeadlineExceeded; HsmBusy if too many requests are pending
   */
  request<Op extends HsmOperation>(request: ChannelRequest<Op>): Promise<HsmResults[Op]> {
    return new Promise((resolve, reject) => {
      if (this.#maySend?.() === false) this.close();
      if (this.#closed.signal.aborted) return reject(channelLost());
      const { operation, deadline, session = 0, epoch = 0 } = request;
      const fields = this.#permits.prepare(operation, request.fields);
      if (this.#pending.size >= LIMITS.channel_inflight_max) {
        return reject(new KeyspanError('HsmBusy'));
      }
      // integers are shorter in CBOR
      const timeoutMs = Math.ceil(remainingMs(deadline));
      if (timeoutMs <= 0) return reject(new KeyspanError('HsmDeadlineExceeded'));
      const id = this.#pending.next;
      if (operation !== 'info') this.#requested += 1;
      const frame: unknown[] = [id, timeoutMs, epoch, operation, session, fields];
      if (this.#traced && request.requestId !== undefined) frame.push(request.requestId);
      this.#writer.push(frame);
      this.#pending.add({ operation, resolve, reject, deadline });
      load.enter();
      if (load.isConcurrent()) this.#busyWait.cancel();
      else this.#busyWait.expect();
      this.#sweep ??= setInterval(() => this.#expire(), SWEEP_MS);
    });
  }

  /**
   * Tells the HSM that a request is coming, so that it polls for it. Does nothing while other
   * requests are running, because they need the CPU.
   */
  wakeUp(): void {
    if (load.isConcurrent() || this.#closed.signal.aborted) return;
    this.#writer.push(WAKE_UP);
  }

  /** Makes applications that call this HSM directly go through the daemon again. */
  revokeDirectUse(): void {
    this.#permits.revoke();
  }

  /** Closes the channel. Pending requests fail with KeyspanConnection. */
  close(): void {
    if (this.#closed.signal.aborted) return;
    this.#permits.revoke();
    this.#closed.abort();
    this.#socket.destroy();
    clearInterval(this.#sweep);
    this.#greeting?.reject(channelLost());
    for (const [id, { reject }] of this.#pending.entries()) {
      this.#drop(id);
      reject(channelLost());
    }
  }

  #greet(names: Pick<Hello, 'hsm' | 'cluster' | 'term'>): Promise<Hello> {
    this.#writer.push({ hello: FRAME_VERSION, recordVersion: RECORD_VERSION, ...names });
    return new Promise((resolve, reject) => {
      if (this.#peer) resolve(this.#peer);
      else this.#greeting = { resolve, reject };
    });
  }

  #expire(): void {
    for (const [id, { operation, deadline, reject }] of this.#pending.entries()) {
      if (!hasPassed(deadline) || this.#mayOverrun?.(operation)) continue;
      this.#drop(id);
      reject(new KeyspanError('HsmDeadlineExceeded'));
    }
    // a request is waiting, perhaps for an HSM that gets no CPU time
    if (this.#pending.size > 0) return RegularChecks.resume();
    clearInterval(this.#sweep);
    this.#sweep = undefined;
  }

  #drop(id: number): Pending | undefined {
    const pending = this.#pending.remove(id);
    if (pending) load.leave();
    return pending;
  }

  #receive(chunk: Buffer): void {
    this.#busyWait.arrived();
    try {
      for (const frame of this.#reader.push(chunk)) {
        if (this.#peer) this.#settle(frame);
        else this.#meet(frame);
      }
    } catch {
      this.close();
    }
  }

  #meet(frame: unknown): void {
    const peer = accept(hello, frame);
    if (peer?.recordVersion !== RECORD_VERSION) {
      this.#greeting?.reject(new KeyspanError('HsmProtocol'));
      return this.close();
    }
    this.#peer = peer;
    this.#greeting?.resolve(peer);
    this.#greeting = undefined;
  }

  #settle(frame: unknown): void {
    if (!Array.isArray(frame)) throw new KeyspanError('HsmBadFrame');
    const [id, failed, value, message, detail] = frame as [number, number, ...unknown[]];
    const pending = this.#drop(id);
    if (!pending) return;
    if (failed === 0) return pending.resolve(value as never);
    const code = isErrorCode(value) ? value : 'HsmDeviceError';
    const text = typeof message === 'string' ? message : undefined;
    pending.reject(new KeyspanError(code, text, { detail: readDetail(detail) }));
  }
}
