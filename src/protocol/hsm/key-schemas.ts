import { isHsmKeyId, isMaskingKeyId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { SchemaError, bytes, id, int, oneOf, optional, shaped, text } from '../schema.js';
import { LABEL_MAX_CHARS, isKeyReference, type KeyReference } from './objects.js';

/** Schemas for the fields of keys, shared by all protocols and by records. */
export const keyId = id(isHsmKeyId);
export const maskingKeyId = id(isMaskingKeyId);
export const keyReference = shaped<KeyReference>({ type: 'reference' }, (value) => {
  if (typeof value === 'string' && isKeyReference(value)) return value;
  throw new SchemaError('must be 0x followed by 16 hex digits');
});
export const label = text({ min: 0, max: LABEL_MAX_CHARS });
/** a watermark: a store revision that stays comparable after `keyspan store adopt` */
export const stamp = optional(int({ min: 0 }));
/**
 * Use the public half of a private key, which its record contains. This lets anyone who may decrypt
 * also encrypt, and anyone who may sign also verify.
 */
export const half = optional(oneOf('public'));
export const data = bytes({ min: 1, max: LIMITS.hsm_data_max_bytes });
export const masked = bytes({ min: 64, max: LIMITS.masked_max_bytes });
