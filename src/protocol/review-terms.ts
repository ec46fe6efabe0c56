// What every reader of a review needs. It imports no schema, so that a browser can load it.
import { sh } from '../core/text/shell-words.js';
import type { Review, ReviewedRule } from './cloudhsm/review.js';

/** Begins each command that is typed into `cloudhsm-cli interactive`, as in AWS's guide. */
export const CLI_PROMPT = 'aws-cloudhsm > ';

/** A user can have only one active token for each service. */
export const DELETE_TOKENS = 'quorum token-sign delete --scope user';

/** How to follow the fixes of a review. */
export const FIX_INSTRUCTIONS = {
  order: 'Apply the fixes from the top, because each builds on the fixes above it.',
  variables: '"${NAME:?}" is a shell variable that you set, unless an earlier step has set it.',
  trouble:
    'Stop and review again after an unexpected error, ' +
    'or if a wait shows DEGRADED or FAILED, or lasts an hour.',
  session:
    `Type "${CLI_PROMPT.trim()}" lines into cloudhsm-cli, ` +
    'and the lines between them into another shell.',
  tokens: 'If an earlier attempt has left an active token, first type:',
};

/** Whether a rule that applies was not checked, or only in part. */
export const isUnchecked = ({ result, reason }: ReviewedRule): boolean =>
  reason !== undefined && result !== 'not applicable';

/** Says how to collect the cluster's keys, if the review lacks them. */
export function explainKeyCollection({ rules, cluster }: Review): string[] {
  // this rule needs nothing but the list of keys
  if (!rules.some((rule) => rule.id === 'key-exportable' && isUnchecked(rule))) return [];
  const command = sh`keyspan cluster review ${cluster} --commands`;
  return [
    `To collect the keys, use the script from "${command}".`,
    'Read its first lines, which say how to choose the account and the login.',
  ];
}
