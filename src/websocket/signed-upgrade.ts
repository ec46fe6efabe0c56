import type { IncomingMessage } from 'node:http';
import { KeyspanError } from '../core/errors.js';
import { extractQuery, readHeaders } from '../protocol/aws/canonical-request.js';
import { INVALID_TOKEN, type AccessKeys } from '../auth/callers/credentials.js';
import type { Principal } from '../auth/principal.js';
import { verifySignature } from '../auth/callers/sigv4.js';
import { restrictKeys } from '../auth/remote-access.js';

/** What is needed to verify the signature of an upgrade request. */
export interface SignatureVerification {
  readonly keys: AccessKeys;
  /** real time in milliseconds since 1970 */
  readonly real: () => number;
}

/** The client of a WebSocket. Its connection may outlive its credentials. */
export interface AuthenticatedCaller {
  readonly principal: Principal;
  /**
   * Checks before each request that the credentials are still valid, since only the upgrade is
   * authenticated.
   * @throws ExpiredTokenException, UnrecognizedClientException
   */
  readonly check: () => void;
  /** whether it has presented a certificate of `cert issue`, or a home's own */
  readonly isIssued?: boolean;
  /** whether its certificate reaches nothing but KMS */
  readonly isKmsOnly?: boolean;
}

export const isSigned = ({ headers, url = '' }: IncomingMessage): boolean =>
  headers.authorization !== undefined || extractQuery(url).includes('X-Amz-Signature=');

/**
 * Verifies the AWS Signature Version 4 (service `kms`) in the headers or the query of an upgrade
 * request.
 * @param region must match the region of the signature
 * @throws KeyspanError the errors of `verifySignature`
 */
export function signedCaller(
  request: IncomingMessage,
  region: string,
  { keys, real }: SignatureVerification,
): AuthenticatedCaller {
  const { method = '', url = '', rawHeaders } = request;
  const headers = readHeaders(rawHeaders);
  const signer = verifySignature(
    { method, target: url, headers, body: new Uint8Array() },
    { keys: restrictKeys(keys, request.socket), service: 'kms', nowMs: real() },
  );
  const { key, token } = signer;
  if (signer.region !== region) {
    const message = `Credential should be scoped to a valid region, not '${signer.region}'. `;
    throw new KeyspanError('InvalidSignatureException', message);
  }
  const isUnregistered = keys.find(key.id, token) === undefined;
  const check = (): void => {
    if (isUnregistered || keys.find(key.id, token)) return;
    throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
  };
  return { principal: key.principal, check };
}
