import type { TLSSocket } from 'node:tls';
import { isKeyspanError } from '../../../core/errors.js';
import { tryOr } from '../../../core/fallback.js';
import type { Codec, Exchange } from '../../endpoint/codec.js';
import type { RequestHead } from '../../endpoint/request-head.js';
import type { AwsAnswer } from '../../endpoint/response.js';
import { formatS3Error, toOriginForm } from '../../endpoint/s3-requests.js';
import { toAwsCaller } from '../../endpoint/service.js';
import { ANONYMOUS } from '../access/authorize.js';
import { S3Error, toS3Error } from '../errors.js';
import type { ResponseHeaders, S3Caller, S3Request, S3Response } from '../request.js';
import { findRoute } from '../routing.js';
import type { S3 } from '../s3.js';
import { readAddress, type Address } from './address.js';
import { openBody } from './request-body.js';
import { verifyVersion2 } from './signature-v2.js';
import { verifyVersion4, type SignatureVerification, type Signed } from './signature-v4.js';

/**
 * S3's protocol. Bodies are streamed in both directions.
 * @param names the host names under which `BUCKET.NAME` names a bucket, in lower case
 */
export const restXmlCodec = (
  s3: Pick<S3, 'perform' | 'auditFault'>,
  names: readonly string[],
): Codec<S3Request, S3Error> => ({
  verify(exchange, keys, nowMs) {
    const head = toOriginForm(exchange.head);
    const address = readAddress(head, names);
    const signed = verifyEither(head, address, { keys, nowMs });
    const caller = describeCaller(exchange, signed);
    const body = openBody(exchange, address.headers, signed?.chunks);
    const scheme = caller.origin.isSecure ? 'https' : 'http';
    const url = `${scheme}://${address.headers.get('host')}${address.path}`;
    const call = signed?.key.breach ? { breaches: [signed.key.breach] } : {};
    return { ...address, id: exchange.requestId, method: head.method, url, caller, call, body };
  },
  perform: async (request) => encodeResponse(await s3.perform(request), request.id),
  auditFault: (request, error) => s3.auditFault(request, error),
  readAction({ head }) {
    const address = tryOr(() => readAddress(toOriginForm(head), names), undefined);
    const route = address && findRoute({ ...address, method: head.method });
    return { service: 's3', action: route?.name ?? 'Unknown' };
  },
  toPublicError: (error) =>
    isKeyspanError(error, 'AccessDeniedException')
      ? new S3Error('AccessDenied', error.message, { detail: error.detail })
      : toS3Error(error),
  encodeError({ status, code: Code, message: Message, options }, received) {
    const body = formatS3Error({ Code, Message, ...options.details }, received);
    const connection = Code === 'RequestTimeout' ? 'close' : undefined;
    const headers = { ...options.headers, connection };
    return encodeResponse({ status, headers, body }, received.requestId);
  },
});

/** @returns undefined for an anonymous request */
function verifyEither(
  head: RequestHead,
  address: Address,
  check: SignatureVerification,
): Signed | undefined {
  const { unsigned } = check.keys;
  const signed = verifyVersion2(head, address, check) ?? verifyVersion4(head, address, check);
  if (signed || !unsigned) return signed;
  const signature = { version: 4, isPresigned: false, ageMs: 0 } as const;
  return { key: unsigned.key, region: undefined, signature };
}

function describeCaller({ request, origin }: Exchange, signed: Signed | undefined): S3Caller {
  const tlsVersion = (request.socket as Partial<TLSSocket>).getProtocol?.()?.replace('TLSv', '');
  if (!signed) return { principal: ANONYMOUS, region: undefined, origin, tlsVersion };
  const { key, region, madeUpRegion, signature } = signed;
  return { ...toAwsCaller(key, '', origin), region, madeUpRegion, signature, tlsVersion };
}

/**
 * An object's content is chosen by whoever wrote it. In a browser it must not run as a page of this
 * machine, which may call Keyspan (aws/endpoint/web-page.ts).
 */
const UNTRUSTED = { 'Content-Security-Policy': 'sandbox' };
const HAS_NO_BODY: ReadonlySet<number> = new Set([204, 304]);

/** Content-Length must come last: node:http re-encodes a Content-Disposition that follows it. */
function encodeResponse({ status = 200, headers = {}, body }: S3Response, id: string): AwsAnswer {
  if (typeof body === 'object') {
    return { status, headers: listHeaders({ ...UNTRUSTED, ...headers }, id), body };
  }
  // with a string, node:http would encode the headers as UTF-8
  const bytes = Buffer.from(body ?? '');
  const own = {
    'Content-Type': body === undefined ? undefined : 'application/xml',
    ...headers,
    'Content-Length':
      headers['Content-Length'] ?? (HAS_NO_BODY.has(status) ? undefined : bytes.length),
  };
  return { status, headers: listHeaders(own, id), body: bytes };
}

function listHeaders(headers: ResponseHeaders, requestId: string): string[] {
  const flat = ['x-amz-request-id', requestId];
  for (const [name, value] of Object.entries(headers)) {
    if (value !== undefined) flat.push(name, String(value));
  }
  return flat;
}
