import type { IncomingMessage, ServerResponse } from 'node:http';
import { readSigningName } from './other-services.js';
import { isQueryRequest, readTarget, type RequestHead } from './request-head.js';

/** An endpoint that reads the bodies of its requests and writes its responses itself. */
export interface StreamingEndpoint {
  /**
   * Answers the request, also if it fails. It sends `100 Continue` when it needs the body, and
   * limits the time that it waits for the client.
   */
  serve(request: IncomingMessage, response: ServerResponse, head: RequestHead): Promise<void>;
}

/** Keyspan's own unsigned routes. Buckets with these names are reached by signed requests. */
const OWN_ROUTES = /^\/(?:ping$|public\/)/;
const VERSION_2_QUERY = /[?&]AWSAccessKeyId=/;

/** Whether a request is for S3. Its signature says so, but is not verified here. */
export function isS3Request(head: RequestHead): boolean {
  const { method, target, headers } = head;
  // all requests of the JSON and Query protocols, unless they are presigned
  if (method === 'POST' && target === '/') return false;
  const signed = readSigningName(headers, target);
  if (signed !== undefined) return signed === 's3';
  if (readTarget(head) !== '' || isQueryRequest(head)) return false;
  const [authorization] = headers.get('authorization') ?? [];
  // only S3 still accepts Signature Version 2
  if (authorization !== undefined) return authorization.startsWith('AWS ');
  if (VERSION_2_QUERY.test(target)) return true;
  return target !== '/' && !OWN_ROUTES.test(target) && !headers.has('smithy-protocol');
}
