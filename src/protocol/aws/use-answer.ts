// The operator's question whether one of AWS's services can use a key, and its answer.
import { object, optional, text, type Infer } from '../schema.js';
import type { GrantOperation } from './kms-fields.js';
import { QUESTION_FIELDS, type PolicyFix } from './policy-explanation.js';
import type { Evidence } from './service-uses.js';

export const USE_QUESTION = object({
  ...QUESTION_FIELDS,
  /** for example `sqs.send` */
  use: text({ max: 64 }),
  /** the service that acts in place of the caller */
  by: optional(text({ max: 64 })),
  principal: optional(text({ max: 2_048 })),
  /** the ARN of what the key protects */
  resource: optional(text({ max: 2_048 })),
  /** the ARN of the resource for which the service in `by` calls */
  source: optional(text({ max: 2_048 })),
});
export type UseQuestion = Infer<typeof USE_QUESTION>;

export interface DecidedCall {
  readonly principal: string;
  readonly action: string;
  /** of CreateGrant, if it is known */
  readonly grantee?: string | undefined;
  readonly evidence: Evidence;
  readonly result: 'allowed' | 'denied' | 'unknown';
  /** why it is denied, or what the result depends on */
  readonly reason?: string | undefined;
  /** when the call is needed, if not always */
  readonly neededIf?: string | undefined;
}

/** What one principal lacks. */
export interface UseFix {
  readonly principal: string;
  /** none, if a grant is enough or nothing helps */
  readonly statements: readonly PolicyFix[];
  /** the parameters of CreateGrant, which the principal's account must call */
  readonly grant?: {
    readonly KeyId: string;
    readonly GranteePrincipal: string;
    readonly Operations: readonly GrantOperation[];
  };
  readonly remarks: readonly string[];
}

export interface UseAnswer {
  readonly answer: 'works' | 'fails' | 'unknown';
  /** an ARN. A policy file alone has `KEY-ID` in place of the id */
  readonly key: string;
  /** why no policy can make this key usable */
  readonly keyProblem?: string | undefined;
  readonly calls: readonly DecidedCall[];
  /** what the user sees on AWS, if the use fails */
  readonly failure?: string | undefined;
  readonly fixes: readonly UseFix[];
  /** for a key in a custom key store */
  readonly outage?: string | undefined;
  /** what the answer does not cover, and the likely mistakes in a policy file */
  readonly remarks: readonly string[];
}
