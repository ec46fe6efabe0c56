import { LIMITS } from '../../core/limits.js';
import { bytes, flag, int, list, object, oneOf, optional } from '../schema.js';
import { keyId, stamp, keyReference } from './key-schemas.js';
import { newKeyAttributes, type KeyInfo, type CreatedKey } from './key-frames.js';
import type { ObjectClass } from './objects.js';

/** The HSM's frames for PKCS #11 objects: keys, certificates and data. */
const content = object({
  kind: oneOf('secret-key', 'private-key', 'public-key', 'certificate', 'data'),
  /** for secret keys */
  type: optional(oneOf('aes', 'des3', 'generic-secret')),
  /**
   * the bytes of a secret key, certificate or data; PKCS #8 in DER for private keys;
   * SubjectPublicKeyInfo in DER for public keys
   */
  value: bytes({ max: LIMITS.p11_object_max_bytes }),
  /** what the application gave as CKA_PUBLIC_KEY_INFO, which must match the key */
  publicKeyInfo: optional(bytes({ max: LIMITS.p11_object_max_bytes })),
});

/** The fields of each operation. */
export const objectFields = {
  /**
   * objects of all classes that the session may see, sorted by reference; `ids` limits the search
   */
  objectFind: object({
    /** absent and hidden objects are omitted */
    ids: optional(list(keyId, { max: LIMITS.p11_object_page_max })),
    after: optional(keyReference),
    limit: int({ min: 1, max: LIMITS.p11_object_page_max }),
  }),
  objectClasses: object({ ids: list(keyId, { min: 1, max: LIMITS.p11_object_page_max }) }),
  objectCreate: object({ key: newKeyAttributes, content, isSession: optional(flag), stamp }),
  /**
   * Copies an object. `given`, `extra`, `id` and the templates of `key` contain only the changed
   * attributes.
   */
  objectCopy: object({ fromId: keyId, key: newKeyAttributes, isSession: optional(flag), stamp }),
  /**
   * The bytes of an object, like `content.value`. A key must be extractable and, unless this is the
   * JCE provider's clear key extraction, not sensitive
   */
  objectReveal: object({ keyId, isExtraction: optional(flag) }),
} as const;

/** The result of each operation. */
export interface ObjectResults {
  /** a page may have fewer objects than `limit`, because the size of a response is limited */
  'object-find': { readonly objects: readonly KeyInfo[]; readonly more: boolean };
  /** in the order of the ids; null for an object that the HSM lacks */
  'object-classes': { readonly classes: readonly (ObjectClass | null)[] };
  'object-create': CreatedKey;
  'object-copy': CreatedKey;
  'object-reveal': { readonly value: Uint8Array };
}
