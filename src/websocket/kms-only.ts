// What a certificate from `cert issue --kms-only` may do.
import { isFaultAction } from '../operator/faults/fault-actions.js';
import { isKmsAction } from '../protocol/aws/kms.js';
import { isHsmSessionAction } from '../protocol/hsm/session.js';
import type { Refusal } from './refusal.js';

/** Clients recognize this message by its first sentence, because they get no detail. */
export const KMS_ONLY_REFUSAL: Refusal = {
  status: 403,
  code: 'AccessDeniedException',
  message:
    'This certificate reaches only KMS. HSM users, PKCS #11 and events need one that was issued ' +
    'without --kms-only.',
};

/** The allow-list. Every other action is refused, including any that is added later. */
export const isAllowedForKmsOnly = (action: string): boolean => isKmsAction(action);

/**
 * Only chooses the error of a refused action, so that a misspelled one does not seem to need a
 * certificate without the limit.
 */
export const isKnownBeyondKms = (action: string): boolean =>
  action === 'Subscribe' || isHsmSessionAction(action) || isFaultAction(action);
