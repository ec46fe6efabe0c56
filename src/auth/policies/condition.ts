import { localizeArn } from '../../core/arn.js';
import { OPERATORS, type Test } from './condition-operators.js';
import { MULTIVALUED, readTemplate, type ConditionContext } from './policy-variables.js';
import { hasArnParts } from './wildcard.js';

/** One operator with one key. All conditions of a statement must hold. */
export interface Condition {
  /** as written, with its set operator and IfExists */
  readonly operator: string;
  /** as written */
  readonly name: string;
  /** the name in lower case */
  readonly key: string;
  readonly values: readonly string[];
  /** one test for each valid value; for Null, whether the key must be absent */
  readonly tests: readonly Test[] | 'absent' | 'present' | 'either';
  /** more tests, for the values with `arn:aws:` once they are in the installation's partition */
  readonly localizedTests?: readonly Test[];
  /** true for operators such as StringNotEquals, which hold when no value matches */
  readonly negated: boolean;
  /** a request's value that fails this does not satisfy the condition, even a negated one */
  readonly isComparable?: ((given: string) => boolean) | undefined;
  readonly ifExists: boolean;
  readonly quantifier: 'one' | 'any' | 'all';
  /** whether it compares a multivalued key without ForAnyValue or ForAllValues */
  readonly lacksSetOperator: boolean;
  /** for an operator that compares ARNs: the values that are none, and have no variable */
  readonly malformedArns?: readonly string[];
  /**
   * false if a value has the wrong type for the operator, in which case the condition never holds
   */
  readonly isReadable: boolean;
}

const OPERATOR = /^(?:(ForAnyValue|ForAllValues):)?([A-Za-z]+?)(IfExists)?$/;

/**
 * Parses one operator with its key and values.
 * @param options.variables whether `${…}` is a policy variable
 * @returns `undefined` for an unknown operator; the whole policy is then rejected, because an
 * unknown condition must not be ignored
 */
export function readCondition(
  operator: string,
  name: string,
  values: readonly string[],
  options: { readonly variables: boolean },
): Condition | undefined {
  const [, set, word = '', ifExists] = OPERATOR.exec(operator) ?? [];
  const common = {
    operator,
    name,
    key: name.toLowerCase(),
    values,
    ifExists: ifExists !== undefined,
    quantifier: set === 'ForAnyValue' ? 'any' : set === 'ForAllValues' ? 'all' : 'one',
  } as const;
  if (word === 'Null') {
    if (common.ifExists || set !== undefined) return undefined;
    return { ...common, negated: false, lacksSetOperator: false, ...readNull(values) };
  }
  const known = OPERATORS.get(word);
  if (!known) return undefined;
  const read = (texts: readonly string[]): Test[] =>
    texts.flatMap((text) => known.read(text, options.variables) ?? []);
  const tests = read(values);
  // a value may be an ARN of this installation, or the user's own text
  const localizedTests = read(values.map(localizeArn).filter((text, at) => text !== values[at]));
  const isReadable = tests.length === values.length;
  const lacksSetOperator = set === undefined && MULTIVALUED.has(common.key);
  const arns = word.startsWith('Arn') ? values : [];
  const malformedArns = arns.filter((value) => isMalformedArn(value, options.variables));
  const { negated, isComparable } = known;
  const flaws = { isReadable, lacksSetOperator, malformedArns };
  return { ...common, negated, isComparable, tests, localizedTests, ...flaws };
}

function isMalformedArn(value: string, variables: boolean): boolean {
  const fixed = readTemplate(value, { wildcards: true, variables })?.fixed;
  return fixed !== undefined && !hasArnParts(fixed);
}

function readNull(values: readonly string[]): Pick<Condition, 'tests' | 'isReadable'> {
  const wanted = new Set(values.map((value) => value.toLowerCase()));
  const isReadable = [...wanted].every((value) => value === 'true' || value === 'false');
  if (wanted.size > 1) return { tests: 'either', isReadable };
  return { tests: wanted.has('true') ? 'absent' : 'present', isReadable };
}

/**
 * A context has this key beside `key` if a service has filled in a value that the request left out.
 * Null then treats `key` as absent, and the other operators compare its value.
 */
export const markAsDefault = (key: string): string => `default of ${key}`;

/** Decides the conditions of a request whose values are not all known. */
export type Assumption = (
  condition: Condition,
  context: ConditionContext,
  effect: 'Allow' | 'Deny',
) => boolean;

/**
 * Whether the condition holds for a request. Pure.
 * @param effect that of its statement. A value that cannot be compared fails closed: it holds in a
 * Deny, and not in an Allow
 */
export function holds(
  condition: Condition,
  context: ConditionContext & { readonly assume?: Assumption | undefined },
  effect: 'Allow' | 'Deny',
): boolean {
  if (context.assume) return context.assume(condition, context, effect);
  const given = context.get(condition.key);
  const { tests, localizedTests = [], negated, isComparable, quantifier } = condition;
  // a key without values is absent
  const isAbsent = given === undefined || given.length === 0;
  if (typeof tests === 'string') {
    const isNull = isAbsent || context.get(markAsDefault(condition.key)) !== undefined;
    return tests === 'either' || (tests === 'absent') === isNull;
  }
  if (isAbsent) {
    return condition.ifExists || quantifier === 'all' || (negated && quantifier === 'one');
  }
  // as AWS was recorded to answer, even for a negated operator and a single value
  if (condition.lacksSetOperator) return false;
  const isLocalized = localizedTests.length > 0 && !context.isPartitionEnforced;
  const all = isLocalized ? [...tests, ...localizedTests] : tests;
  const meets = (value: string): boolean => {
    if (isComparable?.(value) === false) return false;
    const isMatch = matchInOrder(all, value, context);
    return isMatch === undefined ? effect === 'Deny' : isMatch !== negated;
  };
  // Tags whose keys differ in case give a single-valued key several values. One matching value is
  // then enough, but negated operators require that no value matches.
  const isForAll = quantifier === 'all' || (quantifier === 'one' && negated);
  return isForAll ? given.every(meets) : given.some(meets);
}

/** @returns undefined if a value that cannot be compared comes before the first match */
function matchInOrder(
  tests: readonly Test[],
  given: string,
  context: ConditionContext,
): boolean | undefined {
  for (const test of tests) {
    const isMatch = test(given, context);
    if (isMatch !== false) return isMatch;
  }
  return false;
}
