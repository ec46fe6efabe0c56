import { equalConstantTime } from '../../core/bytes.js';
import { KeyspanError } from '../../core/errors.js';
import { unwrapToToken } from '../token/keys/wrapping.js';
import { destroyObject } from '../token/objects.js';
import type { Handle, Token } from '../token/token.js';
import { decodeKeyRecord, type KeyRecord } from '../authority/records.js';
import type { Installed, UnmaskedKey } from './hsm.js';
import type { MaskingContext } from './masking.js';
import { getKeyKind, proveCopy } from './proofs.js';

/**
 * Unwraps a key onto the token and verifies the copy's proof, which takes milliseconds. A copy that
 * fails is destroyed.
 */
export function writeCopy({ token, masking }: MaskingContext, key: UnmaskedKey): Installed {
  const record = decodeKeyRecord(key.record);
  const kind = getKeyKind(record);
  if (!kind)
    throw new KeyspanError(
      'HsmBadRecord',
      'this kind of key cannot be stored as a key object on the token',
    );
  const named = { recordBytes: key.record, label: record.label };
  const handle = unwrapToToken(token, masking.wrap, key.blob, named, kind);
  return { handle, proof: proveOrDestroy(token, handle, record) };
}

/** Computes a token object's proof, and destroys the object unless it matches the record. */
function proveOrDestroy(token: Token, handle: Handle, record: KeyRecord): Buffer {
  try {
    const proof = proveCopy(token, handle, record);
    if (!equalConstantTime(proof, record.proof)) throw new KeyspanError('HsmKeyUnproven');
    return proof;
  } catch (error) {
    destroyObject(token, handle);
    throw error;
  }
}
