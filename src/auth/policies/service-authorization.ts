/**
 * The resource type and the condition keys of an IAM, STS or CloudHSM action (Service Authorization
 * Reference). For KMS, see kms/access/access-context.
 */
export interface ActionAccess {
  /** absent: the resource is `*` */
  readonly resource?: ResourceType | undefined;
  readonly keys: readonly ConditionKey[];
  /** the resource does not exist yet: it has an ARN, but no tags */
  readonly isNew?: true;
  /** the resource is a path, as in `arn:aws:iam::ACCOUNT:user/` */
  readonly isList?: true;
  /** another permission, required if the request has tags */
  readonly tagging?: `Tag${string}`;
  /** another permission, always required */
  readonly also?: 'PassRole';
  /** the action needs no permission, or authorizes its callers itself */
  readonly isOpen?: true;
}

export type ResourceType =
  | 'user'
  | 'group'
  | 'role'
  | 'policy'
  | 'instance-profile'
  | 'cluster'
  | 'backup'
  | 'cluster or backup';

/** Keys that end in `Tag` stand for one condition key per tag. */
export type ConditionKey =
  | 'aws:RequestTag'
  | 'aws:ResourceTag'
  | 'aws:TagKeys'
  | 'iam:AWSServiceName'
  | 'iam:AssociatedResourceArn'
  | 'iam:PassedToService'
  | 'iam:PermissionsBoundary'
  | 'iam:PolicyARN'
  | 'iam:ResourceTag'
  | 'sts:ExternalId'
  | 'sts:RoleSessionName'
  | 'sts:SourceIdentity'
  | 'sts:TransitiveTagKeys';

type Keys = readonly ConditionKey[];
const resourceOf =
  (resource: ResourceType, common: Keys) =>
  (...keys: Keys): ActionAccess => ({ resource, keys: [...common, ...keys] });

export const TAGS = ['aws:RequestTag', 'aws:TagKeys'] as const;
export const UNTAGGED = 'aws:TagKeys';
export const BOUNDARY = 'iam:PermissionsBoundary';
export const POLICY = 'iam:PolicyARN';

const TAGGED = ['aws:ResourceTag'] as const;

/** The access of an action on each type of resource, given the action's own condition keys. */
export const on = {
  user: resourceOf('user', [...TAGGED, 'iam:ResourceTag']),
  group: resourceOf('group', []),
  role: resourceOf('role', [...TAGGED, 'iam:ResourceTag']),
  policy: resourceOf('policy', TAGGED),
  profile: resourceOf('instance-profile', TAGGED),
  cluster: resourceOf('cluster', TAGGED),
  backup: resourceOf('backup', TAGGED),
  either: resourceOf('cluster or backup', TAGGED),
  list: (resource: ResourceType): ActionAccess => ({ resource, keys: [], isList: true }),
  everything: { keys: [] },
} as const;
