import { BODY, BYPASS } from './action.js';
import { S3_ACTIONS } from './action-table.js';
import { COPY_SOURCE } from './actions/copy-source.js';
import { EXPECTED_OWNER } from './actions/lookup.js';
import type { Operation } from './context.js';
import { SSE } from './encryption/customer-key.js';
import { invalidArgument, s3Error, unsupported } from './errors.js';
import { USER_METADATA } from './formats/metadata.js';
import type { S3Request } from './request.js';

export interface Route {
  /** the operation's name in the API reference */
  readonly name: string;
  readonly run: Operation;
  /** its headers, and its query parameters with a question mark in front */
  readonly accepted: ReadonlySet<string>;
}

type RequestHead = Pick<S3Request, 'method' | 'bucket' | 'key' | 'isControl' | 'query' | 'headers'>;

const findSelector = (route: string): string[] => /\?\S+/.exec(route) ?? [];

const ROUTES: ReadonlyMap<string, Route> = new Map(
  Object.entries(S3_ACTIONS).map(([name, { route, accepted, run }]) => [
    route,
    { name, run, accepted: new Set([...accepted, ...findSelector(route)]) },
  ]),
);
const SELECTORS: ReadonlySet<string> = new Set([...ROUTES.keys()].flatMap(findSelector));

/** @returns undefined if no supported operation has the request's form */
export function findRoute(request: RequestHead): Route | undefined {
  const { method, bucket, key, isControl, query, headers } = request;
  const named = isControl
    ? 'control'
    : bucket === ''
      ? 'service'
      : key === ''
        ? 'bucket'
        : 'object';
  const [selector] = [...query.keys()].filter((name) => SELECTORS.has(`?${name}`));
  const copy = method === 'PUT' && headers.has(COPY_SOURCE) ? ' copy' : '';
  const route = ROUTES.get(`${method} ${named}${selector ? `?${selector}` : ''}${copy}`);
  return findSubresource(request, route) === undefined ? route : undefined;
}

/** A parameter without a value that the route does not know names another operation. */
const findSubresource = ({ query }: RequestHead, route: Route | undefined): string | undefined =>
  [...query].find(([name, value]) => value === '' && !isKnownParameter(name, route))?.[0];

/** S3 documents that it ignores parameters that begin with `x-`, such as the SDKs' `x-id`. */
const isKnownParameter = (name: string, route: Route | undefined): boolean =>
  route?.accepted.has(`?${name}`) === true || name.startsWith('x-');

/** Apache Libcloud adds the version of S3's API to its requests. */
const isApiVersion = (name: string, value: string): boolean =>
  name === 'Version' && value === '2006-03-01';

/** The error for a request without a route. */
export function refuseOperation(request: RequestHead): Error {
  const { method, key, headers } = request;
  const subresource = findSubresource(request, undefined);
  if (subresource !== undefined) {
    return unsupported(`${method} on the subresource "${subresource.slice(0, 64)}"`);
  }
  if (method === 'POST' && key === '' && headers.get('content-type')?.startsWith('multipart/')) {
    return unsupported('uploads from HTML forms (POST Object)');
  }
  return s3Error('MethodNotAllowed', { Method: method });
}

/** Headers whose meaning a client relies on. The other standard ones only describe the message. */
export const SIGNIFICANT = /^(?:x-amz-|if-|range$)/;
export const COMMON_HEADERS: ReadonlySet<string> = new Set([
  EXPECTED_OWNER,
  // the signature and the body's framing
  'x-amz-content-sha256',
  'x-amz-date',
  'x-amz-decoded-content-length',
  'x-amz-security-token',
  // about the client
  'x-amz-api-version',
  'x-amz-user-agent',
  // an offer to accept a checksum after the body, which a server may decline
  'x-amz-te',
  // consent to charges, which has no effect unless a bucket asks for it
  'x-amz-request-payer',
]);

/** Headers that no operation reads, with the values that ask for what Keyspan does anyway. */
const HARMLESS_VALUES: Readonly<Record<string, readonly string[]>> = {
  'x-amz-bucket-namespace': ['global'],
  'x-amz-bucket-object-lock-enabled': ['false'],
  [BYPASS]: ['false'],
  'x-amz-confirm-remove-self-bucket-access': ['false'],
  // no object has annotations
  'x-amz-object-annotation-directive': ['copy', 'exclude'],
};

/** The SDK for Java states the checksum of the body even in requests that have none. */
const EMPTY_BODY_CHECKSUM: Readonly<Record<string, string>> = {
  'x-amz-checksum-crc32': 'AAAAAA==',
  'x-amz-sdk-checksum-algorithm': 'CRC32',
};

/**
 * Refuses whatever the operation would otherwise ignore.
 * @throws NotImplemented, InvalidArgument, UnexpectedContent
 */
export function requireUnderstood({ query, headers, body }: S3Request, route: Route): void {
  const { name: operation, accepted } = route;
  for (const [name, value] of query) {
    if (!isKnownParameter(name, route) && !isApiVersion(name, value)) {
      throw unsupported(`the query parameter "${name.slice(0, 64)}" in ${operation}`);
    }
    if (name === 'tagKeys' || query.getAll(name).length === 1) continue;
    throw invalidArgument(name, `The query parameter ${name} must appear only once.`);
  }
  for (const [name, value] of headers) {
    if (!SIGNIFICANT.test(name) || COMMON_HEADERS.has(name)) continue;
    if (HARMLESS_VALUES[name]?.includes(value.toLowerCase()) === false) {
      throw unsupported(`${name}: ${value.slice(0, 64)}`);
    }
    const kind = name.startsWith(USER_METADATA) ? USER_METADATA : name;
    if (accepted.has(kind) || EMPTY_BODY_CHECKSUM[name] === value) continue;
    if (!name.startsWith(SSE)) throw unsupported(`the header ${name} in ${operation}`);
    throw invalidArgument(name, `${name} header is not supported for this operation.`);
  }
  if (body.length && !accepted.has(BODY)) throw s3Error('UnexpectedContent');
}
