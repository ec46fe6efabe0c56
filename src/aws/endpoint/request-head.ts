import type { IncomingMessage } from 'node:http';
import {
  extractQuery,
  readHeaders,
  type WireRequest,
} from '../../protocol/aws/canonical-request.js';

/** The request line and the parsed headers. */
export type RequestHead = Pick<WireRequest, 'method' | 'target' | 'headers'>;

export const readHead = ({
  method = '',
  url: target = '',
  rawHeaders,
}: IncomingMessage): RequestHead => ({
  method,
  target,
  headers: readHeaders(rawHeaders),
});

/**
 * Reads `X-Amz-Target` from the header or, for presigned requests, from the query. A repeated
 * header yields a value that matches no action.
 */
export function readTarget({ headers, target: url }: RequestHead): string {
  const targets = headers.get('x-amz-target');
  if (targets) return targets.length === 1 ? (targets[0] ?? '') : targets.join(', ');
  if (url === '/') return '';
  const query = new URLSearchParams(extractQuery(url));
  return query.get('X-Amz-Target') ?? query.get('x-amz-target') ?? '';
}

const isRootPath = (url: string): boolean => url === '/' || url.startsWith('/?');
/** JSON and CBOR accept a query string only in a presigned request. */
export const hasValidQuery = (url: string): boolean =>
  !url.includes('?') || extractQuery(url).includes('X-Amz-Signature=');

/**
 * Whether a request uses the Query protocol: a form-encoded body, or an action in the query string.
 */
export function isQueryRequest(head: RequestHead): boolean {
  const { method, target: url, headers } = head;
  if (!isRootPath(url) || readTarget(head) !== '') return false;
  if (/[?&]Action=/.test(url)) return method === 'GET' || method === 'POST';
  const [type = ''] = headers.get('content-type') ?? [];
  return method === 'POST' && type.startsWith('application/x-www-form-urlencoded');
}

/** The end of a credential scope, in a header or percent-encoded in a query. */
const SCOPE = /(?:\/|%2F)([\w.-]{1,64})(?:\/|%2F)aws4_request/i;
/** The access key and the region of Signature Version 4, in the same places. */
const CREDENTIAL = /Credential=([\w.-]{1,128})(?:\/|%2F)\d{8}(?:\/|%2F)([\w-]{1,64})(?:\/|%2F)/i;
const VERSION_2_KEY = /(?:^AWS |[?&]AWSAccessKeyId=)([\w.-]{1,128})(?:[:&]|$)/;

const findSignature = ({ headers, target }: RequestHead): string =>
  headers.get('authorization')?.[0] ?? target;

/** The service that a request's signature names. The signature is not verified. */
export const readSigningName = (head: RequestHead): string | undefined =>
  SCOPE.exec(findSignature(head))?.[1];

/** The access key and the region that a request's signature names, also unverified. */
export function readCredential(
  head: RequestHead,
): Record<'accessKeyId' | 'region', string | undefined> {
  const signature = findSignature(head);
  const [, accessKeyId, region] = CREDENTIAL.exec(signature) ?? VERSION_2_KEY.exec(signature) ?? [];
  return { accessKeyId, region };
}

/** The paths to which the clients of AWS's sign-in services post JSON without a signature. */
const SIGN_IN_PATHS: ReadonlyMap<string, string> = new Map([
  ['/client/register', 'sso-oidc'],
  ['/device_authorization', 'sso-oidc'],
  ['/token', 'sso-oidc'],
  ['/v1/token', 'signin'],
]);

/** The service of a REST request that is never signed, and looks like an anonymous one to S3. */
export function findUnsignedService({ method, target, headers }: RequestHead): string | undefined {
  if (headers.has('x-amz-sso_bearer_token')) return 'sso';
  const [authorization] = headers.get('authorization') ?? [];
  if (authorization === undefined) return method === 'POST' ? SIGN_IN_PATHS.get(target) : undefined;
  if (!authorization.startsWith('Bearer ')) return undefined;
  return /^\/(?:model|foundation-models)\b/.test(target) ? 'bedrock' : undefined;
}
