// Evaluates a key policy for CloudWatch Logs itself. AWS publishes only a part of what Logs sends
// to KMS, so the answer can be "maybe".
import { holds, type Condition } from '../../auth/policies/condition.js';
import { cachedPolicy } from '../../auth/policies/policy-document.js';
import type { ConditionContext } from '../../auth/policies/policy-variables.js';
import {
  matchesElement,
  type PrincipalMatch,
  type Statement,
} from '../../auth/policies/statement.js';

export type Answer = 'yes' | 'maybe' | 'no';

/** A use of a key by CloudWatch Logs, for one log group. */
export interface KeyUse {
  readonly key: { readonly arn: string; readonly policy: string };
  readonly region: string;
  readonly groupArn: string;
}

export const getLogsPrincipal = (region: string): string => `logs.${region}.amazonaws.com`;

/** @param action for example `kms:Encrypt` */
export function isAllowedToLogs(use: KeyUse, action: string): Answer {
  const { statements } = cachedPolicy(use.key.policy, 'key');
  const match = (wanted: Statement['effect']): Answer =>
    any(
      statements
        .filter(({ effect }) => effect === wanted)
        .map((statement) => applies(statement, use, action)),
    );
  return all([match('Allow'), not(match('Deny'))]);
}

function not(answer: Answer): Answer {
  if (answer === 'maybe') return answer;
  return answer === 'yes' ? 'no' : 'yes';
}

function any(answers: readonly Answer[]): Answer {
  if (answers.includes('yes')) return 'yes';
  return answers.includes('maybe') ? 'maybe' : 'no';
}

const all = (answers: readonly Answer[]): Answer => not(any(answers.map(not)));

const noVariables = (): ConditionContext => ({ get: () => undefined });

function applies(statement: Statement, use: KeyUse, action: string): Answer {
  const { principals, actions, resources, conditions, effect } = statement;
  if (!principals || !matchesElement(actions, action.toLowerCase(), noVariables)) return 'no';
  if (!matchesElement(resources, use.key.arn, noVariables)) return 'no';
  const named = namesLogs(principals, use.region);
  return all([
    principals.negated ? not(named) : named,
    ...conditions.map((condition) => isMet(condition, effect, use)),
  ]);
}

function namesLogs({ everyone, texts }: PrincipalMatch, region: string): Answer {
  const regional = getLogsPrincipal(region);
  if (everyone || texts.includes(`Service ${regional}`)) return 'yes';
  // AWS's guide asks for the regional principal, but does not say that these fail
  const variants = ['logs.amazonaws.com', 'logs.amazonaws.com.cn', `${regional}.cn`];
  return variants.some((variant) => texts.includes(`Service ${variant}`)) ? 'maybe' : 'no';
}

/** Tries the condition on each request that Logs may send. Any other condition key is unknown. */
function isMet(
  condition: Condition,
  effect: Statement['effect'],
  { region, groupArn }: KeyUse,
): Answer {
  const certain = {
    'kms:encryptioncontext:aws:logs:arn': groupArn,
    'aws:principalisawsservice': 'true',
    'aws:requestedregion': region,
  };
  const possible = { 'kms:viaservice': getLogsPrincipal(region), 'aws:securetransport': 'true' };
  const fullest = { ...certain, ...possible };
  const asked = new Set<string>();
  const [withFewest, withAll] = [certain, fullest].map((keys) => {
    const values = new Map(Object.entries(keys).map(([key, value]) => [key, [value]]));
    const get = (key: string): string[] | undefined => {
      asked.add(key);
      return values.get(key);
    };
    return holds(condition, { get }, effect);
  });
  const needsUnknown = [...asked].some((key) => !Object.hasOwn(fullest, key));
  if (needsUnknown || withFewest !== withAll) return 'maybe';
  return withAll ? 'yes' : 'no';
}
