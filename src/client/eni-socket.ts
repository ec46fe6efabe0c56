// Opens a WebSocket to an ENI, for requests or for a PKCS #11 stream.
import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import type { PeerCertificate } from 'node:tls';
import { WebSocket, type ClientOptions } from 'ws';
import { tryOr } from '../core/fallback.js';
import { LIMITS } from '../core/limits.js';
import { sendHandshake } from './handshake.js';
import { KEY_EXCHANGE } from './key-exchange.js';
import { checkHsmIdentity } from './server-identity.js';
import { UnexpectedResponse } from './service-error.js';

export interface EniSocketOptions extends ClientOptions {
  readonly subprotocol: string;
  readonly hsmName?: string | undefined;
}

/**
 * Connects, and authenticates both sides.
 * @param take called synchronously, because the first message may have arrived with the handshake
 * @throws UnexpectedResponse, or the error of the network or of TLS
 */
export async function openEniSocket<T>(
  endpoint: string,
  { subprotocol, hsmName, ...options }: EniSocketOptions,
  take: (socket: WebSocket, stream: Duplex) => T,
): Promise<T> {
  const socket = new WebSocket(endpoint, subprotocol, {
    ...KEY_EXCHANGE,
    ...options,
    checkServerIdentity: (_host: string, certificate) => {
      // ws declares a boolean, but Node.js, which calls this, expects an error or undefined
      const peer = certificate as unknown as PeerCertificate;
      return checkHsmIdentity(peer, hsmName) as unknown as boolean;
    },
    perMessageDeflate: false,
    finishRequest: sendHandshake,
    followRedirects: false,
  });
  return await new Promise<T>((resolve, reject) => {
    socket.once('upgrade', ({ socket: stream }) => {
      socket.once('open', () => {
        socket.removeAllListeners();
        resolve(take(socket, stream));
      });
    });
    socket.on('error', reject);
    socket.once('unexpected-response', (_request, response) => {
      void readRefusal(response, response)
        .then(reject)
        .finally(() => socket.terminate());
    });
  });
}

/** Reads as much of a refusal's body as arrives promptly, and closes the connection. */
async function readRefusal(
  { statusCode = 0 }: IncomingMessage,
  body: IncomingMessage | Duplex,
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
  return new UnexpectedResponse(statusCode, error);
}
