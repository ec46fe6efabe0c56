import { Agent, request as send } from 'node:https';
import type { IncomingMessage } from 'node:http';
import { signedHeaders, type SigningOptions } from '../aws/sigv4-signer.js';

export const METADATA = {
  awsPrincipalArn: 'arn:aws:iam::123456789012:user/Alice',
  kmsKeyArn: 'arn:aws:kms:us-east-2:123456789012:key/1234abcd-12ab-34cd-56ef-1234567890ab',
  kmsOperation: 'Encrypt',
  kmsRequestId: '4112f4d6-db54-4af4-ae30-c55a22a8dfae',
};

export interface XksCallOptions extends SigningOptions {
  readonly method?: string;
  /** a body to send instead of the signed one */
  readonly sent?: string;
  /** if false, the request is not signed */
  readonly signed?: boolean;
}

export interface XksResponse {
  readonly status: number;
  /** the parsed body */
  readonly json: Record<string, unknown>;
}

/** Calls an XKS proxy as KMS does, signed by AWS's own signer. */
export class XksCaller implements Disposable {
  readonly #url: string;
  readonly #credential: SigningOptions;
  readonly #agent: Agent;

  /** @param tls in PEM: the `ca`, and optionally a client's `cert` and `key` */
  constructor(
    url: string,
    credential: { readonly id: string; readonly secret: string },
    tls: { readonly ca: string; readonly cert?: string; readonly key?: string },
  ) {
    this.#url = url;
    this.#credential = { accessKeyId: credential.id, secretAccessKey: credential.secret };
    this.#agent = new Agent({ keepAlive: true, ...tls });
  }

  /** @param path the part of the URL after the host */
  async call(
    path: string,
    given: object | string = {},
    options: XksCallOptions = {},
  ): Promise<XksResponse> {
    const { method = 'POST', sent, signed = true, ...signing } = options;
    const body = typeof given === 'string' ? given : JSON.stringify(given);
    const plain = { host: new URL(this.#url).host, 'content-type': 'application/json' };
    const how = { service: 'kms-xks-proxy', ...this.#credential, ...signing };
    const message = { method, path, headers: plain, body };
    const headers = signed ? await signedHeaders(message, how) : plain;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      send(this.#url + path, { method, headers, agent: this.#agent }, resolve)
        .once('error', reject)
        .end(method === 'GET' ? undefined : (sent ?? body));
    });
    const chunks: Buffer[] = [];
    for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
    const text = Buffer.concat(chunks).toString('utf8');
    const json = (text === '' ? {} : JSON.parse(text)) as Record<string, unknown>;
    return { status: response.statusCode ?? 0, json };
  }

  /** Sends the request that KMS would send for an operation on a key. */
  onKey(
    keyId: string,
    operation: 'encrypt' | 'decrypt' | 'metadata',
    members: object = {},
    options: XksCallOptions & { readonly prefix?: string } = {},
  ): Promise<XksResponse> {
    const { prefix = '', ...others } = options;
    const algorithm = operation === 'metadata' ? {} : { encryptionAlgorithm: 'AES_GCM' };
    const body = { requestMetadata: METADATA, ...algorithm, ...members };
    return this.call(`${prefix}/kms/xks/v1/keys/${keyId}/${operation}`, body, others);
  }

  [Symbol.dispose](): void {
    this.#agent.destroy();
  }
}
