import type { PolicyCondition, PolicyFix } from './policy-explanation.js';

/** Whether it is the ARN of one KMS key, and not a pattern. */
export const isKeyArn = (resource: string): boolean =>
  /^arn:[^:]+:kms:[^:]+:[^:]+:key\/[^*]+$/.test(resource);

/** The warning for statements that have to name a key by its id, because it has no alias. */
export const warnOfKeyId = (fixes: readonly PolicyFix[]): string | undefined =>
  fixes.some(({ statement }) => isKeyArn(statement.Resource ?? ''))
    ? "This is the key's ARN in Keyspan. In a policy for AWS, use the key's ARN on AWS."
    : undefined;

/** A key policy needs no alias to select its key, and KMS refuses `kms:ResourceAliases` there. */
export function omitAliasCondition(condition: PolicyCondition = {}): PolicyCondition | undefined {
  const operators = Object.entries(condition).flatMap(([operator, values]) => {
    const { 'kms:ResourceAliases': _, ...others } = values;
    return Object.keys(others).length > 0 ? [[operator, others] as const] : [];
  });
  return operators.length > 0 ? Object.fromEntries(operators) : undefined;
}
