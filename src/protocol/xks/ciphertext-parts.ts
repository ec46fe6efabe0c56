import { LIMITS } from '../../core/limits.js';
import { SchemaError, base64, type Schema } from '../schema.js';
import { XKS_BOUNDS } from '../../core/key-stores/xks-bounds.js';

/**
 * The parts of a ciphertext in requests and responses. Data is limited here only by the request
 * size, so that a proxy can reject data over its own limit with UnsupportedOperationException
 * instead of as malformed.
 */
export const DATA = base64({ min: 1, max: LIMITS.request_size_max_bytes });
export const ADDITIONAL_DATA = base64({ max: LIMITS.request_size_max_bytes });
export const METADATA = base64({ max: XKS_BOUNDS.metadata_bytes });
export const TAG = base64({ min: XKS_BOUNDS.tag_bytes, max: XKS_BOUNDS.tag_bytes });

export const VECTOR: Schema<Uint8Array> = (value) => {
  const vector = ADDITIONAL_DATA(value);
  if (vector.length === 12 || vector.length === 16) return vector;
  throw new SchemaError(`must be 12 or 16 bytes, and has ${vector.length}`);
};
