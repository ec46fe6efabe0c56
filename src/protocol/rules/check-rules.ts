// All rules of a check: those of CloudHSM's clients, and those of AWS's APIs.
import { AWS_RULES } from './aws-rules.js';
import { RULES } from './cloudhsm-rules.js';

export const CHECK_RULES = { ...RULES, ...AWS_RULES };

interface Finding {
  readonly rule: keyof typeof CHECK_RULES;
  readonly subject: string;
}

/** A record from a newer version may have a rule that this version lacks. */
export const describeProblem = ({ rule, subject }: Finding): string =>
  rule in CHECK_RULES ? CHECK_RULES[rule].problem : subject;
