// What every reader of a review needs. It imports no schema, so that a browser can load it.
import type { ReviewedRule } from './cloudhsm/review.js';

/** Begins each command that is typed into `cloudhsm-cli interactive`, as in AWS's guide. */
export const CLI_PROMPT = 'aws-cloudhsm > ';

/** A user can have only one active token for each service. */
export const DELETE_TOKENS = 'quorum token-sign delete --scope user';

/** Whether a rule that applies was not checked, or only in part. */
export const isUnchecked = ({ result, reason }: ReviewedRule): boolean =>
  reason !== undefined && result !== 'not applicable';
