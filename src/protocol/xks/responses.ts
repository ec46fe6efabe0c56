import { base64, int, list, oneOf, open, optional, text, type Infer } from '../schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';
import { DATA, METADATA, TAG, VECTOR } from './ciphertext-parts.js';

const name = text({ max: 1_024 });

/** An XKS proxy's JSON responses with status 200. Unknown fields are ignored. */
export const XKS_RESPONSES = {
  GetHealthStatus: open({
    xksProxyFleetSize: int({ min: 1 }),
    xksProxyVendor: name,
    xksProxyModel: name,
    ekmVendor: name,
    ekmFleetDetails: list(
      open({
        id: name,
        model: name,
        healthStatus: oneOf('ACTIVE', 'DEGRADED', 'UNAVAILABLE'),
      }),
      { min: 1, max: XKS_BOUNDS.managers },
    ),
  }),
  GetKeyMetadata: open({
    /** AES_256 for a key that KMS can use */
    keySpec: name,
    /** ENCRYPT and DECRYPT for a key that KMS can use */
    keyUsage: list(name, { max: XKS_BOUNDS.key_usages }),
    keyStatus: oneOf('ENABLED', 'DISABLED'),
  }),
  Encrypt: open({
    /** the same length as the plaintext */
    ciphertext: DATA,
    initializationVector: VECTOR,
    authenticationTag: TAG,
    ciphertextMetadata: optional(METADATA),
    /** present exactly when the request names an algorithm for it */
    ciphertextDataIntegrityValue: optional(base64({ min: 32, max: 32 })),
  }),
  Decrypt: open({ plaintext: DATA }),
};

export type XksResponses = { [O in keyof typeof XKS_RESPONSES]: Infer<(typeof XKS_RESPONSES)[O]> };
