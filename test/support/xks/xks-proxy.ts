import { createCipheriv, createDecipheriv, createHash, randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { createServer, type Server } from 'node:https';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { CA, OpensslAuthorities } from '../cryptography/openssl-authorities.js';
import { signedHeaders } from '../aws/sigv4-signer.js';
import { type TlsFiles } from '../cryptography/tls-files.js';

/** A key of the external key manager behind the proxy. */
export interface ExternalKey {
  readonly secret: Buffer;
  spec: string;
  usage: string[];
  status: string;
}

type Members = Record<string, unknown>;

/** A request that the proxy received. */
export interface SeenRequest {
  readonly path: string;
  readonly body: Members;
}

/** Responds in place of the proxy. `honest` is the response that the proxy would have sent. */
export type Fault = (
  response: ServerResponse,
  honest: { readonly status: number; readonly body: Members },
) => void;

const PREFIX = '/tenant';
const ACCESS_KEY = {
  accessKeyId: 'AKIAI2SFODNN7EXAMPLE',
  secretAccessKey: 'FYtE5EFA5FT0mCc3DrGUe2sti527BitkQ0Zr9MO9fvE',
};

/**
 * An independent XKS proxy, written only from the specification. It uses AES-GCM from node:crypto
 * and checks signatures with AWS's own signer. It violates the specification on demand.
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

  static async start({ requireClient = false, address = '127.0.0.1' } = {}): Promise<XksProxy> {
    const files = tlsText();
    const { ca, server: own } = files;
    const mutual = requireClient && { requestCert: true, rejectUnauthorized: true, ca };
    const server = createServer({ cert: own.certificate, key: own.privateKey, ...mutual });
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
    const { accessKeyId, secretAccessKey } = ACCESS_KEY;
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

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const content = await text(request).catch(() => '');
    const honest = await this.#honest(request, content);
    if (this.fault) return this.fault(response, honest);
    sendJson(response, honest.status, honest.body);
  }

  async #honest(
    request: IncomingMessage,
    content: string,
  ): Promise<{ status: number; body: Members }> {
    const { method = '', url = '' } = request;
    if (method !== 'POST') return { status: 405, body: {} };
    if (!url.startsWith(`${this.uriPath}/`)) return refusal(404, 'InvalidUriPathException');
    if (!(await isSigned(request, content))) return refusal(401, 'AuthenticationFailedException');
    let body: Members;
    try {
      body = JSON.parse(content) as Members;
    } catch {
      return refusal(400, 'ValidationException');
    }
    this.seen.push({ path: url, body });
    const [, operation, id = '', what] = url.slice(this.uriPath.length).split('/');
    if (operation === 'health') return { status: 200, body: this.#health() };
    const key = this.keys.get(id);
    if (!key) return refusal(404, 'KeyNotFoundException');
    const { spec: keySpec, usage: keyUsage, status: keyStatus } = key;
    if (what === 'metadata') return { status: 200, body: { keySpec, keyUsage, keyStatus } };
    if (keyStatus !== 'ENABLED') return refusal(400, 'InvalidStateException');
    if (body['encryptionAlgorithm'] !== 'AES_GCM') return refusal(400, 'ValidationException');
    const data = body[what === 'encrypt' ? 'plaintext' : 'ciphertext'];
    const isData = typeof data === 'string' && /^[A-Za-z0-9+/]{2,}=*$/.test(data);
    if (!isData) return refusal(400, 'ValidationException');
    if (what === 'encrypt') return { status: 200, body: this.#encrypt(key, body) };
    return decrypt(key, body);
  }

  #health(): Members {
    return {
      xksProxyFleetSize: 1,
      xksProxyVendor: 'a test',
      xksProxyModel: 'a proxy 1.0',
      ekmVendor: 'node',
      ekmFleetDetails: this.health.map((healthStatus, at) => ({
        id: `ekm-${at}`,
        model: 'crypto',
        healthStatus,
      })),
    };
  }

  #encrypt({ secret }: ExternalKey, body: Members): Members {
    const { metadata } = this;
    const aad = bytes(body['additionalAuthenticatedData']);
    const iv = randomBytes(12);
    const cipher = createCipheriv('aes-256-gcm', secret, iv).setAAD(bind(aad, metadata));
    const ciphertext = Buffer.concat([cipher.update(bytes(body['plaintext'])), cipher.final()]);
    const tag = cipher.getAuthTag();
    const all = Buffer.concat([aad, metadata ?? Buffer.alloc(0), iv, ciphertext, tag]);
    const algorithm = body['ciphertextDataIntegrityValueAlgorithm'];
    return {
      ciphertext: ciphertext.toString('base64'),
      initializationVector: iv.toString('base64'),
      authenticationTag: tag.toString('base64'),
      ...(metadata && { ciphertextMetadata: metadata.toString('base64') }),
      ...(algorithm === 'SHA_256' && {
        ciphertextDataIntegrityValue: createHash('sha256').update(all).digest('base64'),
      }),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.dropConnections();
    await closed;
  }
}

function decrypt({ secret }: ExternalKey, body: Members): { status: number; body: Members } {
  const given = body['ciphertextMetadata'];
  const metadata = given === undefined ? undefined : bytes(given);
  const iv = bytes(body['initializationVector']);
  const decipher = createDecipheriv('aes-256-gcm', secret, iv);
  decipher.setAAD(bind(bytes(body['additionalAuthenticatedData']), metadata));
  decipher.setAuthTag(bytes(body['authenticationTag']));
  try {
    const plaintext = Buffer.concat([decipher.update(bytes(body['ciphertext'])), decipher.final()]);
    return { status: 200, body: { plaintext: plaintext.toString('base64') } };
  } catch {
    return refusal(400, 'InvalidCiphertextException');
  }
}

const bytes = (value: unknown): Buffer =>
  Buffer.from(typeof value === 'string' ? value : '', 'base64');

function bind(aad: Buffer, metadata: Buffer | undefined): Buffer {
  if (!metadata) return aad;
  const lengths = [
    Buffer.of(aad.length >> 8, aad.length & 255),
    Buffer.of(metadata.length),
  ] as const;
  return Buffer.concat([lengths[0], aad, lengths[1], metadata]);
}

const refusal = (status: number, errorName: string): { status: number; body: Members } => ({
  status,
  body: { errorName, errorMessage: 'refused by a test' },
});

export function sendJson(response: ServerResponse, status: number, body: Members): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(JSON.stringify(body));
}

/** Compares the signature with the one that AWS's signer computes for the same request. */
async function isSigned(request: IncomingMessage, body: string): Promise<boolean> {
  const { 'x-amz-date': date, host = '', authorization = '' } = request.headers;
  const scope = /Credential=([^/]+)\/\d{8}\/([^/]+)\/([^/]+)\//.exec(authorization);
  if (typeof date !== 'string' || scope?.[1] !== ACCESS_KEY.accessKeyId) return false;
  const iso = date.replace(/^(.{4})(..)(..T..)(..)(..Z)$/, '$1-$2-$3:$4:$5');
  if (Math.abs(Date.parse(iso) - Date.now()) > 300_000) return false;
  const path = request.url ?? '';
  const signed = await signedHeaders(
    { method: 'POST', path, headers: { host }, body },
    {
      ...ACCESS_KEY,
      region: scope[2] ?? '',
      service: 'kms-xks-proxy',
      date: new Date(iso),
      applyChecksum: false,
    },
  );
  return signed['authorization'] === authorization;
}

let made: TlsFiles | undefined;

/** Certificates for localhost, created once with openssl. */
export function tlsText(): TlsFiles {
  if (made) return made;
  using authorities = new OpensslAuthorities();
  const ca = authorities.certify('ca', { extensions: CA });
  const issue = (name: string, ...extensions: string[]): TlsFiles['server'] => ({
    certificate: authorities.certify(name, { issuer: 'ca', extensions }),
    privateKey: authorities.privateKey(name),
  });
  const server = issue('localhost', 'subjectAltName=DNS:localhost,IP:127.0.0.1');
  const client = issue('cks.kms.eu-central-1.amazonaws.com', 'extendedKeyUsage=clientAuth');
  made = { ca, server, client };
  return made;
}
