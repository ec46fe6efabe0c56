// What KMS sends to a proxy, and what it demands of the answers. Keyspan's KMS and `xks check` both
// use this, so that a proxy which passes the check also works.
import { createHash } from 'node:crypto';
import { equalConstantTime } from '../../core/bytes.js';
import { XksFailure } from './failure.js';
import { integrityValue } from './integrity.js';
import type { XksRequests } from './requests.js';
import type { XksResponses } from './responses.js';

export type RequestMetadata = XksRequests['Encrypt']['requestMetadata'];

/** What a proxy needs back to decrypt. */
export type OuterCiphertext = Omit<XksResponses['Encrypt'], 'ciphertextDataIntegrityValue'>;

/** The principal of AWS's own calls. */
export const AWS_INTERNAL = 'AWS Internal';

/** The proxy gets only a digest, because the encryption context may be confidential. */
export const digestAad = (aad: Uint8Array): Uint8Array => createHash('sha256').update(aad).digest();

export const buildHealth = (
  kmsOperation: string,
  kmsRequestId: string,
): XksRequests['GetHealthStatus'] => ({
  requestMetadata: { kmsRequestId, kmsOperation },
});

/** The KMS key does not exist yet, so there is no ARN to send. */
export function buildKeyMetadata(metadata: RequestMetadata): XksRequests['GetKeyMetadata'] {
  const { kmsKeyArn: _, ...requestMetadata } = metadata;
  return { requestMetadata };
}

export const buildEncrypt = (
  requestMetadata: RequestMetadata,
  {
    plaintext,
    additionalAuthenticatedData,
  }: Pick<XksRequests['Encrypt'], 'plaintext' | 'additionalAuthenticatedData'>,
): XksRequests['Encrypt'] => ({
  requestMetadata,
  encryptionAlgorithm: 'AES_GCM',
  plaintext,
  additionalAuthenticatedData,
  ciphertextDataIntegrityValueAlgorithm: 'SHA_256',
});

export function buildDecrypt(
  requestMetadata: RequestMetadata,
  parts: OuterCiphertext & Pick<XksRequests['Decrypt'], 'additionalAuthenticatedData'>,
): XksRequests['Decrypt'] {
  const { ciphertext, ciphertextMetadata, initializationVector, authenticationTag } = parts;
  return {
    requestMetadata,
    encryptionAlgorithm: 'AES_GCM',
    initializationVector,
    ciphertextMetadata,
    authenticationTag,
    ciphertext,
    additionalAuthenticatedData: parts.additionalAuthenticatedData,
  };
}

/** @throws XksFailure */
export function requireAvailable({ ekmFleetDetails }: XksResponses['GetHealthStatus']): void {
  if (ekmFleetDetails.some(({ healthStatus }) => healthStatus !== 'UNAVAILABLE')) return;
  throw new XksFailure('Unreachable', 'the proxy reports that all key managers are unavailable', {
    detail: { kind: 'no-key-manager' },
    awsMessage:
      'The external key store proxy is in an unhealthy state. If you see this message ' +
      'repeatedly, notify your external key store proxy administrator.',
  });
}

/** @throws XksFailure */
export function requireUsable({
  keySpec,
  keyUsage,
  keyStatus,
}: XksResponses['GetKeyMetadata']): void {
  if (keyStatus !== 'ENABLED') {
    const awsMessage =
      'The status of the external key must be ENABLED. ' +
      `The status of specified external key is ${keyStatus}.`;
    throw new XksFailure('InvalidStateException', `keyStatus is ${keyStatus}`, { awsMessage });
  }
  if (keySpec !== 'AES_256') {
    const awsMessage =
      'The key spec of the external key must be AES_256. ' +
      `The key spec of specified external key is ${keySpec}.`;
    throw new XksFailure(
      'InvalidKeyUsageException',
      `keySpec is ${keySpec}, and KMS needs AES_256`,
      { awsMessage },
    );
  }
  const missing = ['ENCRYPT', 'DECRYPT'].filter((usage) => !keyUsage.includes(usage));
  if (missing.length === 0) return;
  throw new XksFailure('InvalidKeyUsageException', `keyUsage lacks ${missing.join(' and ')}`, {
    awsMessage:
      'The key usage of the external key must include ENCRYPT and DECRYPT. ' +
      `The key use of specified external key is ${keyUsage.join(', ')}.`,
  });
}

/** @throws XksFailure */
export function requireSameLength(
  { plaintext }: XksRequests['Encrypt'],
  { ciphertext }: OuterCiphertext,
): void {
  if (ciphertext.length === plaintext.length) return;
  const lengths = `${ciphertext.length} and ${plaintext.length} bytes`;
  const hasTag = ciphertext.length === plaintext.length + 16;
  const guess = hasTag ? '. The tag belongs only in authenticationTag' : '';
  throw new XksFailure(
    'Malformed',
    `the ciphertext and the plaintext differ in length (${lengths})${guess}`,
    { detail: { kind: hasTag ? 'appended-tag' : 'wrong-length' } },
  );
}

const INTEGRITY_INPUT =
  'additionalAuthenticatedData, ciphertextMetadata, ' +
  'initializationVector, ciphertext and authenticationTag';

/** @throws XksFailure */
export function requireIntegrity(
  { additionalAuthenticatedData }: Pick<XksRequests['Encrypt'], 'additionalAuthenticatedData'>,
  answer: XksResponses['Encrypt'],
): void {
  const { ciphertextDataIntegrityValue: value } = answer;
  if (value && equalConstantTime(value, integrityValue({ ...answer, additionalAuthenticatedData })))
    return;
  const problem = `ciphertextDataIntegrityValue is ${value ? 'wrong' : 'missing'}`;
  throw new XksFailure(
    'Malformed',
    `${problem}. It must be the SHA-256 hash of the decoded ${INTEGRITY_INPUT}, in this order`,
  );
}
