import { expect, test } from 'vitest';
import {
  applyRule,
  type EnforcementSettings,
  type RuledRequest,
} from '../../../src/auth/enforcement.js';
import { AWS_RULES, type AwsRuleId } from '../../../src/protocol/rules/aws-rules.js';
import { OPT_IN_RULES } from '../../support/aws/rule-scene.js';
import { ROOT } from '../../support/kms/kms-fixture.js';

const RULES = Object.keys(AWS_RULES) as AwsRuleId[];

/** @returns what happens to a request that breaks the rule, and where that is recorded */
function attempt(rule: AwsRuleId, enforcement: EnforcementSettings, isSeeded = false) {
  const call: RuledRequest['call'] = {};
  const refusal = new Error('refused');
  let isRefused = false;
  try {
    const request = { caller: ROOT, call, isSeeded };
    applyRule({ enforcement }, request, { rule, subject: 'a request' }, () => refusal);
  } catch (error) {
    isRefused = error === refusal;
  }
  return {
    isRefused,
    accepted: call.breaches?.[0]?.rule,
    refused: call.refusedBreach?.breach.rule,
  };
}

const outcome = (rule: AwsRuleId, isRefused: boolean) => ({
  isRefused,
  [isRefused ? 'refused' : 'accepted']: rule,
});

test.for(RULES)('%s is recorded in every mode, and refused in some', (rule) => {
  const isCertain = AWS_RULES[rule].outcome === undefined;
  const isDefault = isCertain && !OPT_IN_RULES.includes(rule);
  expect(attempt(rule, {})).toEqual(outcome(rule, isDefault));
  expect(attempt(rule, { enforce: true })).toEqual(outcome(rule, isCertain));
  expect(attempt(rule, { enforce: false })).toEqual(outcome(rule, false));
});

test.for(RULES)('--check-principals adds %s only if it is about principals', (rule) => {
  const { kind, outcome: exception } = AWS_RULES[rule];
  const isAdded = kind === 'principal' && exception === undefined;
  for (const enforce of [undefined, false]) {
    const { isRefused } = attempt(rule, { enforce });
    const expected = outcome(rule, isRefused || isAdded);
    expect(attempt(rule, { enforce, checkPrincipals: true })).toEqual(expected);
  }
});

test.for(RULES)('%s never refuses a seed', (rule) => {
  expect(attempt(rule, { enforce: true }, true)).toEqual(outcome(rule, false));
});

test('no rule whose only source is an inference is enforced by default', () => {
  const inferred = RULES.filter((rule) => AWS_RULES[rule].source.startsWith('inferred'));
  expect(inferred).toContain('parameter-partition');
  expect(inferred.filter((rule) => attempt(rule, {}).isRefused)).toEqual([]);
});
