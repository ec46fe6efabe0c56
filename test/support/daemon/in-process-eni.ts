import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { WebSocket, type ClientOptions } from 'ws';
import type { AccessKey } from '../../../src/auth/callers/credentials.js';
import { parsePrincipal } from '../../../src/auth/principal.js';
import {
  certifyClient,
  certifyServer,
  makeAuthority,
  privateKeyPem,
} from '../../../src/cluster/trust/certificates.js';
import { newClusterId, newHsmId } from '../../../src/core/ids.js';
import { LIMITS } from '../../../src/core/limits.js';
import { ConnectionRoom } from '../../../src/core/network/connection-room.js';
import { signingHeaders } from '../../../src/protocol/aws/signing.js';
import { Broadcast } from '../../../src/websocket/broadcast.js';
import type { WebSocketEndpointOptions } from '../../../src/websocket/connection.js';
import { EniListener } from '../../../src/websocket/eni-listener.js';
import { WebSocketEndpoint } from '../../../src/websocket/websocket.js';
import { freePort } from '../free-port.js';
import { silentLog } from '../silent-log.js';

export const ALICE = parsePrincipal('arn:aws:iam::111122223333:user/alice');
const HOST = '127.0.0.1';
const PATH = '/v1/us-east-1';
export const AUTHORITY = makeAuthority('Operator');

const toPems = ({ certificate, privateKey }: typeof AUTHORITY) => ({
  cert: certificate,
  key: privateKeyPem(privateKey),
});

type Identity = ReturnType<typeof toPems>;

const certifyHost = (): Identity => toPems(certifyServer({ operator: AUTHORITY, names: [HOST] }));

/** A client certificate for Alice that is valid for one day. */
export const certify = (changes: Partial<Parameters<typeof certifyClient>[0]> = {}) =>
  toPems(certifyClient({ authority: AUTHORITY, principal: ALICE.arn, days: 1, ...changes }));

export interface Upgrade extends ClientOptions {
  readonly path?: string;
  readonly subprotocol?: string;
}

/**
 * A listener and its WebSocket endpoint in the test's own process, where the test controls their
 * time, limits and credentials. No service is behind them.
 */
export class InProcessEni {
  readonly cluster = newClusterId();
  readonly keys = new Map<string, AccessKey>([
    ['alice', { id: 'alice', secret: Buffer.from('secret'), principal: ALICE }],
  ]);
  readonly revocations = new Set<string>();
  readonly broadcast = new Broadcast();
  readonly mtls = { isEnforced: false, trusts: () => false };
  /** the server's end of each connection that has reached the endpoint */
  readonly sockets: Socket[] = [];
  readonly address: { host: string; port: number; ca: string };
  readonly endpoint: WebSocketEndpoint;
  readonly listener: EniListener;

  private constructor(port: number, options: object, identity: Identity) {
    this.address = { host: HOST, port, ca: AUTHORITY.certificate };
    this.endpoint = new WebSocketEndpoint({
      cluster: this.cluster,
      region: 'us-east-1',
      callers: { keys: { find: (id: string) => this.keys.get(id) }, real: Date.now },
      revocations: {
        watch:
          ({ serial }) =>
          () =>
            this.revocations.has(serial),
      },
      owners: { findNameHolders: () => ({}) },
      installation: { auth: 'verify', account: '123456789012' },
      events: { arrivalEvent: () => undefined, refusalEvent: () => undefined },
      broadcast: this.broadcast,
      log: silentLog(),
      pkcs11: () => undefined,
      ...options,
    } as unknown as WebSocketEndpointOptions);
    this.listener = new EniListener({
      ip: HOST,
      port,
      tls: { ...identity, clientCa: AUTHORITY.certificate },
      mtls: this.mtls,
      log: silentLog(),
      room: new ConnectionRoom({ name: this.cluster, max: LIMITS.connections_max }),
      upgrade: (request, socket, head) => {
        this.sockets.push(socket);
        this.endpoint.upgrade(newHsmId(), request, socket, head);
      },
    });
  }

  /**
   * Listens until the current test ends.
   * @param options replace those of the endpoint
   * @param identity the server's certificate and key
   */
  static async start(options: object = {}, identity = certifyHost()): Promise<InProcessEni> {
    const eni = new InProcessEni(await freePort(), options, identity);
    await eni.listener.listen();
    onTestFinished(async () => {
      eni.listener.destroy();
      await eni.endpoint[Symbol.asyncDispose]();
    });
    return eni;
  }

  /** An upgrade that is signed with Alice's access key. */
  sign({ region = 'us-east-1', path = PATH } = {}): Upgrade {
    const request = { method: 'GET', target: path, host: `${HOST}:${this.address.port}` };
    const credentials = { accessKeyId: 'alice', secretAccessKey: 'secret' };
    const signer = { credentials, region, service: 'kms', nowMs: Date.now() };
    return { path, headers: signingHeaders(request, signer) };
  }

  /**
   * If the upgrade is refused, the error has the response's `status`, `code` and `message`.
   * @param onOpen called before the first message can arrive
   */
  open(upgrade: Upgrade = certify(), onOpen?: (client: WebSocket) => void): Promise<WebSocket> {
    const { port, ca } = this.address;
    const { path = PATH, subprotocol = 'keyspan.v1.json', ...options } = upgrade;
    const client = new WebSocket(`wss://${HOST}:${port}${path}`, subprotocol, { ca, ...options });
    onTestFinished(() => client.terminate());
    return new Promise((resolve, reject) => {
      client.on('open', () => {
        onOpen?.(client);
        resolve(client);
      });
      client.on('error', reject);
      client.on('unexpected-response', (_request, response) => {
        readRefusal(response).then(reject, reject);
      });
    });
  }
}

async function readRefusal(response: IncomingMessage): Promise<Error> {
  const { error } = (await json(response)) as { error: object };
  return Object.assign(new Error(), error, { status: response.statusCode });
}

/** Sends a request, and returns the next message. */
export async function ask(
  client: WebSocket,
  action: string,
  params: object = {},
): Promise<unknown> {
  client.send(JSON.stringify({ id: 1, action, params }));
  const [message] = await once(client, 'message');
  return JSON.parse(String(message));
}
