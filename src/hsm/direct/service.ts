import { once } from 'node:events';
import { createServer, type Server, type Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { CKR } from '../../core/pkcs11.js';
import { LIMITS } from '../../core/limits.js';
import { listenPrivately } from '../../core/network/server.js';
import { BusyWait } from '../../core/tasks/busy-wait.js';
import { StallTimer } from '../../core/tasks/stall-timer.js';
import { SINGLE_PART_CALLS, type P11Values } from '../../protocol/p11/calls.js';
import { readRequest, writeError, writeReply, type P11Request } from '../../protocol/p11/codec.js';
import { P11FrameReader, isQuiet, type P11Frame } from '../../protocol/p11/frames.js';
import { hsmMechanism, findMechanismInfo } from '../../protocol/p11/hsm-mechanism.js';
import type { P11Mechanism } from '../../protocol/p11/mechanism.js';
import { P11_DIALECT } from '../../protocol/p11/wire.js';
import type { Session } from '../authority/authority.js';
import { cipherData } from '../operations/cryptography/p11-operations.js';
import { signData, verifyData } from '../operations/cryptography/signature-operations.js';
import type { DirectPerformer, DirectStep } from '../state/direct-uses.js';
import type { Hsm } from '../state/hsm.js';
import { PermitFile } from '../../core/processes/permit-file.js';

type SinglePartCall = keyof typeof SINGLE_PART_CALLS;

const isSinglePart = (call: string | undefined): call is SinglePartCall =>
  call !== undefined && Object.hasOwn(SINGLE_PART_CALLS, call);

/**
 * Handles PKCS #11 applications that connect directly, using the same calls that Keyspan's module
 * would send to the daemon. Only successful results count: if a call is rejected here, the module
 * retries it through the daemon, which picks another HSM or the correct return value.
 */
export class DirectService {
  readonly #hsm: Hsm;
  readonly #permits: PermitFile;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  private constructor(hsm: Hsm, permits: PermitFile) {
    this.#hsm = hsm;
    this.#permits = permits;
    this.#server = createServer((socket) => this.#accept(socket));
    this.#server.maxConnections = LIMITS.p11_connections_max;
  }

  static async listen(hsm: Hsm, path: string): Promise<DirectService> {
    const service = new DirectService(hsm, new PermitFile(path));
    await listenPrivately(service.#server, path);
    return service;
  }

  /** Closes all connections and removes the socket. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
    this.#permits[Symbol.dispose]();
  }

  #accept(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once('close', () => this.#sockets.delete(socket));
    DirectConnection.serve(this.#hsm, this.#permits, socket);
  }
}

/** The connection of one application. */
class DirectConnection {
  readonly #hsm: Hsm;
  readonly #permits: PermitFile;
  readonly #socket: Socket;
  readonly #reader = new P11FrameReader();
  readonly #busyWait = new BusyWait();
  readonly #stall: StallTimer;
  #greeting: Buffer = Buffer.alloc(0);
  /** set once the ticket has been read */
  #perform: DirectPerformer | undefined;
  /** the Init request that belongs to the next call */
  #init: P11Request | undefined;

  private constructor(hsm: Hsm, permits: PermitFile, socket: Socket) {
    this.#hsm = hsm;
    this.#permits = permits;
    this.#socket = socket;
    this.#stall = new StallTimer({
      onStall: () => socket.destroy(),
      isPaused: () => socket.isPaused(),
    });
    socket.once('close', () => this.#stall.stop());
  }

  static serve(hsm: Hsm, permits: PermitFile, socket: Socket): void {
    const connection = new DirectConnection(hsm, permits, socket);
    socket.setTimeout(LIMITS.frame_hello_timeout_ms, () => socket.destroy());
    socket.on('data', (chunk: Buffer) => connection.#receive(chunk));
    socket.on('error', () => undefined);
  }

  #receive(chunk: Buffer): void {
    this.#busyWait.arrived();
    try {
      const rest = this.#perform ? chunk : this.#greet(chunk);
      const frames = this.#reader.push(rest);
      this.#stall.received(chunk.length, {
        frames: frames.length,
        isPartial: this.#reader.partial,
      });
      if (!this.#serveOne(frames)) void this.#serveRest(frames);
    } catch {
      // invalid ticket or malformed frames: the module falls back to the daemon
      this.#socket.destroy();
    }
  }

  /**
   * Reads the ticket that starts the connection.
   * @returns the bytes that follow it
   */
  #greet(chunk: Buffer): Buffer {
    const length = LIMITS.direct_ticket_chars;
    const bytes = Buffer.concat([this.#greeting, chunk]);
    if (bytes.length < length) {
      this.#greeting = bytes;
      return Buffer.alloc(0);
    }
    this.#perform = findPerformer(this.#hsm, bytes.toString('latin1', 0, length));
    if (!this.#perform) throw new Error('the ticket is not valid');
    this.#socket.setTimeout(0);
    return bytes.subarray(length);
  }

  /**
   * Answers the first call, and removes its frames.
   * @returns whether the connection is ready for more input
   */
  #serveOne(frames: P11Frame[]): boolean {
    for (let frame = frames.shift(); frame; frame = frames.shift()) {
      const request = readRequest(frame.body, P11_DIALECT);
      const init = this.#init;
      this.#init = isQuiet(frame) ? request : undefined;
      if (this.#init) continue;
      const isRead = this.#socket.write(this.#reply(frame.code, init, request));
      this.#busyWait.expect();
      return isRead && frames.length === 0;
    }
    return true;
  }

  /**
   * Pipelined calls take turns with the HSM's other work, and wait while the application does not
   * read its replies. Nothing more is read from it meanwhile.
   */
  async #serveRest(frames: P11Frame[]): Promise<void> {
    const socket = this.#socket.pause();
    try {
      do await (socket.writableNeedDrain ? once(socket, 'drain') : setImmediate());
      while (socket.writable && !this.#serveOne(frames));
      socket.resume();
    } catch {
      socket.destroy();
    }
  }

  #reply(code: number, init: P11Request | undefined, request: P11Request): Buffer {
    const { call } = request;
    try {
      // faults affect only the daemon's requests
      const isOpen = !this.#hsm.faults?.isArmed;
      if (isOpen && isSinglePart(call) && init?.call === SINGLE_PART_CALLS[call].init) {
        const values = this.#perform?.({ init, request, permits: this.#permits });
        if (values) {
          this.#hsm.directUses.count += 1;
          return writeReply(code, call, values as P11Values<typeof call>, P11_DIALECT);
        }
      }
    } catch {
      // the module retries through the daemon, which reports the actual error
    }
    return writeError(code, CKR.FUNCTION_REJECTED);
  }
}

/** A ticket belongs to the login of an HSM user, or to an application of a partition. */
function findPerformer(hsm: Hsm, ticket: string): DirectPerformer | undefined {
  const login = hsm.directUses.findSession(ticket);
  if (login === undefined) return hsm.partitions?.findPerformer(ticket);
  return (step) => {
    const session = hsm.session(login);
    return session && perform(hsm, session, step);
  };
}

/** Runs a call and returns its results, or undefined if the daemon must handle it instead. */
function perform(hsm: Hsm, session: Session, step: DirectStep): [] | [Uint8Array] | undefined {
  const { init, request, permits } = step;
  const [, mechanism, handle] = init.args as [number, P11Mechanism | null, number];
  const { purpose } = SINGLE_PART_CALLS[request.call as SinglePartCall];
  if (!mechanism) return undefined;
  const named = { purpose, mechanism: mechanism.type, handle };
  const use = hsm.directUses.find(session.id, named);
  const mechanismInfo = findMechanismInfo(mechanism);
  const converted = mechanismInfo && hsmMechanism(mechanism, mechanismInfo);
  const [, given, last] = request.args as [number, Uint8Array | null, unknown];
  const data = given ?? new Uint8Array(0);
  if (!use || !converted || data.length > (use.dataMax ?? LIMITS.p11_chunk_max_bytes)) {
    return undefined;
  }
  const { keyId, generation } = use;
  if (generation !== undefined && !permits.isValid(generation)) return undefined;
  if (purpose === 'verify') {
    const fields = { keyId, mechanism: converted, data, signature: last as Uint8Array };
    return verifyData(hsm, session, fields).valid ? [] : undefined;
  }
  const output =
    purpose === 'sign'
      ? signData(hsm, session, { keyId, mechanism: converted, data }).signature
      : cipherData(hsm, session, { keyId, mechanism: converted, data, direction: purpose }).data;
  return typeof last === 'number' && output.length <= last ? [output] : undefined;
}
