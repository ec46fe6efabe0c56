import { request as send, type IncomingHttpHeaders, type IncomingMessage } from 'node:http';
import { signedHeaders, type SigningOptions } from './sigv4-signer.js';

export interface AwsRequest extends SigningOptions {
  readonly target: string;
  /** a string is sent unchanged */
  readonly body?: object | string | Uint8Array;
  readonly method?: string;
  readonly path?: string;
  /** extra headers, which are sent but not signed */
  readonly extra?: Readonly<Record<string, string>>;
  /** if false, the request is not signed */
  readonly signed?: boolean;
}

export interface AwsResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly bytes: Buffer;
  readonly text: string;
  /** the parsed body, if it is JSON */
  readonly json: unknown;
}

/** Sends one HTTP request, signed by AWS's own signer. */
export async function awsRequest(url: string, request: AwsRequest): Promise<AwsResponse> {
  const { target, body: given = {}, method = 'POST', path = '/', signed = true } = request;
  const isObject = typeof given === 'object' && !(given instanceof Uint8Array);
  const body = isObject ? JSON.stringify(given) : given;
  const headers = {
    host: new URL(url).host,
    'content-type': 'application/x-amz-json-1.1',
    'x-amz-target': target,
  };
  const known = signed ? await signedHeaders({ method, path, headers, body }, request) : headers;
  return await wire(url + path, { method, headers: { ...known, ...request.extra }, body });
}

/** Sends an HTTP request and returns the server's raw response. */
export async function wire(
  url: string,
  message: {
    method?: string;
    headers?: Readonly<Record<string, string>>;
    body?: string | Uint8Array;
  } = {},
): Promise<AwsResponse> {
  const { method = 'GET', headers = {}, body } = message;
  const path = url.replace(/^http:\/\/[^/]+/, '');
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    // send the path verbatim, because URL would resolve `..` segments
    send(url, { method, path, headers, agent: false }, resolve).once('error', reject).end(body);
  });
  const chunks: Buffer[] = [];
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
  const bytes = Buffer.concat(chunks);
  const text = bytes.toString('utf8');
  const isJson = response.headers['content-type']?.includes('json') ?? false;
  return {
    status: response.statusCode ?? 0,
    headers: response.headers,
    bytes,
    text,
    json: isJson && text !== '' ? (JSON.parse(text) as unknown) : undefined,
  };
}
