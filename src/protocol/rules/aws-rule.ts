// What a rule of AWS consists of, and the parts that certain and uncertain rules share.
import type { Rule } from './rule.js';

/** `--check-principals` enforces the rules of the kind `principal`. */
export type AwsRuleKind = 'principal' | 'permission' | 'partition' | 'request';

/**
 * Why AWS might accept a request that breaks a rule in Keyspan.
 * `real-account`: a principal, service-linked role or subnet may exist only in the real account.
 * `inferred`: no source states the rule.
 */
type Doubt = 'real-account' | 'inferred';

export interface AwsRule extends Pick<Rule, 'title' | 'problem' | 'reason' | 'advice' | 'source'> {
  readonly kind: AwsRuleKind;
  /** such a rule is never counted or enforced, and the check only mentions an uncertain one */
  readonly outcome?: 'different' | 'uncertain';
  /** such a rule is counted, but not enforced by default */
  readonly doubt?: Doubt;
  /** the code of AWS's error, or the codes if they differ between services */
  readonly error?: string;
}

export const issue = (repository: string, number: number): string =>
  `[a user's report](https://github.com/${repository}/issues/${number})`;

export const INVALID_PRINCIPALS_ARTICLE =
  "AWS's knowledge center, kms-policy-error-invalid-principals";

export const PARTITION = {
  kind: 'partition',
  reason: 'each ARN names a partition, such as aws or aws-cn, and is valid only in that partition',
  advice:
    "Do not hard-code the ARN's partition. Take it from the ARN that GetCallerIdentity " +
    'returns, or from aws_partition in Terraform.',
} as const;

export const LOG_KEY = {
  kind: 'request',
  advice:
    'In the key policy, allow the service principal logs.REGION.amazonaws.com to call ' +
    'kms:Encrypt, kms:Decrypt, kms:ReEncryptFrom, kms:ReEncryptTo, kms:GenerateDataKey, ' +
    'kms:GenerateDataKeyWithoutPlaintext and kms:DescribeKey. If the policy has a condition on ' +
    'kms:EncryptionContext:aws:logs:arn, the condition must match an ARN that ends in the log ' +
    "group's name.",
} as const;
export const LOG_KEY_GUIDE =
  'CloudWatch Logs guide, "Encrypt log data in CloudWatch Logs using AWS KMS"';
