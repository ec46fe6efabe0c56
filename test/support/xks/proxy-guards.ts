// How the test proxy authenticates and validates. Each `is(…)` is a planted fault or a variant.
import { createHash } from 'node:crypto';
import type { IncomingMessage } from 'node:http';
import { signedHeaders } from '../aws/sigv4-signer.js';
import { Refusal, toBytes, type Is, type Members } from './proxy-cipher.js';

export const CREDENTIALS = [
  ['AKIAI2SFODNN7EXAMPLE', 'FYtE5EFA5FT0mCc3DrGUe2sti527BitkQ0Zr9MO9fvE'],
  ['AKIAI2SFODNN7ANOTHER', 'Zr9MO9fvEFYtE5EFA5FT0mCc3DrGUe2sti527BitkQ0'],
] as const;
export const DENIED_PRINCIPAL = 'arn:aws:iam::123456789012:user/Mallory';

const SIGNATURE = /Credential=([^/]+)\/\d{8}\/([^/]+)\/([^/]+)\/.*SignedHeaders=([^,]+), /;
const HASH = 'x-amz-content-sha256';
const accepted = new Set<string>();
const KMS_OPERATIONS = /^(?:CreateKey|(?:En|De|ReEn)crypt|GenerateDataKey\w*)$/;
const KMS_FIELDS = /^(?:aws(?:PrincipalArn|SourceVpce?)|kms(?:KeyArn|Operation|RequestId|Via.*))$/;

/** Compares the signature with the one that AWS's signer computes for the same request. */
export async function isSigned(is: Is, request: IncomingMessage, body: string): Promise<boolean> {
  const { 'x-amz-date': date, authorization } = request.headers;
  if (authorization === undefined) return is('accepts a request without a signature');
  if (!authorization.startsWith('AWS4-HMAC-SHA256 ')) return is('verifies only its own scheme');
  if (date === undefined) return is('verifies only a request with a date');
  const [isParsed, accessKeyId = '', region, claimed, names = ''] =
    SIGNATURE.exec(authorization) ?? [];
  if (!isParsed) return is('verifies only a header that it can parse');
  const signedAt = new Date(String(date).replace(/^(.{4})(..)(..T..)(..)(..Z)$/, '$1-$2-$3:$4:$5'));
  const ageMs = Date.now() - signedAt.getTime();
  if (Number.isNaN(ageMs)) return false;
  const limitMs = is('allows 15 minutes of skew') ? 900_000 : 300_000;
  if (ageMs > limitMs && !is('accepts old signatures')) return false;
  if (-ageMs > limitMs && !is('accepts future signatures')) return false;
  const own = CREDENTIALS.filter(([id]) => id === accessKeyId);
  const isKnown = own.length > 0;
  const fallback = is('signs with "undefined" for an unknown id') ? [['', 'undefined']] : [];
  const mayTryAll = isKnown ? is('tries all secrets') : is('ignores the access key id');
  if (isKnown && is('accepts any signature')) return true;
  if (is('remembers signatures') && accepted.has(authorization)) return true;
  const covered = is('expects only two signed headers') ? ['host'] : names.split(';');
  const headers = Object.fromEntries(covered.map((name) => [name, String(request.headers[name])]));
  const [claimedHash, hash] = [headers[HASH], createHash('sha256').update(body).digest('hex')];
  if (claimedHash && claimedHash !== hash && !is('trusts the hash header')) return false;
  const service = is('takes the service from the signature') ? claimed : 'kms-xks-proxy';
  const path = request.url ?? '';
  const messages = [
    { path, body },
    ...(is('does not sign the body') ? [{ path, body: '{}' }] : []),
    ...(is('does not sign the path')
      ? [{ path: path.replace(/v1\/.*/, 'v1/keys/another/encrypt'), body }]
      : []),
  ];
  for (const [, secretAccessKey] of mayTryAll ? CREDENTIALS : isKnown ? own : fallback) {
    for (const message of messages) {
      const signed = await signedHeaders(
        { method: request.method ?? '', headers, ...message },
        { accessKeyId, secretAccessKey, region, service, date: signedAt, applyChecksum: false },
      );
      const expected = signed['authorization'] ?? '';
      if (expected === authorization) return !!accepted.add(authorization);
      if (is('compares the start of a signature') && expected.startsWith(authorization))
        return true;
    }
  }
  return false;
}

function refuseIf(isInvalid: unknown, errorName = 'ValidationException'): void {
  if (isInvalid) throw new Refusal(errorName);
}

/** @param route the last part of the path */
export function checkCaller(is: Is, route: string, body: Members): void {
  const metadata = body['requestMetadata'] as Record<string, string> | undefined;
  if (!metadata) return refuseIf(!is('does not need requestMetadata'));
  const { awsPrincipalArn: principal = '', kmsKeyArn, kmsOperation = '', kmsRequestId } = metadata;
  refuseIf(is('validates the request id') && !/^[\da-f-]{36}$/.test(kmsRequestId ?? ''));
  refuseIf(is('refuses new fields') && !Object.keys(metadata).every((one) => KMS_FIELDS.test(one)));
  if (route === 'health') return refuseIf(is('authorizes health checks'), 'AccessDeniedException');
  const isKnown = KMS_OPERATIONS.test(kmsOperation);
  refuseIf(is('refuses unknown operations') && !isKnown);
  refuseIf(is('denies unknown operations') && !isKnown, 'AccessDeniedException');
  refuseIf(is('does not know ReEncrypt') && kmsOperation === 'ReEncrypt');
  refuseIf(is('needs an ARN as the principal') && !principal.startsWith('arn:'));
  refuseIf(is('needs kmsKeyArn for GetKeyMetadata') && kmsKeyArn === undefined);
  refuseIf(is('refuses a VPC') && metadata['awsSourceVpc']);
  refuseIf(is('limits ARNs in Decrypt') && route === 'decrypt' && principal.length > 1_024);
  const isExempt = route === 'decrypt' && is('authorizes everyone to decrypt');
  refuseIf(principal === DENIED_PRINCIPAL && !isExempt, 'AccessDeniedException');
  refuseIf(is('allows only Alice') && !principal.endsWith('/Alice'), 'AccessDeniedException');
}

export function checkData(is: Is, route: string, body: Members): void {
  const unsupported = is('calls algorithms unsupported')
    ? 'UnsupportedOperationException'
    : undefined;
  const ignoresAlgorithm = route === 'decrypt' && is('ignores the algorithm in Decrypt');
  refuseIf(body['encryptionAlgorithm'] !== 'AES_GCM' && !ignoresAlgorithm, unsupported);
  const integrity = body['ciphertextDataIntegrityValueAlgorithm'] ?? 'SHA_256';
  refuseIf(integrity !== 'SHA_256' && !is('ignores the integrity algorithm'), unsupported);
  const field = route === 'encrypt' ? 'plaintext' : 'ciphertext';
  const [data, aad] = [body[field], body['additionalAuthenticatedData']];
  if (data === undefined) return refuseIf(!is('encrypts a missing plaintext'));
  const isBase64 = typeof data === 'string' && /^[A-Za-z0-9+/]{2,}=*$/.test(data);
  refuseIf(!isBase64, is(`crashes on a bad ${field}`) ? 'InternalException' : undefined);
  const { length } = toBytes(data);
  refuseIf(is('limits data to 4,096 bytes') && length > 4_096);
  refuseIf(is('needs a whole block') && length < 16);
  refuseIf(is('limits additional data') && toBytes(aad).length > 4_096);
  refuseIf(is('needs additional data') && aad === undefined);
}
