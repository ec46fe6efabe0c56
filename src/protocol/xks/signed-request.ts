import { signingHeaders } from '../aws/signing.js';
import { XKS_SERVICE } from './operations.js';
import type { HttpRequest } from './https-connection.js';

/** A proxy, and the credentials with which KMS authenticates to it. */
export interface ProxyAccess {
  /** for example `https://proxy.example.com` */
  readonly endpoint: string;
  /** ends with /kms/xks/v1 */
  readonly uriPath: string;
  readonly region: string;
  readonly accessKeyId: string;
  /** the client makes a copy, so the caller wipes its own */
  readonly secretAccessKey: Uint8Array;
}

interface Unsigned {
  /** the Host header */
  readonly host: string;
  readonly target: string;
  readonly body: Uint8Array;
}

/** Only `xks check` departs from the defaults. */
interface Signing {
  readonly service?: string | undefined;
  /** real time */
  readonly nowMs?: number;
  readonly method?: string | undefined;
  /** further ones to sign */
  readonly headers?: Readonly<Record<string, string>>;
}

/** Builds a request, signed as KMS signs it. */
export function signedRequest(
  access: Pick<ProxyAccess, 'region' | 'accessKeyId' | 'secretAccessKey'>,
  { host, target, body }: Unsigned,
  { service = XKS_SERVICE, nowMs = Date.now(), method = 'POST', headers = {} }: Signing = {},
): HttpRequest {
  const { region, ...credentials } = access;
  const by = { credentials, region, service, nowMs };
  const signature = signingHeaders({ method, target, host, headers, body }, by);
  return { method, target, headers: { 'content-type': 'application/json', ...signature }, body };
}
