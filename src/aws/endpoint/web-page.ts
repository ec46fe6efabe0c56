// Handles requests from web pages (Fetch Standard, CORS). AWS accepts any page, because the page
// must present credentials. Keyspan's default credentials are well known, so only pages served from
// this machine are accepted; otherwise any website that the user visits could use the keys.
import type { ServerResponse } from 'node:http';
import { KeyspanError } from '../../core/errors.js';
import type { HeaderValues } from '../../protocol/aws/canonical-request.js';

const LOCAL = /^https?:\/\/(?:(?:[\w-]+\.)*localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d{1,5})?$/;
/** seconds */
const PREFLIGHT_MAX_AGE = '172800';

/** @throws AccessDeniedException for a page served from another machine */
export function refuseRemotePage(headers: HeaderValues): void {
  const [origin] = headers.get('origin') ?? [];
  // images and links send no `Origin`, but can send a GET
  const isRemote =
    origin === undefined
      ? headers.get('sec-fetch-site')?.includes('cross-site') === true
      : !LOCAL.test(origin);
  if (!isRemote) return;
  const message = 'Only web pages served from this machine may call Keyspan.';
  throw new KeyspanError('AccessDeniedException', message);
}

/**
 * Sets the CORS headers that let a page from this machine read the response.
 * @returns whether this was a preflight request, which has now been answered
 */
export function allowLocalPage(
  { method, headers }: { readonly method: string; readonly headers: HeaderValues },
  response: ServerResponse,
): boolean {
  const [origin] = headers.get('origin') ?? [];
  if (origin === undefined || !LOCAL.test(origin)) return false;
  response.setHeader('Access-Control-Allow-Origin', origin);
  response.setHeader('Vary', 'origin');
  response.setHeader('Access-Control-Expose-Headers', 'x-amzn-RequestId, *');
  if (method !== 'OPTIONS') return false;
  const wanted = headers.get('access-control-request-headers')?.join() ?? '';
  response.writeHead(204, {
    'Access-Control-Allow-Headers': wanted,
    'Access-Control-Allow-Methods': 'GET, HEAD, POST, PUT, DELETE',
    'Access-Control-Max-Age': PREFLIGHT_MAX_AGE,
  });
  response.end();
  return true;
}
