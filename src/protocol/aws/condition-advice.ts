import type { DenialExplanation } from './policy-explanation.js';

/** What to do about a denial that has `failsOnCondition`. */
export function adviseOnCondition({
  failsOnGrant,
  failsOnUnknownKey,
}: Pick<DenialExplanation, 'failsOnGrant' | 'failsOnUnknownKey'>): string {
  if (failsOnUnknownKey) return "To allow it, correct the condition's key.";
  return failsOnGrant
    ? 'To allow it, make the request fit the grant, or create another grant with constraints ' +
        'that it meets.'
    : 'To allow it, make the request meet the condition, or change the condition.';
}
