// The operator's actions behind `--as` and `keyspan permissions`.
import { LIMITS } from '../../core/limits.js';
import type { PolicyCondition } from '../aws/policy-explanation.js';
import { action, returns } from '../action.js';
import { flag, object, optional, text, type Infer } from '../schema.js';

/** an ARN, a user name, `user/NAME` or `role/NAME` */
const principal = text({ max: 2_048 });

export const roleRequest = object({
  /** if absent, a new role that has no policies */
  principal: optional(principal),
  /** whether the kits' own clients act as it too */
  includesKits: optional(flag),
  /** whether to record the permissions that are used */
  record: optional(flag),
  /** an identity policy that the principal has in addition, until the record is finished */
  policy: optional(text({ max: LIMITS.iam_document_max_chars })),
});
export type RoleRequest = Infer<typeof roleRequest>;

export const ROLE_ACTIONS = {
  /** by default for the root; `account` is where a name is looked up */
  RoleKey: action(
    object({ principal: optional(principal), account: optional(text({ max: 12 })) }),
    // an access key that needs no token and never expires; `caller` is the ARN that it acts as
    returns<{
      readonly caller: string;
      readonly accessKeyId: string;
      readonly secretAccessKey: string;
      /** for a role: a key that needs its token, as on AWS */
      readonly temporary?:
        | Record<'accessKeyId' | 'secretAccessKey' | 'sessionToken', string>
        | undefined;
    }>(),
  ),
  /** the root's key for the kits' own clients, while the key `test` acts as a role */
  KitKey: action(
    object({ account: optional(text({ max: 12 })) }),
    returns<Record<'accessKeyId' | 'secretAccessKey', string>>(),
  ),
  /** the latest failed AWS requests, oldest first; in a kept home only those for external keys */
  AwsRefusals: action(
    object({}),
    // audit records, as JSON
    returns<{ readonly records: readonly string[] }>(),
  ),
};

export const ALLOW_EVERYTHING = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
});

/** How often each action occurred. */
export type ActionCounts = Readonly<Record<string, number>>;

export interface RoleObservation {
  /** of the role or user */
  readonly arn: string;
  /** how many requests it made */
  readonly requests: number;
  /** how many of them were `GetCallerIdentity`, which needs no permission */
  readonly identityRequests: number;
  /** the ARN of the first other role or user that made a request */
  readonly otherCaller?: string | undefined;
  /** a digest of what its policies allowed at the start, and another if they have changed */
  readonly policies: readonly string[];
  readonly permissions?: UsedPermissions | undefined;
}

export interface UsedPermissions {
  readonly uses: readonly PermissionUse[];
  /** whether there were more different uses than could be kept */
  readonly isTruncated: boolean;
  /** how many of the role's requests needed each action */
  readonly counts: ActionCounts;
  /** the actions that the role was denied only because its identity policies lack them */
  readonly missed: readonly string[];
  /** whether another policy, or an explicit Deny, has denied the role something */
  readonly hasOtherDenials: boolean;
  /** whether the command began a multipart upload */
  readonly hasUploads: boolean;
  /** what the role's own policies allow */
  readonly held: readonly HeldPermission[];
}

export type Tags = readonly { readonly key: string; readonly value: string }[];

/** A permission that a request needed and had. */
export interface PermissionUse {
  /** the ARN of the role or user */
  readonly holder: string;
  readonly action: string;
  /** an ARN, or `*` */
  readonly resource: string;
  /** whether a `*` in `resource` is a wildcard that stands for a new id */
  readonly isPattern: boolean;
  /** what allowed it: a resource's policy or grant, the holder's own policies, or the added one */
  readonly source: 'resource' | 'own' | 'added';
  /** without it the request still succeeds, but the response lacks something */
  readonly isOptional?: boolean | undefined;
  /** AWS lists it for the request, but may not need it */
  readonly isUncertain?: boolean | undefined;
  /** a KMS key, as it was at that moment */
  readonly key?: UsedKey | undefined;
  /** the tags for a key that is being created */
  readonly requestTags?: Tags | undefined;
  readonly viaService?: string | undefined;
  /** the names that the encryption context had in all these requests */
  readonly contextKeys?: readonly string[] | undefined;
  /** the restrictions of the nearest statement in the holder's own policies */
  readonly condition?: PolicyCondition | undefined;
  /** why a statement that is meant for this request does not apply */
  readonly unmetCondition?: string | undefined;
  /** false if all requests that needed it failed later */
  readonly hasSucceeded: boolean;
}

export interface UsedKey {
  readonly aliases: readonly string[];
  /** the alias by which the request named it */
  readonly requestAlias?: string | undefined;
  readonly tags: Tags;
  /** whether the command has created it, and not the set-up */
  readonly isNew: boolean;
}

/** One entry of the `Action` of an Allow statement. */
export interface HeldPermission {
  /** as written, so it may have wildcards */
  readonly action: string;
  readonly resources: readonly string[];
  /** the actions that it has allowed */
  readonly usedFor: readonly string[];
  /** how many of the actions that it stands for Keyspan serves, and so can see in use */
  readonly served: 'all' | 'some' | 'none';
}
