// All rules of a check: those of CloudHSM's clients, of AWS's APIs, and of seeds.
import { AWS_RULES } from './aws-rules.js';
import { RULES } from './cloudhsm-rules.js';

/** No request breaks these, so nothing enforces them. */
export const SEED_RULES = {
  'replaced-policy': {
    kind: 'permission',
    outcome: 'different',
    title: 'a policy that an inner seed replaces',
    problem: 'A seed inside the command has replaced a policy of the outer seed',
    reason: 'the role was not tested against that policy, which may deny its requests on AWS',
    advice:
      'Omit the field from the inner seed, so that the policy stays. If the test needs another ' +
      'policy, accept this finding with a baseline.',
  },
} as const;

export const CHECK_RULES = { ...RULES, ...AWS_RULES, ...SEED_RULES };

interface Finding {
  readonly rule: keyof typeof CHECK_RULES;
  readonly subject: string;
}

/** A record from a newer version may have a rule that this version lacks. */
export const describeProblem = ({ rule, subject }: Finding): string =>
  rule in CHECK_RULES ? CHECK_RULES[rule].problem : subject;
