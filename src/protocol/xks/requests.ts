import { oneOf, open, optional, text, type Infer } from '../schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { ADDITIONAL_DATA, DATA, METADATA, TAG, VECTOR } from './ciphertext-parts.js';

/** Names and ids are opaque: a proxy must accept whatever KMS sends. */
const opaque = text({ min: 0, max: XKS_BOUNDS.arn_chars });

const ORIGIN = {
  kmsRequestId: opaque,
  /** the action of KMS's caller, or KmsHealthCheck */
  kmsOperation: opaque,
  awsSourceVpc: optional(opaque),
  awsSourceVpce: optional(opaque),
  kmsViaService: optional(opaque),
};

const AES_GCM = oneOf('AES_GCM');

/**
 * KMS's JSON requests to an XKS proxy. Unknown fields are ignored, because later versions of KMS
 * may send more.
 */
export const XKS_REQUESTS = {
  GetHealthStatus: open({
    requestMetadata: open({
      kmsRequestId: ORIGIN.kmsRequestId,
      kmsOperation: ORIGIN.kmsOperation,
    }),
  }),
  GetKeyMetadata: open({
    requestMetadata: open({ ...ORIGIN, awsPrincipalArn: opaque, kmsKeyArn: optional(opaque) }),
  }),
  Encrypt: open({
    requestMetadata: open({ ...ORIGIN, awsPrincipalArn: opaque, kmsKeyArn: opaque }),
    plaintext: DATA,
    encryptionAlgorithm: AES_GCM,
    additionalAuthenticatedData: optional(ADDITIONAL_DATA),
    ciphertextDataIntegrityValueAlgorithm: optional(oneOf('SHA_256')),
  }),
  Decrypt: open({
    requestMetadata: open({ ...ORIGIN, awsPrincipalArn: opaque, kmsKeyArn: opaque }),
    ciphertext: DATA,
    encryptionAlgorithm: AES_GCM,
    initializationVector: VECTOR,
    authenticationTag: TAG,
    additionalAuthenticatedData: optional(ADDITIONAL_DATA),
    ciphertextMetadata: optional(METADATA),
  }),
};

export type XksRequests = { [O in keyof typeof XKS_REQUESTS]: Infer<(typeof XKS_REQUESTS)[O]> };
