import type { DenialExplanation } from './policy-explanation.js';

/** What to do about a denial that has `failsOnCondition`. */
export const adviseOnCondition = ({
  failsOnGrant,
}: Pick<DenialExplanation, 'failsOnGrant'>): string =>
  failsOnGrant
    ? 'To allow it, make the request fit the grant, or create another grant with constraints ' +
      'that it meets.'
    : 'To allow it, make the request meet the condition, or change the condition.';
