import { threadId } from 'node:worker_threads';
import type { IncomingHttpHeaders } from 'node:http';
import type { Duplex } from 'node:stream';
import { WebSocket, type RawData } from 'ws';
import { KeyspanError } from '../../core/errors.js';
import { attachDetail } from '../../core/errors/detail.js';
import { LIMITS } from '../../core/limits.js';
import { formatSender, SENDER_HEADER } from '../../core/processes/sender.js';
import {
  AWS_PORTS_HEADER,
  decodeMessage,
  DISK_HEADER,
  ENDPOINTS_EVENT,
  FOLLOW_HEADER,
  REQUEST_IDS_HEADER,
  SET_UP_HEADER,
  type Subprotocol,
} from '../../protocol/keyspan/client-frames.js';
import { createMessageWriter } from '../../core/streams/message-writer.js';
import type { Credentials } from '../../protocol/aws/signing.js';
import { reportUncaught } from '../calls/call-errors.js';
import { TIMER_MAX_MS } from '../calls/long-timer.js';
import { describeEni, openEniSocket } from './eni-socket.js';
import { ServiceError, UnexpectedResponse } from '../service-error.js';
import { signUpgrade, type CredentialSource } from './signed-identity.js';
import type { TlsOptions } from './tls-options.js';
import { isRefusedChain } from './refused-chain.js';
import { classifyFailure } from './failure-causes.js';

/** The identity of a client: a certificate, or an access key that signs the WebSocket handshake. */
export type ClientIdentity =
  | {
      /**
       * the client's certificate, in PEM or DER. Its subjectAltName holds the caller's ARN as a URI
       */
      readonly certificate: string | Uint8Array;
      /** PEM or DER, not encrypted */
      readonly privateKey: string | Uint8Array;
      readonly credentials?: undefined;
    }
  | {
      /** the access key of an IAM user, a role session or an account's root user */
      readonly credentials: CredentialSource;
      readonly certificate?: undefined;
      readonly privateKey?: undefined;
    };

/** The client's identity and the servers it trusts. */
export interface ConnectionOptions {
  readonly tls: TlsOptions;
  readonly identity: ClientIdentity;
  /** looks for a newer certificate of the same principal */
  readonly renewTls?: ((tls: TlsOptions) => TlsOptions | undefined) | undefined;
  readonly subprotocol: Subprotocol;
  readonly hsmName?: string;
  readonly tunnel?: string | undefined;
  /** the connection is dropped if the peer is silent for this long */
  readonly silenceMs: number;
  readonly isSetUp?: boolean | undefined;
}

interface Opening {
  readonly endpoint: string;
  readonly credentials: Credentials | undefined;
  /** cancels the handshake */
  readonly signal: AbortSignal;
}

/** The callbacks of a connection. */
export interface ConnectionOwner {
  received(connection: Connection, message: unknown): void;
  /** Called once when the connection fails, but not after `close`. */
  lost(connection: Connection, reason: Error): void;
}

/** How many heartbeats a peer may miss. The interval is a third of `silenceMs`. */
const HEARTBEATS_MISSED_MAX = 3;
/** Matches TLS certificate error codes, for which a retry would fail the same way. */
const TLS_REFUSAL = /^(?:ERR_SSL_|ERR_TLS_CERT|CERT_|UNABLE_TO_|SELF_SIGNED|DEPTH_ZERO)/;

/** Whether a retry would fail the same way. */
export function isFatal(error: unknown): boolean {
  if (error instanceof ServiceError) return true;
  const cause = error instanceof KeyspanError ? error.cause : error;
  if (cause instanceof KeyspanError) return true;
  if (cause instanceof UnexpectedResponse) return cause.isPermanent;
  if (isRefusedChain(cause)) return true;
  const code = (cause as { code?: unknown } | undefined)?.code;
  return typeof code === 'string' && TLS_REFUSAL.test(code);
}

/** One WebSocket to one ENI. */
export class Connection {
  readonly endpoint: string;
  /** the ports of the AWS endpoint on the ENI's machine; an older daemon names none */
  readonly awsPorts: readonly number[];
  /** Sends a message. Messages sent in the same event loop turn are written together. */
  readonly send: (message: Uint8Array | string) => void;
  /** whether the daemon has said that its store is stuck on a disk error */
  isDiskStuck: boolean;
  readonly #socket: WebSocket;
  readonly #subprotocol: Subprotocol;
  readonly #owner: ConnectionOwner;
  readonly #heartbeat: NodeJS.Timeout;
  #ended = false;
  #heard = true;
  #missed = 0;

  private constructor(
    socket: WebSocket,
    stream: Duplex,
    headers: IncomingHttpHeaders,
    setup: { endpoint: string; options: ConnectionOptions; owner: ConnectionOwner },
  ) {
    this.endpoint = setup.endpoint;
    this.awsPorts = String(headers[AWS_PORTS_HEADER]).match(/\d+/g)?.map(Number) ?? [];
    this.isDiskStuck = DISK_HEADER in headers;
    this.#socket = socket;
    this.send = createMessageWriter(socket, stream);
    this.#subprotocol = setup.options.subprotocol;
    this.#owner = setup.owner;
    this.#heartbeat = setInterval(
      () => this.#check(),
      Math.min(setup.options.silenceMs / HEARTBEATS_MISSED_MAX, TIMER_MAX_MS),
    );
    this.#heartbeat.unref();
    socket.on('message', (data) => this.#take(data));
    socket.on('pong', () => (this.#heard = true));
    socket.on('ping', () => (this.#heard = true));
    socket.on('error', (error) => this.#end(connectionLost(setup.endpoint, error)));
    socket.on('close', (code) => {
      this.#end(connectionLost(setup.endpoint, undefined, `closed with ${code}`));
    });
  }

  /**
   * Connects and authenticates both sides.
   * @throws ServiceError when the server refuses this client (401, 403), else KeyspanError
   * (KeyspanConnection)
   */
  static async open(
    { endpoint, credentials, signal }: Opening,
    options: ConnectionOptions,
    owner: ConnectionOwner,
  ): Promise<Connection> {
    const signed = credentials && (await signUpgrade(endpoint, credentials));
    const marks = options.isSetUp && { [SET_UP_HEADER]: 'yes' };
    const headers = {
      ...signed,
      ...marks,
      [FOLLOW_HEADER]: ENDPOINTS_EVENT,
      [REQUEST_IDS_HEADER]: 'yes',
      [DISK_HEADER]: 'yes',
      [SENDER_HEADER]: formatSender(process.pid, threadId),
    };
    const { tls, subprotocol, hsmName, tunnel } = options;
    const settings = {
      ...tls,
      subprotocol,
      hsmName,
      tunnel,
      headers,
      signal,
      maxPayload: LIMITS.client_answer_max_bytes,
      // CBOR messages are binary
      skipUTF8Validation: subprotocol === 'keyspan.v1.cbor',
    };
    const setup = { endpoint, options, owner };
    try {
      return await openEniSocket(
        endpoint,
        settings,
        (socket, stream, received) => new Connection(socket, stream, received, setup),
      );
    } catch (error) {
      throw findServiceError(error) ?? connectionFailed(endpoint, tunnel, error);
    }
  }

  get isOpen(): boolean {
    return !this.#ended;
  }

  /** whether the peer has stopped reading, so that further messages would only pile up */
  get isCongested(): boolean {
    return this.#socket.bufferedAmount > LIMITS.client_unsent_max_bytes;
  }

  /** Closes the connection, by force after `graceMs`. */
  async close(graceMs: number = LIMITS.close_grace_ms): Promise<void> {
    this.#ended = true;
    clearInterval(this.#heartbeat);
    if (this.#socket.readyState === WebSocket.CLOSED) return;
    await new Promise<void>((resolve) => {
      const timer = setTimeout(() => this.#socket.terminate(), graceMs);
      this.#socket.once('close', () => {
        clearTimeout(timer);
        resolve();
      });
      this.#socket.close(1000);
    });
  }

  #take(data: RawData): void {
    this.#heard = true;
    if (this.#ended) return;
    let message: unknown;
    try {
      message = decodeMessage(this.#subprotocol, data as Buffer);
      if (message === null || message === undefined) throw new Error('the message is empty');
    } catch (cause) {
      this.#end(connectionLost(this.endpoint, cause, 'sent an invalid message'));
      return;
    }
    try {
      this.#owner.received(this, message);
    } catch (error) {
      // ws would read nothing more after an exception, such as one from a caller's signal
      reportUncaught(error);
    }
  }

  /**
   * Sends a ping on each heartbeat, and drops the connection after too many heartbeats without a
   * response.
   */
  #check(): void {
    if (this.#heard) {
      this.#heard = false;
      this.#missed = 0;
    } else {
      this.#missed += 1;
    }
    if (this.#missed >= HEARTBEATS_MISSED_MAX) {
      this.#end(connectionLost(this.endpoint, undefined, 'stopped responding'));
    } else {
      this.#socket.ping();
    }
  }

  #end(reason: KeyspanError): void {
    if (this.#ended) return;
    this.#ended = true;
    clearInterval(this.#heartbeat);
    this.#socket.terminate();
    this.#owner.lost(this, reason);
  }
}

/** Refused credentials are the service's error. Mutual TLS, for one, belongs to the connection. */
function findServiceError(error: unknown): ServiceError | undefined {
  if (!(error instanceof UnexpectedResponse)) return undefined;
  const { status, reason, advice } = error;
  if (status !== 401 && status !== 403) return undefined;
  if (reason) return reason.code.endsWith('Exception') ? reason : undefined;
  const code = status === 401 ? 'UnrecognizedClientException' : 'AccessDeniedException';
  const refusal = new ServiceError(code, advice ?? 'the server does not accept this client');
  if (advice !== undefined) attachDetail(refusal, { kind: 'not-keyspan' });
  return refusal;
}

function connectionFailed(eni: string, tunnel: string | undefined, cause: unknown): KeyspanError {
  const error = connectionLost(describeEni(eni, tunnel), cause);
  attachDetail(error, classifyFailure(cause, tunnel));
  return error;
}

function connectionLost(endpoint: string, cause?: unknown, what?: string): KeyspanError {
  const why = what ?? (cause instanceof Error ? cause.message : 'was lost');
  return new KeyspanError('KeyspanConnection', `${endpoint}: ${why}`, { cause });
}
