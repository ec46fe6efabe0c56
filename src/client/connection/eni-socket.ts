// Opens a WebSocket to an ENI, for requests or for a PKCS #11 stream.
import { once } from 'node:events';
import { request, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { PeerCertificate } from 'node:tls';
import { WebSocket, type ClientOptions } from 'ws';
import { tryOr } from '../../core/fallback.js';
import { LIMITS } from '../../core/limits.js';
import { sendHandshake } from './handshake.js';
import { PeerChain } from './refused-chain.js';
import { checkHsmIdentity } from './server-identity.js';
import { UnexpectedResponse } from '../service-error.js';
import { chooseCiphers } from './tls-options.js';
import { WEBSOCKET_PORT } from '../../protocol/keyspan/client-frames.js';

export interface EniSocketOptions extends ClientOptions {
  readonly subprotocol: string;
  readonly hsmName?: string | undefined;
  /** the AWS endpoint through which to reach the ENI */
  readonly tunnel?: string | undefined;
  /** cancels the handshake */
  readonly signal?: AbortSignal | undefined;
}

/**
 * Connects, and authenticates both sides.
 * @param take called synchronously, because the first message may have arrived with the handshake
 * @throws UnexpectedResponse, or the error of the network or of TLS
 */
export async function openEniSocket<T>(
  endpoint: string,
  { subprotocol, hsmName, tunnel, signal, ...options }: EniSocketOptions,
  take: (socket: WebSocket, stream: Duplex, headers: IncomingMessage['headers']) => T,
): Promise<T> {
  const chain = new PeerChain();
  const passage =
    tunnel === undefined ? undefined : await openTunnel(tunnel, new URL(endpoint), signal);
  const startTls = passage && deferTls(passage);
  const socket = new WebSocket(endpoint, subprotocol, {
    ...chooseCiphers(),
    ...options,
    // ws passes this option on to `tls.connect`
    ...(passage && { socket: passage }),
    checkServerIdentity: (_host: string, certificate) => {
      // ws declares a boolean, but Node.js, which calls this, expects an error or undefined
      const peer = certificate as unknown as PeerCertificate;
      return checkHsmIdentity(peer, hsmName) as unknown as boolean;
    },
    perMessageDeflate: false,
    finishRequest: (opening) => {
      chain.watch(opening);
      if (startTls) opening.once('socket', startTls);
      sendHandshake(opening, signal);
    },
    followRedirects: false,
  });
  return await new Promise<T>((resolve, reject) => {
    socket.once('upgrade', ({ socket: stream, headers }) => {
      socket.once('open', () => {
        socket.removeAllListeners();
        resolve(take(socket, stream, headers));
      });
    });
    socket.on('error', (error) => reject(chain.explain(error)));
    socket.once('unexpected-response', (_request, response) => {
      void readRefusal(response, response)
        .then(reject)
        .finally(() => socket.terminate());
    });
  });
}

/** Names an ENI in a message. */
export const describeEni = (eni: string, tunnel: string | undefined): string =>
  tunnel === undefined ? eni : `${eni} through ${tunnel}`;

/** Keyspan's own refusals always give a reason. */
const NOT_KEYSPAN =
  'Something other than Keyspan has refused the CONNECT request. A load balancer or proxy in ' +
  'front of Keyspan must work at the TCP level, not with HTTP.';

async function openTunnel(
  tunnel: string,
  { hostname, port }: URL,
  signal: AbortSignal | undefined,
): Promise<Socket> {
  const path = `${hostname}:${port || WEBSOCKET_PORT}`;
  const sent = request(tunnel, { method: 'CONNECT', path, headers: { host: path }, agent: false });
  sendHandshake(sent, signal);
  const [response, socket, early] = (await once(sent, 'connect')) as [
    IncomingMessage,
    Socket,
    Buffer,
  ];
  socket.on('error', () => socket.destroy());
  socket.unshift(early);
  if (response.statusCode !== 200) throw await readRefusal(response, socket, NOT_KEYSPAN);
  return socket.setNoDelay();
}

/**
 * Makes TLS wait, as it does on a socket that is still connecting. Node.js refuses to give a
 * request a socket with unread bytes, and the ENI's first TLS message could arrive that early.
 * @returns the function that starts TLS
 */
function deferTls(socket: Socket): () => void {
  Object.assign(socket, { connecting: true });
  return () => void Object.assign(socket, { connecting: false }).emit('connect');
}

/** Reads as much of a refusal's body as arrives promptly, and closes the connection. */
async function readRefusal(
  { statusCode = 0 }: IncomingMessage,
  body: IncomingMessage | Duplex,
  advice?: string,
): Promise<UnexpectedResponse> {
  const timer = setTimeout(() => body.destroy(), LIMITS.close_grace_ms);
  let text = '';
  try {
    for await (const chunk of body.setEncoding('utf8') as AsyncIterable<string>) {
      text += chunk;
      if (text.length > LIMITS.client_answer_max_bytes) break;
    }
  } catch {
    // the status alone must do
  }
  clearTimeout(timer);
  body.destroy();
  const error = tryOr(() => (JSON.parse(text) as { error?: unknown }).error, undefined);
  return new UnexpectedResponse(statusCode, error, advice);
}
