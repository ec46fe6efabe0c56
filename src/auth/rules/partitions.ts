// The rules about ARNs that belong to another partition than the installation's.
import { getAwsPartition, isForeignArn, localizeArn } from '../../core/arn.js';
import { AWS_RULES } from '../../protocol/rules/aws-rules.js';
import { describeUnknownKey } from '../policies/condition-keys.js';
import type { Identities } from '../policies/identities.js';
import type { PolicyDocument } from '../policies/policy-document.js';
import {
  applyRule,
  isEnforced,
  noteBreach,
  noteRefusal,
  type RuledRequest,
} from '../enforcement.js';
import { noteUnknownVariables } from './placeholders.js';

export const adviseOnPartition = (): string =>
  `Begin the ARN with arn:${getAwsPartition()}: in this region. ` +
  AWS_RULES['resource-partition'].advice;

/** @throws the error of `refuse`, if the rule is enforced */
export function checkResources(
  identities: Identities,
  request: RuledRequest,
  { statements }: PolicyDocument,
  refuse: (reason: string, arn: string) => Error,
): void {
  for (const arn of statements.flatMap(({ resources }) => resources.texts).filter(isForeignArn)) {
    const subject = `a policy has the resource ${arn}, in another partition`;
    const breach = { rule: 'resource-partition', subject, advice: adviseOnPartition() } as const;
    applyRule(identities, request, breach, (reason) => refuse(reason, arn));
  }
}

/** Notes the conditions that would never match on AWS. */
export function checkConditions(request: RuledRequest, document: PolicyDocument): void {
  const { call } = request;
  noteUnknownVariables(request, document);
  for (const condition of document.statements.flatMap(({ conditions }) => conditions)) {
    const { operator, name, key, values } = condition;
    if (condition.lacksSetOperator) {
      const subject = `a policy compares the multivalued key ${name} with a plain ${operator}`;
      noteBreach(call, { rule: 'missing-set-operator', subject });
    }
    const absence = describeUnknownKey(name);
    if (absence) {
      const subject = `a policy has a condition on ${name}, but ${absence}`;
      noteBreach(call, { rule: 'unknown-condition-key', subject });
    }
    for (const value of values) {
      // a value may be a secret, and findings are public
      const comparing = (what: string): string => `a policy compares ${name} with ${what}`;
      if (isForeignArn(value)) {
        const subject = comparing(`an ARN that begins with ${value.split(':', 2).join(':')}:`);
        noteBreach(call, { rule: 'condition-partition', subject });
      }
      if (key === 'kms:viaservice' && value.endsWith('.amazonaws.com.cn')) {
        noteBreach(call, {
          rule: 'via-service-suffix',
          subject: comparing('a name that ends in .com.cn'),
        });
      }
    }
  }
}

/** The parameters that name a resource, such as KeyId and PolicyArn. */
const RESOURCE_PARAMETER = /(?:Id|Arn|Boundary)$/;

/**
 * In other partitions, lets parameters that begin with `arn:aws:` find their resource. If the rule
 * is enforced, they stay as they are, and find nothing.
 */
export function localizeParams<P extends object>(
  identities: Identities | undefined,
  call: RuledRequest['call'],
  params: P,
): P {
  const rule = 'parameter-partition';
  if (getAwsPartition() === 'aws') return params;
  let localized = params;
  for (const [name, value] of Object.entries(params)) {
    if (typeof value !== 'string' || !RESOURCE_PARAMETER.test(name)) continue;
    if (localizeArn(value) === value) continue;
    const subject = `${name} has the partition aws, not ${getAwsPartition()}`;
    if (isEnforced(identities, rule)) {
      noteRefusal(call, { rule, subject });
      return params;
    }
    noteBreach(call, { rule, subject });
    localized = { ...localized, [name]: localizeArn(value) };
  }
  return localized;
}
