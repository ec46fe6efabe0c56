import { REGION } from '../../core/arn.js';
import { LIMITS } from '../../core/limits.js';
import { list, mapOf, object, optional, orElse, text, type Infer } from '../schema.js';

const value = text({ min: 0, max: LIMITS.kms_context_max_bytes });

/** Names a caller by its access key. The operator may act as anyone, so no secret is needed. */
export const OPERATOR_ACCESS_KEY = object({
  accessKeyId: text({ max: 128 }),
  sessionToken: optional(text({ max: 16_384 })),
});
export type OperatorAccessKey = Infer<typeof OPERATOR_ACCESS_KEY>;

/** The fields that the questions about an action and about a service's use share. */
export const QUESTION_FIELDS = {
  /** names the caller instead of `principal` */
  accessKey: optional(OPERATOR_ACCESS_KEY),
  /** id, ARN, or alias; absent for actions without a key */
  key: optional(text({ max: 2_048 })),
  /** where a key is that no ARN names; by default the installation's region */
  region: optional(text({ max: 32, pattern: REGION })),
  /** JSON; stands in for the key's policy, for this question only */
  keyPolicy: optional(text({ min: 0, max: LIMITS.kms_policy_text_max_chars })),
  /** values of condition keys, which override computed ones */
  conditions: orElse(mapOf(list(value, { min: 1, max: LIMITS.explained_values_max })), {}),
};

/** The operator's question whether a principal may perform an action. */
export const POLICY_QUESTION = object({
  /** an ARN, a service, or a user name, `user/NAME` or `role/NAME` in the installation's account */
  principal: text({ max: 2_048 }),
  /** for example `kms:Decrypt` */
  action: text({ max: 128, pattern: /^(?:kms|s3):[A-Za-z]+$/ }),
  /** for an S3 action: `s3://BUCKET/KEY`, or the ARN of a bucket or an object */
  resource: optional(text({ max: 2_048 })),
  encryptionContext: orElse(mapOf(value), {}),
  ...QUESTION_FIELDS,
});
export type PolicyQuestion = Infer<typeof POLICY_QUESTION>;

/** One element of a statement that must match. */
export interface ExplainedPart {
  /** as written: Principal, NotAction, or an operator with its key */
  readonly part: string;
  readonly matched: boolean;
  readonly wanted: readonly string[];
  /** the request's values; null if the condition key is absent */
  readonly given: readonly string[] | null;
  /** why a condition's result does not follow from these values */
  readonly flaw?: string;
}

export interface ExplainedStatement {
  /** position in the document, from 1 */
  readonly number: number;
  readonly sid: string | null;
  readonly effect: 'Allow' | 'Deny';
  /** whether all its parts match */
  readonly applies: boolean;
  /** whether it names the principal's account, so that the account's own policies decide */
  readonly delegates: boolean;
  readonly parts: readonly ExplainedPart[];
}

/** A statement's `Condition`: the values by operator and condition key. */
export type PolicyCondition = Readonly<
  Record<string, Readonly<Record<string, string | readonly string[]>>>
>;

/** A character that IAM does not accept in a policy (IAM's API model, policyDocumentType). */
export const UNSTORABLE = /[^\t\n\r -\xff]/u;

/**
 * Keeps a name's `*`, `?` and `$` from acting as wildcards or variables in a policy. A character
 * that IAM cannot store becomes a wildcard: `*` beyond U+FFFF, where `?` may match only a half.
 */
export const escapePolicyText = (name: string): string =>
  name
    .replaceAll(/[*?$]/g, (one) => `\${${one}}`)
    .replaceAll(new RegExp(UNSTORABLE, 'gu'), (one) => (one.length > 1 ? '*' : '?'));

/** A statement that a denied request needs, and the policy to add it to. */
export interface PolicyFix {
  /** resource-based policy, identity-based policy, permissions boundary or session policy */
  readonly policy: string;
  /** in words, for example `the key policy of ARN` */
  readonly where: string;
  readonly statement: {
    readonly Effect: 'Allow';
    readonly Principal?: { readonly AWS: string } | { readonly Service: string };
    readonly Action: string | readonly string[];
    readonly Resource?: string;
    readonly Condition?: PolicyCondition;
  };
}

/** The first permission that a denied request lacks. */
export interface DeniedPermission {
  /** for example `kms:ReEncryptTo` */
  readonly action: string;
  /** an ARN, or `*` */
  readonly resource: string;
  /** how the request reached the resource, and its values of other keys that the policies test */
  readonly conditions: Readonly<Record<string, readonly string[]>>;
}

/** Why a request was denied. Audit records have it in `additionalEventData.denial`. */
export interface DenialExplanation {
  readonly reason: string;
  /** absent if no policy decided, for a resource that has no ARN yet, and in 0.16.0 and earlier */
  readonly permission?: DeniedPermission;
  /** present if `reason` quotes the values of conditions, which may be secrets */
  readonly reasonWithoutValues?: string;
  /** together they allow the request; empty if no statement can */
  readonly fixes: readonly PolicyFix[];
  /** there are no fixes, because any statement would bypass a condition that the request fails */
  readonly failsOnCondition?: true;
  /** with `failsOnCondition`: what a statement would bypass is the constraint of a grant */
  readonly failsOnGrant?: true;
  /** with `failsOnCondition`: no request can meet the condition, because its key does not exist */
  readonly failsOnUnknownKey?: true;
}

/** A decision, with all evaluated statements. */
export interface PolicyExplanation {
  readonly principal: string;
  readonly action: string;
  /** an ARN, or `*` */
  readonly resource: string;
  readonly allowed: boolean;
  /** AWS's access denied message, or what allows the request */
  readonly reason: string;
  /** only if it is denied */
  readonly denial?: DenialExplanation;
  /** the error with which KMS would refuse the request for its key's state, even if allowed */
  readonly stateRefusal?: string | undefined;
  /** set if it is allowed, but a real request may also need a key that is not known yet */
  readonly isKeyUnchecked?: true;
  /** the likely mistakes in the question's `keyPolicy` */
  readonly remarks?: readonly string[] | undefined;
  /** the KMS call behind an S3 action; the fields above cover both decisions */
  readonly kms?: PolicyExplanation;
  readonly policies: readonly {
    /** resource-based policy, identity-based policy, permissions boundary or session policy */
    readonly type: string;
    /** the name of the group through which the user has this policy */
    readonly group?: string;
    readonly statements: readonly ExplainedStatement[];
  }[];
}
