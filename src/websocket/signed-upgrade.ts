import type { IncomingMessage } from 'node:http';
import { KeyspanError } from '../core/errors.js';
import { extractQuery, readHeaders } from '../protocol/aws/canonical-request.js';
import { INVALID_TOKEN } from '../auth/callers/credentials.js';
import type { Principal } from '../auth/principal.js';
import { verifySignature } from '../auth/callers/sigv4.js';
import { objectToKey, type Admission } from '../auth/known-secret.js';
import { isLocalPeer } from '../auth/remote-access.js';

/** What is needed to verify the signature of an upgrade request. */
export interface SignatureVerification extends Admission {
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
  /** absent for a caller with a certificate */
  readonly accessKeyId?: string;
  /** whether its certificate reaches nothing but KMS */
  readonly isKmsOnly?: boolean;
  /**
   * the error for all that needs no HSM user's password. Another user of this machine may connect
   * with the well-known secret, as an installed CloudHSM client does, but gains nothing by it
   */
  readonly objection?: KeyspanError | undefined;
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
  verification: SignatureVerification,
): AuthenticatedCaller {
  const { keys, real } = verification;
  const { method = '', url = '', rawHeaders, socket } = request;
  const headers = readHeaders(rawHeaders);
  const signer = verifySignature(
    { method, target: url, headers, body: new Uint8Array() },
    { keys, service: 'kms', nowMs: real() },
  );
  const { key, token } = signer;
  const objection = objectToKey(verification, key, socket);
  if (objection && !isLocalPeer(socket)) throw objection;
  if (signer.region !== region) {
    const message = `Credential should be scoped to a valid region, not '${signer.region}'. `;
    throw new KeyspanError('InvalidSignatureException', message);
  }
  const isUnregistered = keys.find(key.id, token) === undefined;
  const check = (): void => {
    if (isUnregistered || keys.find(key.id, token)) return;
    throw new KeyspanError('UnrecognizedClientException', INVALID_TOKEN);
  };
  return { principal: key.principal, accessKeyId: key.id, check, objection };
}
