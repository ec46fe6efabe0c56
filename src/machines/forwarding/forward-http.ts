import { once } from 'node:events';
import { request as send, type IncomingMessage, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import { identifyPeer, type LocalUsers } from '../../auth/known-secret.js';
import { deadlineIn } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { detectProtocol, RPC_PROTOCOLS } from '../../aws/endpoint/protocols.js';
import { isProbe } from '../../aws/endpoint/readiness.js';
import { discardBody } from '../../aws/endpoint/request-body.js';
import { readHead, type RequestHead } from '../../aws/endpoint/request-head.js';
import { askToRetry } from '../../aws/endpoint/retry-later.js';
import { isS3Request } from '../../aws/endpoint/s3-requests.js';
import { CUT_OFF } from '../leases/read-lease.js';
import type { Machine } from '../machine.js';
import { AWS, CONFIRM } from './calls.js';

interface Forwarder {
  readonly machine: Machine;
  readonly localUsers: LocalUsers;
}

/** The requests that a follower answers itself. KMS forwards its own changes. */
const isOwn = (head: RequestHead): boolean =>
  head.method === 'POST' ? isKms(head) : isProbe(head) || isPublicFile(head);

function isKms(head: RequestHead): boolean {
  const protocol = detectProtocol(head);
  if (protocol === 'query' || isS3Request(head)) return false;
  return RPC_PROTOCOLS[protocol].readOperation(head).target === 'TrentService';
}

/** A signed request with such a path is for a bucket of that name. */
const isPublicFile = ({ target, headers }: RequestHead): boolean =>
  !headers.has('authorization') && /^\/public\/[^?]*$/.test(target);

/**
 * Passes a request of the AWS endpoint on to the leader as it is, whatever its service.
 * @returns false if this machine serves the request itself
 */
export function forwardHttp(
  forwarder: Forwarder,
  request: IncomingMessage,
  response: ServerResponse,
): boolean {
  const isLocal = isOwn(readHead(request));
  if (isLocal && (forwarder.machine.lease.isHeld || request.method !== 'POST')) return false;
  // without a lease not even a refusal can be trusted, because an access key may be new
  if (isLocal) refuse(request, response, CUT_OFF);
  else {
    relay(forwarder, request, response).catch((error: unknown) => {
      refuse(request, response, isKeyspanError(error) ? error.message : 'The leader was lost.');
    });
  }
  return true;
}

async function relay(
  { machine, localUsers }: Forwarder,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const { leader: link, peers } = machine;
  const { socket } = request;
  const tlsVersion = (socket as Partial<TLSSocket>).getProtocol?.() ?? undefined;
  const { stream, leader } = await link.open(AWS, {
    remoteAddress: socket.remoteAddress,
    localAddress: socket.localAddress,
    tlsVersion,
    peerKind: identifyPeer(socket, localUsers),
  });
  if (response.destroyed || socket.destroyed) return void stream.destroy();
  response.once('close', () => stream.destroy());
  const { method, url: path, rawHeaders: headers } = request;
  const createConnection = (): Socket => stream as Socket;
  const forwarded = send({ method, path, headers, setHost: false, createConnection });
  forwarded.on('error', () => undefined).once('continue', () => response.writeContinue());
  if (request.headers.expect !== undefined) forwarded.flushHeaders();
  request.pipe(forwarded);
  const [answer] = (await once(forwarded, 'response')) as [IncomingMessage];
  answer.on('error', () => response.destroy());
  await peers.call(leader, CONFIRM, undefined, deadlineIn(LIMITS.request_timeout_ms));
  response.writeHead(answer.statusCode ?? 502, withoutConnectionHeaders(answer.rawHeaders));
  // the leader may answer before the upload is complete, and the next request comes after its rest
  answer.once('end', () => discardBody(request, response)).pipe(response);
}

/** These describe the tunnel, not the client's connection. */
function withoutConnectionHeaders(raw: readonly string[]): string[] {
  const isKept = (name = ''): boolean =>
    !/^(?:connection|keep-alive|transfer-encoding)$/i.test(name);
  return raw.filter((_, at) => isKept(raw[at - (at % 2)]));
}

function refuse(request: IncomingMessage, response: ServerResponse, message: string): void {
  if (response.headersSent) return void response.destroy();
  discardBody(request, response);
  askToRetry(request, response, 503, message);
}
