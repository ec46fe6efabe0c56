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
/** The JSON protocols accept a query string only in a presigned request. */
export const isValidPath = (url: string): boolean =>
  url === '/' || (isRootPath(url) && url.includes('X-Amz-Signature='));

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
