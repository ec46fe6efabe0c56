import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server, type ServerOptions } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout } from 'node:timers/promises';
import type { TLSSocket } from 'node:tls';
import { CA, OpensslAuthorities } from '../cryptography/openssl-authorities.js';
import { type TlsFiles } from '../cryptography/tls-files.js';
import { ProxyCipher, Refusal, type Members } from './proxy-cipher.js';
import { checkCaller, checkData, CREDENTIALS, isSigned } from './proxy-guards.js';

/** A key of the external key manager behind the proxy. */
export interface ExternalKey {
  readonly secret: Buffer;
  spec: string;
  usage: string[];
  status: string;
}

/** A request that the proxy received. */
export interface SeenRequest {
  readonly path: string;
  readonly body: Members;
}

/** Responds in place of the proxy. `honest` is the response that the proxy would have sent. */
export type Fault = (
  response: ServerResponse,
  honest: { readonly status: number; readonly body: Members },
  requestBody: string,
) => void;

const PREFIX = '/tenant';
const CLIENT_NAME = 'cks.kms.eu-central-1.amazonaws.com';
const ROUTE = /^\/tenant\/kms\/xks\/v1\/(?:health|keys\/([^/]+)\/(metadata|encrypt|decrypt))$/;
const STATUSES: Readonly<Record<string, number>> = {
  AuthenticationFailedException: 401,
  AccessDeniedException: 403,
  KeyNotFoundException: 404,
  InvalidUriPathException: 404,
  ThrottlingException: 429,
  InternalException: 500,
  UnsupportedOperationException: 501,
};

const UNAUTHENTICATED = 'AuthenticationFailedException';
const NO_PATH = 'InvalidUriPathException';
const INVALID = 'ValidationException';

interface StartOptions {
  readonly requireClient?: boolean;
  readonly address?: string;
  readonly tls?: ServerOptions;
}

/**
 * An independent XKS proxy, written only from the specification. It uses AES-GCM from node:crypto
 * and checks signatures with AWS's own signer. Its switches plant faults or choose variants.
 */
export class XksProxy implements AsyncDisposable {
  readonly uriPath = `${PREFIX}/kms/xks/v1`;
  readonly keys = new Map<string, ExternalKey>();
  readonly seen: SeenRequest[] = [];
  readonly region = 'eu-central-1';
  /** the health that the proxy reports for its key managers */
  health = ['ACTIVE'];
  /** the metadata that the proxy adds to each ciphertext */
  metadata: Buffer | undefined = Buffer.from('key_version=1');
  fault: Fault | undefined;
  readonly switches = new Set<string>();
  /** the switches that were on when the proxy looked */
  readonly consulted = new Set<string>();
  /** switches that turn off when the proxy has looked */
  readonly once = new Set<string>();
  readonly #is = (name: string): boolean =>
    (this.switches.has(name) || this.once.delete(name)) && !!this.consulted.add(name);
  /** the last additional data on each connection */
  readonly #keptData = new WeakMap<object, unknown>();
  readonly #cipher = new ProxyCipher(this.#is);
  readonly #server: Server;
  readonly #ca: string;
  /** a client certificate that is accepted when `requireClient` is set */
  readonly client: { readonly certificate: string; readonly privateKey: string };

  private constructor(server: Server, files: TlsFiles) {
    this.#server = server;
    this.#ca = files.ca;
    this.client = files.client;
    server.on('request', (request, response) => void this.#answer(request, response));
  }

  static async start(options: StartOptions = {}): Promise<XksProxy> {
    const { requireClient = false, address = '127.0.0.1', tls } = options;
    const files = tlsText();
    const { ca, server: own } = files;
    const mutual = requireClient && { requestCert: true, rejectUnauthorized: true, ca };
    const server = createServer({ cert: own.certificate, key: own.privateKey, ...mutual, ...tls });
    await new Promise<void>((resolve) => server.listen(0, address, resolve));
    const proxy = new XksProxy(server, files);
    proxy.addKey('external-1');
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get endpoint(): string {
    return `https://localhost:${this.port}`;
  }

  /** The CA of the proxy's certificate, in PEM. */
  get ca(): string {
    return this.#ca;
  }

  get access(): {
    endpoint: string;
    uriPath: string;
    region: string;
    accessKeyId: string;
    secretAccessKey: Buffer;
  } {
    const { endpoint, uriPath, region } = this;
    const [[accessKeyId, secretAccessKey]] = CREDENTIALS;
    const secret = Buffer.from(secretAccessKey);
    return { endpoint, uriPath, region, accessKeyId, secretAccessKey: secret };
  }

  /** The parameters of CreateCustomKeyStore. */
  get keyStoreParams(): Record<string, unknown> {
    const { endpoint, uriPath, accessKeyId, secretAccessKey } = this.access;
    return {
      CustomKeyStoreName: 'theirs',
      CustomKeyStoreType: 'EXTERNAL_KEY_STORE',
      XksProxyConnectivity: 'PUBLIC_ENDPOINT',
      XksProxyUriEndpoint: endpoint,
      XksProxyUriPath: uriPath,
      XksProxyAuthenticationCredential: {
        AccessKeyId: accessKeyId,
        RawSecretAccessKey: secretAccessKey.toString(),
      },
    };
  }

  addKey(id: string): ExternalKey {
    const usage = ['ENCRYPT', 'DECRYPT', 'WRAP'];
    const key = { secret: randomBytes(32), spec: 'AES_256', usage, status: 'ENABLED' };
    this.keys.set(id, key);
    return key;
  }

  /** The number of open connections. */
  connections(): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#server.getConnections((error, count) => (error ? reject(error) : resolve(count)));
    });
  }

  /** Closes all connections, as a restart does. */
  dropConnections(): void {
    this.#server.closeAllConnections();
  }

  restart({ keepsConnections = false } = {}): void {
    if (!keepsConnections) this.dropConnections();
    this.#cipher.restart();
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const is = this.#is;
    const content = await text(request).catch(() => '');
    const client = (request.socket as TLSSocket).getPeerCertificate()?.subject?.CN;
    if (client && client !== CLIENT_NAME && !is('accepts any subject'))
      return void response.destroy();
    const honest = await this.#serve(request, content).catch((error: unknown) => {
      if (!(error instanceof Refusal)) throw error;
      const { status, body } = this.#refuse(error.message);
      const quote = error.cause && { errorMessage: (error.cause as Buffer).toString('base64') };
      return { status, body: { ...body, ...(quote as object) } };
    });
    if (this.fault) return this.fault(response, honest, content);
    const { status, body } = honest;
    const isPlain = status === 200 ? is('answers as text/plain') : is('sends errors as text/plain');
    const json = is('names a charset') ? 'application/json; charset=utf-8' : 'application/json';
    if (is('closes each connection')) response.setHeader('connection', 'close');
    const more = is('adds fields to its answers') ? { vendorField: 1 } : {};
    response.writeHead(status, { 'content-type': isPlain ? 'text/plain' : json });
    response.end(JSON.stringify({ ...body, ...more }));
  }

  #refuse(errorName: string): { status: number; body: Members } {
    const is = this.#is;
    const status = is('gives all errors the status 400') ? 400 : (STATUSES[errorName] ?? 400);
    if (is('has errors without a message')) return { status, body: { errorName } };
    if (is('has errors without a name')) return { status, body: { message: errorName } };
    const repeats = is('has long messages') ? 40 : 1;
    const end = is('has messages that are not ASCII') ? '…' : '';
    return { status, body: { errorName, errorMessage: 'refused by a test'.repeat(repeats) + end } };
  }

  async #serve(
    request: IncomingMessage,
    content: string,
  ): Promise<{ status: number; body: Members }> {
    const is = this.#is;
    const { method = '', url = '' } = request;
    const [isRoute, id = '', route = 'health'] = ROUTE.exec(url) ?? [];
    const isOpen = is(`does not authenticate ${route}`);
    const isAuthentic = isOpen || (await isSigned(is, request, content));
    if (!isAuthentic && is('authenticates first')) throw new Refusal(UNAUTHENTICATED);
    if (method !== 'POST') return { status: is(`has no GET for ${route}`) ? 404 : 405, body: {} };
    const isAnswered = is('answers any path') && url.startsWith(this.uriPath);
    if (!(isRoute ?? isAnswered) || is(`lacks ${route}`)) throw new Refusal(NO_PATH);
    if (!isAuthentic) throw new Refusal(UNAUTHENTICATED);
    if (is('limits requests to 20 kB') && content.length > 20_000) throw new Refusal(INVALID);
    const body = parseBody(content) ?? this.#replaceMalformedBody(route);
    this.seen.push({ path: url, body });
    if (is('throttles now and then') && this.seen.length % 40 === 0)
      throw new Refusal('ThrottlingException');
    if (is('is late once') && this.seen.length === 20) await setTimeout(300);
    if (is('keeps additional data on a connection')) {
      body['keptData'] = body['additionalAuthenticatedData'] ?? this.#keptData.get(request.socket);
      this.#keptData.set(request.socket, body['keptData']);
    }
    checkCaller(is, route, body);
    if (is(`fails to ${route}`)) throw new Refusal('InternalException');
    const answer = route === 'health' ? this.#health() : await this.#useKey(id, route, body);
    return { status: 200, body: answer };
  }

  #replaceMalformedBody(route: string): Members {
    if (route === 'metadata' && this.#is('describes a key without reading the body'))
      return { requestMetadata: { kmsOperation: 'CreateKey' } };
    throw new Refusal(INVALID);
  }

  async #useKey(id: string, route: string, body: Members): Promise<Members> {
    const is = this.#is;
    const similar = [...this.keys].find(([one]) => id.startsWith(one))?.[1];
    const key = this.keys.get(id) ?? (is('matches ids by their start') ? similar : undefined);
    if (!key) throw new Refusal('KeyNotFoundException');
    const { spec: keySpec, usage, status: keyStatus } = key;
    const isRefused = route === 'metadata' ? is('does not describe a disabled key') : true;
    const isOverlooked = route === 'decrypt' && is('decrypts with a disabled key');
    if (keyStatus !== 'ENABLED' && isRefused && !isOverlooked)
      throw new Refusal('InvalidStateException');
    const keyUsage = is('lists 12 usages') ? [usage, usage, usage, usage].flat() : usage;
    if (route === 'metadata')
      return { keySpec: is('has the key spec RSA_0') ? 'RSA_0' : keySpec, keyUsage, keyStatus };
    if (!usage.includes(route.toUpperCase()) && !is('ignores the usage'))
      throw new Refusal('InvalidKeyUsageException');
    checkData(is, route, body);
    const secret = is('has one key for all ids') ? Buffer.alloc(32, 1) : key.secret;
    if (route === 'decrypt' && is('loses sight of the key'))
      throw new Refusal('KeyNotFoundException');
    if (route === 'decrypt') return this.#cipher.decrypt(secret, body);
    if (is('rotates its key')) return await this.#cipher.encryptRotating(secret, body);
    const metadata = is('has 21 bytes of metadata') ? Buffer.alloc(21) : this.metadata;
    return await this.#cipher.encrypt(secret, body, is('has no metadata') ? undefined : metadata);
  }

  #health(): Members {
    const states = this.#is('has a degraded key manager') ? ['ACTIVE', 'DEGRADED'] : this.health;
    return {
      xksProxyFleetSize: this.#is('has its fleet size as text') ? '1' : 1,
      xksProxyVendor: 'a test',
      xksProxyModel: this.#is('has no version') ? 'a proxy' : 'a proxy 1.0',
      ekmVendor: 'node',
      ekmFleetDetails: states.map((healthStatus, at) => ({
        id: `ekm-${at}`,
        model: 'crypto 1',
        healthStatus,
      })),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.dropConnections();
    await closed;
  }
}

/** @returns undefined unless it is a JSON object */
export function parseBody(content: string): Members | undefined {
  try {
    return (JSON.parse(content) as Members | null) ?? undefined;
  } catch {
    return undefined;
  }
}

export function sendJson(response: ServerResponse, status: number, body: Members): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(JSON.stringify(body));
}

type ProxyFiles = TlsFiles & Record<'stranger' | 'expiring' | 'misnamed', TlsFiles['server']>;

let made: ProxyFiles | undefined;

/** Certificates for localhost, created once with openssl. */
export function tlsText(): ProxyFiles {
  if (made) return made;
  using authorities = new OpensslAuthorities();
  const ca = authorities.certify('ca', { extensions: CA });
  const issue = (name: string, extension: string, days = 3_652): TlsFiles['server'] => ({
    certificate: authorities.certify(name, { issuer: 'ca', extensions: [extension], days }),
    privateKey: authorities.privateKey(name),
  });
  const names = 'subjectAltName=DNS:localhost,IP:127.0.0.1';
  made = {
    ca,
    server: issue('localhost', names),
    expiring: issue('expiring', names, 10),
    misnamed: issue('misnamed', 'subjectAltName=DNS:xks.example.com'),
    client: issue(CLIENT_NAME, 'extendedKeyUsage=clientAuth'),
    stranger: issue('stranger', 'extendedKeyUsage=clientAuth'),
  };
  return made;
}
