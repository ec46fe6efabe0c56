import type { PolicyFix } from './policy-explanation.js';

/** Whether it is the ARN of one KMS key, and not a pattern. */
export const isKeyArn = (resource: string): boolean =>
  /^arn:[^:]+:kms:[^:]+:[^:]+:key\/[^*]+$/.test(resource);

/** The warning for statements that have to name a key by its id, because it has no alias. */
export const warnOfKeyId = (fixes: readonly PolicyFix[]): string | undefined =>
  fixes.some(({ statement }) => isKeyArn(statement.Resource ?? ''))
    ? "This is the key's ARN in Keyspan. In a policy for AWS, use the key's ARN on AWS."
    : undefined;
