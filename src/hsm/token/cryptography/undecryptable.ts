import { withKind } from '../../../core/errors/detail.js';
import { KeyspanError } from '../../../core/errors.js';

/** The error for data that does not decrypt. It never says why, which would help an attacker. */
export const undecryptable = (options?: { cause: unknown }): KeyspanError =>
  new KeyspanError('HsmDataInvalid', undefined, { ...options, ...withKind('undecryptable') });
