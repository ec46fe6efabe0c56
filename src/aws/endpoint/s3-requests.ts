import { formatXml, REST_XML, type XmlFields } from '../../core/text/xml.js';
import type { Received } from './codec.js';
import {
  findUnsignedService,
  isQueryRequest,
  readSigningName,
  readTarget,
  type RequestHead,
} from './request-head.js';

/** Keyspan's own files. A bucket with this name is reached by signed requests. */
const PUBLIC_FILES = '/public/';
const VERSION_2_QUERY = /[?&]AWSAccessKeyId=/;

/** Whether a request is for S3. Its signature says so, but is not verified here. */
export function isS3Request(head: RequestHead): boolean {
  const { method, target, headers } = head;
  // all requests of the JSON and Query protocols, unless they are presigned
  if (method === 'POST' && target === '/') return false;
  const signed = readSigningName(head);
  if (signed !== undefined) return signed === 's3';
  if (readTarget(head) !== '' || isQueryRequest(head)) return false;
  const [authorization] = headers.get('authorization') ?? [];
  // only S3 still accepts Signature Version 2
  if (authorization?.startsWith('AWS ') ?? VERSION_2_QUERY.test(target)) return true;
  if (target.startsWith(PUBLIC_FILES) || headers.has('smithy-protocol')) return false;
  if (findUnsignedService(head) !== undefined) return false;
  // a malformed signature names no service, but S3's clients state the hash of the body
  return authorization === undefined ? target !== '/' : headers.has('x-amz-content-sha256');
}

/**
 * A client sends the whole URL to what it takes for a proxy (RFC 9112, section 3.2.2). That lets it
 * use host names that it cannot resolve. Nothing is ever forwarded.
 */
export const toOriginForm = (head: RequestHead): RequestHead => ({
  ...head,
  target: head.target.replace(/^http:\/\/[^/]+/i, ''),
});

/** S3 Control signs as S3, and names the account in a header. */
export const isControlRequest = (head: RequestHead): boolean =>
  head.headers.has('x-amz-account-id') && toOriginForm(head).target.startsWith('/v20180820/');

export function formatS3Error(fields: XmlFields, { head, requestId: RequestId }: Received): string {
  const root = isControlRequest(head)
    ? { ErrorResponse: { Error: fields, RequestId } }
    : { Error: { ...fields, RequestId } };
  return formatXml(root, REST_XML);
}
