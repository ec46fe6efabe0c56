import { createHmac } from 'node:crypto';
import { equalConstantTime } from '../../../core/bytes.js';
import { extractQuery } from '../../../protocol/aws/canonical-request.js';
import { invalidArgument, S3Error, s3Error } from '../errors.js';
import type { RequestHead } from '../../endpoint/request-head.js';
import type { Address } from './address.js';
import {
  findAccessKey,
  requireRecent,
  requireUnexpired,
  type SignatureVerification,
  type Signed,
} from './signature-v4.js';

interface Claim {
  readonly accessKeyId: string;
  readonly signature: string;
  /** for a presigned URL: seconds since 1970 */
  readonly expires?: string;
}

/**
 * Verifies Signature Version 2 (S3 API reference, "Signing and authenticating REST requests").
 * boto3 still uses it for presigned URLs unless it is told otherwise.
 * @returns undefined for a request without such a signature
 */
export function verifyVersion2(
  head: RequestHead,
  address: Address,
  { keys, nowMs }: SignatureVerification,
): Signed | undefined {
  const claim = readClaim(head);
  if (!claim) return undefined;
  const { accessKeyId, expires } = claim;
  const { headers } = address;
  const { key, isVerifiable } = findAccessKey(
    keys,
    accessKeyId,
    headers.get('x-amz-security-token'),
  );
  if (expires !== undefined) requireUnexpired(Number(expires) * 1_000, nowMs);
  else if (isVerifiable) requireRecent(readDate(address), nowMs);
  const isSignatureOf = (text: string): boolean => {
    const expected = createHmac('sha1', key.secret).update(text, 'latin1').digest('base64');
    return equalConstantTime(Buffer.from(expected), Buffer.from(claim.signature));
  };
  if (isVerifiable && !listStringsToSign(head, address, claim).some(isSignatureOf)) {
    throw s3Error('SignatureDoesNotMatch', { AWSAccessKeyId: accessKeyId });
  }
  const signature = { version: 2, isPresigned: expires !== undefined, ageMs: 0 } as const;
  return { key, region: undefined, signature };
}

function readClaim({ headers, target }: RequestHead): Claim | undefined {
  const [authorization] = headers.get('authorization') ?? [];
  if (authorization !== undefined) {
    if (!authorization.startsWith('AWS ')) return undefined;
    const [, accessKeyId, signature] = /^AWS ([^:]+):(.+)$/.exec(authorization) ?? [];
    if (accessKeyId && signature) return { accessKeyId, signature };
    const message = 'AWS authorization header is invalid.  Expected AwsAccessKeyId:signature';
    throw invalidArgument('Authorization', message);
  }
  if (!target.includes('AWSAccessKeyId=')) return undefined;
  const query = new URLSearchParams(extractQuery(target));
  const [accessKeyId, signature] = [query.get('AWSAccessKeyId'), query.get('Signature')];
  const expires = query.get('Expires') ?? '';
  if (accessKeyId && signature && /^\d{1,12}$/.test(expires)) {
    return { accessKeyId, signature, expires };
  }
  const needed = 'the Signature, Expires and AWSAccessKeyId parameters';
  throw new S3Error('AccessDenied', `Query-string authentication requires ${needed}`);
}

function readDate({ headers }: Address): number {
  const dateMs = Date.parse(headers.get('x-amz-date') ?? headers.get('date') ?? '');
  if (!Number.isNaN(dateMs)) return dateMs;
  throw new S3Error(
    'AccessDenied',
    'AWS authentication requires a valid Date or x-amz-date header',
  );
}

/** The signature covers every parameter except those of listings and those that S3 ignores. */
const UNSIGNED_PARAMETER =
  /^(?:x|max|bucket|continuation|encoding|fetch|list|start)-|(?:marker|prefix|delimiter)$/;

/** Signers disagree on whether a bucket's path ends with a slash. */
function listStringsToSign(head: RequestHead, address: Address, { expires }: Claim): string[] {
  const { bucket, key, path, query, headers, isVirtualHost } = address;
  const date = expires ?? (headers.has('x-amz-date') ? '' : headers.get('date'));
  const own = [...headers].filter(([name]) => name.startsWith('x-amz-')).sort(byName);
  const lines = [head.method, headers.get('content-md5'), headers.get('content-type'), date];
  const opening = [...lines, ...own.map(([name, value]) => `${name}:${value}`)].join('\n');
  const signed = [...query].filter(([name]) => !UNSIGNED_PARAMETER.test(name)).sort(byName);
  const pairs = signed.map(([name, value]) => (value === '' ? name : `${name}=${value}`));
  const search = pairs.length === 0 ? '' : Buffer.from(`?${pairs.join('&')}`).toString('latin1');
  const whole = isVirtualHost ? `/${bucket}${path}` : path;
  const paths = bucket !== '' && key === '' ? [`/${bucket}`, `/${bucket}/`] : [whole];
  return paths.map((one) => `${opening}\n${one}${search}`);
}

const byName = ([a]: readonly [string, string], [b]: readonly [string, string]): number =>
  a < b ? -1 : 1;
