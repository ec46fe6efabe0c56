import { existsSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { monotonic } from '../core/clock.js';
import { KeyspanError, isErrorCode, type ErrorCode } from '../core/errors.js';
import { unwrapError } from '../core/errors/suppressed.js';
import type { FaultRules } from '../core/faults/fault-rules.js';
import { LIMITS } from '../core/limits.js';
import { listenPrivately } from '../core/network/server.js';
import { BusyWait } from '../core/tasks/busy-wait.js';
import { nameForFaults } from '../protocol/fault-names.js';
import { getApplicationSocket, getPartitionDirectory } from '../protocol/hsm-launch.js';
import { accept } from '../protocol/schema.js';
import { FrameReader, FrameWriter } from '../protocol/hsm/frame-codec.js';
import {
  HSM_OPERATIONS,
  isWakeUp,
  type HsmOperation,
  type HsmResults,
} from '../protocol/hsm/frames.js';
import { FRAME_VERSION, RECORD_VERSION, hello } from '../protocol/hsm/handshake.js';
import { auditClosedSession } from './state/command-audit.js';
import type { HsmLog } from './state/deferred-log.js';
import type { Hsm } from './state/hsm.js';
import { injectFault } from './state/faults.js';
import { perform, type OperationRequest } from './operations.js';
import { Terms } from './terms.js';
import { blameChangedHome } from './home-watch.js';

/**
 * Serves the frame protocol on a unix socket. A session closes with the connection that opened it.
 */
export class Service {
  readonly #hsm: Hsm;
  readonly #log: HsmLog;
  readonly #server: Server;
  readonly #connections = new Set<Connection>();
  readonly #terms = new Terms();

  constructor(options: { hsm: Hsm; log: HsmLog }) {
    this.#hsm = options.hsm;
    this.#log = options.log;
    this.#server = createServer((socket) => this.#accept(socket));
    this.#server.maxConnections = LIMITS.hsm_connections_max;
  }

  async listen(path: string): Promise<void> {
    await listenPrivately(this.#server, path);
  }

  /** Opens the socket again, and makes up for what has vanished with its directory. */
  async reopen(path: string): Promise<void> {
    if (path === this.#server.address() && existsSync(path)) return;
    const hsm = this.#hsm;
    // a running service shares a deleted permit file with the daemon, so it takes no new clients
    hsm.directSocket = hsm.directService ? undefined : getApplicationSocket(path);
    hsm.partitionDirectory = getPartitionDirectory(path);
    hsm.partitions?.moveTo(hsm.partitionDirectory);
    await this.listen(path);
  }

  /** Stops accepting requests and waits for running ones to finish. */
  async drain(): Promise<void> {
    this.#server.close();
    await Promise.allSettled([...this.#connections].map((connection) => connection.idle()));
    for (const connection of this.#connections) connection.close();
    const direct = await this.#hsm.directService?.catch(() => undefined);
    direct?.close();
  }

  #accept(socket: Socket): void {
    const connection = new Connection(this.#hsm, socket, this.#log, this.#terms);
    this.#connections.add(connection);
    // requests continue after the peer has disconnected, and `drain` waits for them
    socket.once('close', () => {
      void connection.idle().then(() => this.#connections.delete(connection));
    });
  }
}

class Connection {
  readonly #hsm: Hsm;
  readonly #socket: Socket;
  readonly #log: HsmLog;
  readonly #reader = new FrameReader();
  readonly #writer: FrameWriter;
  readonly #sessions = new Set<number>();
  readonly #running = new Set<Promise<void>>();
  readonly #busyWait = new BusyWait();
  readonly #terms: Terms;
  #greeted = false;
  #isFollower = false;

  constructor(hsm: Hsm, socket: Socket, log: HsmLog, terms: Terms) {
    this.#hsm = hsm;
    this.#terms = terms;
    this.#socket = socket;
    this.#log = log;
    this.#writer = new FrameWriter((bytes) => {
      if (socket.writable) socket.write(bytes);
    });
    socket.setTimeout(LIMITS.frame_hello_timeout_ms, () => {
      if (!this.#greeted) socket.destroy();
    });
    socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    socket.on('error', (error) => log.debug({ err: error }, 'connection failed'));
    socket.once('close', () => this.#end());
    const { hsm: id, cluster, boot } = hsm.identity;
    const { epoch, phase } = hsm;
    const versions = { hello: FRAME_VERSION, recordVersion: RECORD_VERSION };
    this.#writer.push({ ...versions, hsm: id, cluster, boot, epoch, phase });
  }

  async idle(): Promise<void> {
    this.#socket.pause();
    await Promise.allSettled(this.#running);
    this.#writer.flush();
  }

  close(): void {
    this.#end();
    this.#socket.destroySoon();
  }

  #end(): void {
    for (const id of this.#sessions) this.#close(id);
  }

  #close(id: number): void {
    const session = this.#hsm.session(id);
    if (!session) return;
    this.#hsm.closeSession(id);
    auditClosedSession(this.#hsm, session);
  }

  #receive(chunk: Buffer): void {
    this.#busyWait.arrived();
    let expectsMore = false;
    let written = monotonic();
    try {
      for (const frame of this.#reader.push(chunk)) {
        if (!this.#greeted) this.#greet(frame);
        else if (isWakeUp(frame)) expectsMore = true;
        else this.#handleRequest(frame);
        if (monotonic() - written < LIMITS.answer_hold_ms) continue;
        this.#writer.flush();
        written = monotonic();
      }
    } catch (error) {
      this.#log.warn({ err: error }, 'closing the connection because its frames cannot be parsed');
      this.#socket.destroy();
    }
    this.#writer.flush();
    if (expectsMore) this.#busyWait.expect();
  }

  #greet(frame: unknown): void {
    const peer = accept(hello, frame);
    const { hsm, cluster } = this.#hsm.identity;
    const ours = peer?.hsm === hsm && peer.cluster === cluster;
    if (!ours || peer.recordVersion !== RECORD_VERSION) {
      throw new KeyspanError('HsmProtocol');
    }
    this.#isFollower = peer.term === 0;
    if (peer.term) this.#enterTerm(peer.term);
    this.#greeted = true;
    this.#socket.setTimeout(0);
  }

  #enterTerm(term: number): void {
    const leader = { close: () => void this.#socket.destroy() };
    if (!this.#terms.admit(term, leader)) throw new KeyspanError('HsmProtocol', 'a deposed leader');
    this.#socket.once('close', () => this.#terms.forget(leader));
  }

  #handleRequest(frame: unknown): void {
    if (!isRequest(frame)) throw new KeyspanError('HsmBadFrame', 'the frame is not a request');
    const [id, timeoutMs, epoch, operation, session, fields, requestId] = frame;
    const pending: PendingRequest = {
      id,
      operation,
      requestId,
      begin: requestId ? monotonic() : 0,
    };
    if (!isEpoch(epoch)) {
      return this.#fail(pending, new KeyspanError('HsmBadFrame', 'the epoch is out of range'));
    }
    if (this.#isFollower && isMutating(operation)) {
      return this.#fail(pending, new KeyspanError('HsmPhase', 'only the leader changes an HSM'));
    }
    if (timeoutMs <= 0) return this.#fail(pending, new KeyspanError('HsmDeadlineExceeded'));
    if (this.#running.size >= LIMITS.channel_inflight_max) {
      return this.#fail(pending, new KeyspanError('HsmBusy'));
    }
    try {
      const own = session === 0 || this.#sessions.has(session) ? session : 0;
      const request = { operation, epoch, session: own, fields, timeoutMs };
      const { faults } = this.#hsm;
      const result = faults?.isArmed
        ? this.#performWithFaults(faults, request)
        : perform(this.#hsm, request);
      if (result instanceof Promise) this.#wait(pending, result);
      else this.#succeed(pending, result);
      if (operation === 'logout') this.#sessions.delete(own);
    } catch (error) {
      this.#fail(pending, error);
    }
  }

  /** Like `perform`, with injected faults. */
  async #performWithFaults(faults: FaultRules, request: OperationRequest): Promise<unknown> {
    const operation = nameForFaults(request.operation, request.fields);
    if (operation.startsWith('fault-')) return perform(this.#hsm, request);
    await injectFault(faults, operation, 'before');
    const result = await perform(this.#hsm, request);
    await injectFault(faults, operation, 'after');
    return result;
  }

  #wait(pending: PendingRequest, result: Promise<unknown>): void {
    const run = result
      .then((value) => {
        if (pending.operation === 'login')
          this.#adoptSession((value as HsmResults['login']).session);
        this.#succeed(pending, value);
      })
      .catch((error: unknown) => this.#fail(pending, error))
      .finally(() => this.#running.delete(run));
    this.#running.add(run);
  }

  #adoptSession(session: number): void {
    if (this.#socket.destroyed) this.#close(session);
    else this.#sessions.add(session);
  }

  #succeed(pending: PendingRequest, result: unknown): void {
    this.#writer.push([pending.id, 0, result]);
    if (pending.requestId !== undefined) this.#trace(pending);
  }

  #fail(pending: PendingRequest, error: unknown): void {
    const { code, message, detail } = publicError(blameChangedHome(unwrapError(error)));
    const { operation, requestId } = pending;
    if (code === 'HsmDeviceError') {
      this.#log.error({ requestId, operation, err: error }, 'the token failed');
    }
    this.#writer.push([pending.id, 1, code, message, ...(detail ? [detail] : [])]);
    if (requestId !== undefined) this.#trace(pending, code);
  }

  /** Logs a request. Requests have ids only if the daemon logs at debug level. */
  #trace({ requestId, operation, begin }: PendingRequest, code?: ErrorCode): void {
    const ms = Math.round((monotonic() - begin) * 1_000) / 1_000;
    const named = operation.slice(0, LIMITS.request_id_max_chars);
    this.#log.debug({ requestId, operation: named, code, ms }, 'handled an operation');
  }
}

/** A request that has not been answered yet. */
interface PendingRequest {
  readonly id: number;
  readonly operation: string;
  readonly requestId: string | undefined;
  /** monotonic time; 0 for requests that are not traced */
  readonly begin: number;
}

type Request = [number, number, number, string, number, unknown, string?];

function isRequest(frame: unknown): frame is Request {
  return (
    Array.isArray(frame) &&
    (frame.length === 6 || (frame.length === 7 && isRequestId(frame[6]))) &&
    Number.isInteger(frame[0]) &&
    typeof frame[1] === 'number' &&
    Number.isInteger(frame[2]) &&
    typeof frame[3] === 'string' &&
    Number.isInteger(frame[4])
  );
}

/**
 * An HSM stores the newest epoch permanently, so it rejects values that a cluster could never
 * reach.
 */
const isEpoch = (value: number): boolean => value >= 0 && value <= LIMITS.epoch_max;

const isMutating = (operation: string): boolean =>
  Object.hasOwn(HSM_OPERATIONS, operation) && HSM_OPERATIONS[operation as HsmOperation].mutating;

const isRequestId = (value: unknown): boolean =>
  typeof value === 'string' && value.length > 0 && value.length <= LIMITS.request_id_max_chars;

/** Returns the error to send to the peer. */
function publicError(error: unknown): KeyspanError {
  if (error instanceof KeyspanError && isErrorCode(error.code)) return error;
  return new KeyspanError('HsmDeviceError', 'the HSM failed');
}
