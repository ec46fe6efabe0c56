// Decides a condition whose value is unknown, or known only in part, at its best or at its worst.
import { holds, type Assumption, type Condition } from '../../../auth/policies/condition.js';
import { describeUnknownKey } from '../../../auth/policies/condition-keys.js';
import type { ConditionContext } from '../../../auth/policies/policy-variables.js';

/** Ends a value whose rest is not known. */
export const OPEN = '…';

/** What is known about the values of a call. Condition keys are in lower case. */
export interface Knowledge {
  readonly isKnown: (key: string) => boolean;
  /** whether the call has either its usual value or none */
  readonly mayBeAbsent: (key: string) => boolean;
  /** the option that would complete a value */
  readonly findOption: (value: string) => string | undefined;
}

export type Side = 'best' | 'worst';

/** @param doubts receives the keys of the conditions that could go either way */
export function assume(knowledge: Knowledge, side: Side, doubts: Set<string>): Assumption {
  return (condition, context, effect) => {
    const outcome = findOutcome(knowledge, condition, context, effect);
    if (outcome !== undefined) return outcome;
    const [value = ''] = context.get(condition.key) ?? [];
    const option = value.endsWith(OPEN) ? knowledge.findOption(value) : undefined;
    doubts.add(option ? `${condition.name} (pass ${option})` : condition.name);
    return (effect === 'Allow') === (side === 'best');
  };
}

/** @returns undefined unless all possible values agree */
function findOutcome(
  knowledge: Knowledge,
  condition: Condition,
  context: ConditionContext,
  effect: 'Allow' | 'Deny',
): boolean | undefined {
  const { key, values } = condition;
  // no request has a mistyped key
  if (!knowledge.isKnown(key) && describeUnknownKey(key) === undefined) return undefined;
  const hasVariables = values.some((value) => value.includes('${'));
  let readsUnknown = false;
  const readOther = (name: string): readonly string[] | undefined => {
    const other = context.get(name);
    const isSure = knowledge.isKnown(name) && !knowledge.mayBeAbsent(name);
    if (hasVariables && (!isSure || other?.[0]?.endsWith(OPEN))) readsUnknown = true;
    return other;
  };
  const { isPartitionEnforced } = context;
  const test = (given: readonly string[] | undefined): boolean => {
    const get = (name: string) => (name === key ? given : readOther(name));
    return holds(condition, { isPartitionEnforced, get }, effect);
  };
  const usual = context.get(key);
  const others = [
    ...guessValues(usual, values),
    ...(knowledge.mayBeAbsent(key) ? [undefined] : []),
  ];
  const outcome = test(usual);
  return others.every((given) => test(given) === outcome) && !readsUnknown ? outcome : undefined;
}

/** If any completion of a value matches a pattern, so does one that ends like that pattern. */
function* guessValues(given: readonly string[] | undefined, patterns: readonly string[]) {
  const [value = ''] = given ?? [];
  if (!value.endsWith(OPEN)) return;
  for (const pattern of patterns) {
    for (const { index } of pattern.matchAll(/^|(?<=[:/?-])|(?=\*)/g)) {
      yield [value.slice(0, -OPEN.length) + pattern.slice(index)];
    }
  }
}
