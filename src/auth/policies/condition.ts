import { localizeArn } from '../../core/arn.js';
import { OPERATORS, type Test } from './condition-operators.js';
import type { ConditionContext } from './policy-variables.js';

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
  readonly ifExists: boolean;
  readonly quantifier: 'one' | 'any' | 'all';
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
    return { ...common, negated: false, ...readNull(values) };
  }
  const known = OPERATORS.get(word);
  if (!known) return undefined;
  const read = (texts: readonly string[]): Test[] =>
    texts.flatMap((text) => known.read(text, options.variables) ?? []);
  const tests = read(values);
  // a value may be an ARN of this installation, or the user's own text
  const localizedTests = read(values.map(localizeArn).filter((text, at) => text !== values[at]));
  const isReadable = tests.length === values.length;
  return { ...common, negated: known.negated, tests, localizedTests, isReadable };
}

function readNull(values: readonly string[]): Pick<Condition, 'tests' | 'isReadable'> {
  const wanted = new Set(values.map((value) => value.toLowerCase()));
  const isReadable = [...wanted].every((value) => value === 'true' || value === 'false');
  if (wanted.size > 1) return { tests: 'either', isReadable };
  return { tests: wanted.has('true') ? 'absent' : 'present', isReadable };
}

/** Whether the condition holds for a request, whatever the statement's effect. Pure. */
export function holds(condition: Condition, context: ConditionContext): boolean {
  const given = context.get(condition.key);
  const { tests, localizedTests = [], negated, quantifier } = condition;
  // a key without values is absent
  const isAbsent = given === undefined || given.length === 0;
  if (typeof tests === 'string') {
    return tests === 'either' || (tests === 'absent') === isAbsent;
  }
  // for set operators a single empty string counts as absent
  if (isAbsent || (quantifier !== 'one' && isEmpty(given))) {
    return condition.ifExists || quantifier === 'all' || (negated && quantifier === 'one');
  }
  const isLocalized = localizedTests.length > 0 && !context.isPartitionEnforced;
  const all = isLocalized ? [...tests, ...localizedTests] : tests;
  const meets = (one: string): boolean => matches(all, one, context) !== negated;
  // one matching value is enough, but negated operators require that no value matches
  const isForAll = quantifier === 'all' || (quantifier === 'one' && negated);
  return isForAll ? given.every(meets) : given.some(meets);
}

const isEmpty = ([first, ...others]: readonly string[]): boolean =>
  first === '' && others.length === 0;

function matches(tests: readonly Test[], given: string, context: ConditionContext): boolean {
  for (const test of tests) if (test(given, context)) return true;
  return false;
}
