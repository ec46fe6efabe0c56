import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { unwrapToToken } from '../token/keys/wrapping.js';
import { destroyObject } from '../token/objects.js';
import type { Handle, Token } from '../token/token.js';
import type { KeyRecord } from '../authority/records.js';
import type { Installed } from './hsm.js';
import { unmask, type MaskingContext } from './masking.js';
import { getKeyKind, proveCopy } from './proofs.js';

/**
 * Unwraps a masked key onto the token and verifies the copy's proof, which takes milliseconds. A
 * copy that fails is destroyed.
 */
export function writeCopy(context: MaskingContext, masked: Uint8Array): Installed {
  const { token } = context;
  const { object, record } = unmask(context, masked);
  const kind = getKeyKind(record);
  if (!kind)
    throw new KeyspanError(
      'HsmBadRecord',
      'this kind of key cannot be stored as a key object on the token',
    );
  const named = { recordBytes: object.record, label: record.label };
  const handle = unwrapToToken(token, context.masking.wrap, object.blob, named, kind);
  const proof = proveOrDestroy(token, handle, record);
  if (equalConstantTime(proof, record.proof)) return { handle, record: object.record, proof };
  destroyObject(token, handle);
  throw new KeyspanError('HsmKeyUnproven');
}

/** Computes the proof of a copy, and destroys the copy if that fails. */
function proveOrDestroy(token: Token, handle: Handle, record: KeyRecord): Buffer {
  try {
    return proveCopy(token, handle, record);
  } catch (error) {
    destroyObject(token, handle);
    throw error;
  }
}
