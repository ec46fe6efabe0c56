import { equalConstantTime } from '../../../core/bytes.js';
import { isKeyspanError } from '../../../core/errors.js';
import { LIMITS } from '../../../core/limits.js';
import {
  resolveRegion,
  signerFor,
  type AccessKey,
  type AccessKeys,
} from '../../../auth/callers/credentials.js';
import { acceptIncomplete, readClaim, type Claim } from '../../../auth/callers/sigv4.js';
import {
  canonicalRequest,
  extractQuery,
  percentDecode,
  SIGNED_HEADERS,
  uriEncode,
} from '../../../protocol/aws/canonical-request.js';
import { SCOPE_TERMINATOR, stringToSign, type Sign } from '../../../protocol/aws/signing.js';
import { invalidRequest, S3Error, s3Error } from '../errors.js';
import { FIRST_REGION } from '../records/buckets.js';
import type { S3Caller } from '../request.js';
import type { RequestHead } from '../../endpoint/request-head.js';
import { NO_BODY } from '../../endpoint/response.js';
import type { Address } from './address.js';

export const CONTENT_SHA256 = 'x-amz-content-sha256';
export const UNSIGNED_PAYLOAD = 'UNSIGNED-PAYLOAD';

/** What the chunks of a signed body are verified with. */
export interface ChunkSigning {
  readonly sign: Sign;
  /** the date and the scope, as lines of the string to sign */
  readonly context: string;
  /** the request's signature, which the first chunk's signature builds on */
  readonly seed: string;
}

export interface Signed extends Pick<S3Caller, 'region' | 'madeUpRegion' | 'signature'> {
  readonly key: AccessKey;
  /** absent if the signature was not verified, because any key is accepted */
  readonly chunks?: ChunkSigning;
}

export interface SignatureVerification {
  readonly keys: AccessKeys;
  /** real time in milliseconds since 1970 */
  readonly nowMs: number;
}

/**
 * Verifies Signature Version 4 by S3's rules: the path is not normalized, and the signature covers
 * the hash that the client states for the body, which is checked when the body is read.
 * @returns undefined for a request without such a signature
 */
export function verifyVersion4(
  head: RequestHead,
  address: Address,
  { keys, nowMs }: SignatureVerification,
): Signed | undefined {
  const handwritten =
    keys.unknownKey &&
    withS3Errors(head, () => acceptIncomplete(head.headers, { keys, nowMs, service: 's3' }));
  if (handwritten) {
    const { key, region } = handwritten;
    return { key, region, signature: { version: 4, isPresigned: false, ageMs: 0 } };
  }
  const claim = withS3Errors(head, () => readClaim({ ...head, body: NO_BODY }));
  if (!claim) return undefined;
  const { accessKeyId, scope, token, presigned, dateMs } = claim;
  const region = resolveRegion(keys, scope.region);
  checkScope(claim, region);
  const madeUpRegion = region === scope.region ? undefined : scope.region;
  const signature = { version: 4, isPresigned: !!presigned, ageMs: nowMs - dateMs } as const;
  const { key, isVerifiable } = findAccessKey(keys, accessKeyId, token);
  if (isVerifiable || presigned) checkTime(claim, nowMs);
  if (!isVerifiable) return { key, region, madeUpRegion, signature };
  requireSignedHeaders(claim, head);
  const payload = address.headers.get(CONTENT_SHA256) ?? (presigned && UNSIGNED_PAYLOAD);
  if (!payload) throw invalidRequest(`Missing required header for this request: ${CONTENT_SHA256}`);
  const { text, sign } = signerFor(key, scope);
  const query = (presigned?.query ?? extractQuery(head.target)).replaceAll('+', '%20');
  const matches = (uri: string): boolean => {
    const parts = { uri, query, payload };
    const canonical = canonicalRequest({ ...head, body: NO_BODY }, claim.signedHeaders, parts);
    return isSignatureOf(claim.signature, stringToSign(canonical, claim.date, text), sign);
  };
  // browsers and proxies may encode the path of a presigned URL differently than its signer did
  if (!matches(address.path) && !matches(encodePath(address.path))) {
    throw s3Error('SignatureDoesNotMatch', { AWSAccessKeyId: accessKeyId });
  }
  const chunks = { sign, context: `${claim.date}\n${text}`, seed: claim.signature };
  return { key, region, madeUpRegion, signature, chunks };
}

const encodePath = (path: string): string => uriEncode(percentDecode(path)).replaceAll('%2F', '/');

export function isSignatureOf(given: string, text: string, sign: Sign): boolean {
  const expected = sign(text);
  return equalConstantTime(Buffer.from(expected, 'latin1'), Buffer.from(given, 'latin1'));
}

/** @throws InvalidAccessKeyId, InvalidToken, ExpiredToken */
export function findAccessKey(
  keys: AccessKeys,
  AWSAccessKeyId: string,
  token: string | undefined,
): { key: AccessKey; isVerifiable: boolean } {
  let cause: unknown;
  try {
    const known = keys.find(AWSAccessKeyId, token);
    const key = known ?? keys.unknownKey?.(AWSAccessKeyId);
    if (key) return { key, isVerifiable: known !== undefined };
  } catch (error) {
    if (isKeyspanError(error, 'ExpiredTokenException')) throw s3Error('ExpiredToken');
    if (!isKeyspanError(error, 'UnrecognizedClientException')) throw error;
    if (error.detail?.kind === 'known-secret')
      throw new S3Error('InvalidAccessKeyId', error.message);
    cause = error;
  }
  if (token) throw new S3Error('InvalidToken', undefined, { cause });
  throw new S3Error('InvalidAccessKeyId', undefined, { details: { AWSAccessKeyId }, cause });
}

function withS3Errors<T>(head: RequestHead, readSignature: () => T): T {
  const isPresigned = !head.headers.has('authorization');
  try {
    return readSignature();
  } catch (error) {
    throw isKeyspanError(error) ? malformed({ isPresigned }, error.message) : error;
  }
}

function malformed(
  { isPresigned, Region }: { isPresigned: boolean; Region?: string | undefined },
  reason: string,
): S3Error {
  const options = { details: { Region } };
  if (isPresigned) return new S3Error('AuthorizationQueryParametersError', reason, options);
  const message = `The authorization header is malformed; ${reason}`;
  return new S3Error('AuthorizationHeaderMalformed', message, options);
}

function checkScope(
  { scope, terminator, date, presigned }: Claim,
  region: string | undefined,
): void {
  const refuse = (reason: string, Region?: string): S3Error =>
    malformed({ isPresigned: !!presigned, Region }, reason);
  if (region === undefined) {
    // s3cmd signs for "US" first, and tries again with the region that the error names
    throw refuse(
      `the region '${scope.region}' is wrong; expecting '${FIRST_REGION}'`,
      FIRST_REGION,
    );
  }
  if (terminator !== SCOPE_TERMINATOR) throw refuse(`incorrect terminal "${terminator}".`);
  if (scope.date !== date.slice(0, 8)) {
    throw refuse('Invalid credential date. Date is not the same as X-Amz-Date.');
  }
  if (presigned && presigned.expiresSeconds === undefined) {
    throw refuse('Query-string authentication version 4 requires the X-Amz-Expires parameter.');
  }
}

function checkTime({ dateMs, presigned }: Claim, nowMs: number): void {
  const seconds = presigned?.expiresSeconds;
  if (seconds === undefined) return requireRecent(dateMs, nowMs);
  if (dateMs > nowMs + LIMITS.s3_signature_skew_max_ms) {
    throw new S3Error('AccessDenied', 'Request is not valid yet');
  }
  requireUnexpired(dateMs + seconds * 1_000, nowMs);
}

const formatTime = (ms: number): string => `${new Date(ms).toISOString().slice(0, 19)}Z`;

export function requireRecent(dateMs: number, nowMs: number): void {
  const MaxAllowedSkewMilliseconds = LIMITS.s3_signature_skew_max_ms;
  if (Math.abs(nowMs - dateMs) <= MaxAllowedSkewMilliseconds) return;
  const times = { RequestTime: formatTime(dateMs), ServerTime: formatTime(nowMs) };
  throw s3Error('RequestTimeTooSkewed', { ...times, MaxAllowedSkewMilliseconds });
}

export function requireUnexpired(expiresMs: number, nowMs: number): void {
  if (nowMs <= expiresMs) return;
  const details = { Expires: formatTime(expiresMs), ServerTime: formatTime(nowMs) };
  throw new S3Error('AccessDenied', 'Request has expired', { details });
}

/** Whoever uses a presigned URL brings the key of SSE-C, which its signer need not know. */
const MAY_BE_UNSIGNED = /^x-amz-(?:content-sha256|server-side-encryption-customer-key(?:-md5)?)$/;

function requireSignedHeaders({ signedHeaders, presigned }: Claim, { headers }: RequestHead): void {
  const { set: signed } = SIGNED_HEADERS.get(signedHeaders);
  const isExempt = (name: string): boolean =>
    presigned ? MAY_BE_UNSIGNED.test(name) : name === CONTENT_SHA256;
  const unsigned = [...headers.keys()].filter(
    (name) =>
      (name === 'host' || name.startsWith('x-amz-')) && !signed.has(name) && !isExempt(name),
  );
  if (unsigned.length === 0) return;
  const message = 'There were headers present in the request which were not signed';
  const details = { HeadersNotSigned: unsigned.join(', ') };
  throw new S3Error('AccessDenied', message, { details });
}
