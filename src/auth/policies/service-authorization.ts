import type { CloudHsmAction } from '../../protocol/aws/cloudhsm.js';
import type { IamAction } from '../../protocol/aws/iam.js';

/**
 * The resource type and the action-specific condition keys of each IAM, STS and CloudHSM action
 * (Service Authorization Reference). The endpoints use these tables to authorize requests. For KMS,
 * see kms/access/access-context.
 */
export interface ActionAccess<Permission extends string = string> {
  /** absent: the resource is `*` */
  readonly resource?: ResourceType | undefined;
  readonly keys: readonly ConditionKey[];
  /** the resource does not exist yet: it has an ARN, but no tags */
  readonly isNew?: true;
  /** the resource is a path, as in `arn:aws:iam::ACCOUNT:user/` */
  readonly isList?: true;
  /** another permission, required if the request has tags */
  readonly tagging?: Permission;
  /** another permission, always required */
  readonly also?: Permission;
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
const on =
  (resource: ResourceType, common: Keys) =>
  (...keys: Keys): ActionAccess<never> => ({ resource, keys: [...common, ...keys] });

const TAGS = ['aws:RequestTag', 'aws:TagKeys'] as const;
const UNTAGGED = 'aws:TagKeys';
const BOUNDARY = 'iam:PermissionsBoundary';
const POLICY = 'iam:PolicyARN';

const user = on('user', ['aws:ResourceTag', 'iam:ResourceTag']);
const group = on('group', []);
const role = on('role', ['aws:ResourceTag', 'iam:ResourceTag']);
const policy = on('policy', ['aws:ResourceTag']);
const profile = on('instance-profile', ['aws:ResourceTag']);
const cluster = on('cluster', ['aws:ResourceTag']);
const backup = on('backup', ['aws:ResourceTag']);
const either = on('cluster or backup', ['aws:ResourceTag']);
const everything: ActionAccess<never> = { keys: [] };
const list = (resource: ResourceType): ActionAccess<never> => ({
  resource,
  keys: [],
  isList: true,
});

/**
 * The permissions that policies can name: the supported actions, and other permissions that those
 * actions require.
 */
export type IamPermission = IamAction | 'PassRole';

export const IAM_ACCESS: Readonly<Record<IamPermission, ActionAccess<IamPermission>>> = {
  AddRoleToInstanceProfile: { ...profile(), also: 'PassRole' },
  AddUserToGroup: group(),
  AttachGroupPolicy: group(POLICY),
  AttachRolePolicy: role(BOUNDARY, POLICY),
  AttachUserPolicy: user(BOUNDARY, POLICY),
  CreateAccessKey: user(),
  CreateGroup: { ...group(), isNew: true },
  CreateInstanceProfile: { ...profile(...TAGS), isNew: true, tagging: 'TagInstanceProfile' },
  CreatePolicy: { ...policy(...TAGS), isNew: true, tagging: 'TagPolicy' },
  CreatePolicyVersion: policy(),
  CreateRole: { ...role(...TAGS, BOUNDARY), isNew: true, tagging: 'TagRole' },
  CreateServiceLinkedRole: { ...role('iam:AWSServiceName'), isNew: true },
  CreateUser: { ...user(...TAGS, BOUNDARY), isNew: true, tagging: 'TagUser' },
  DeleteAccessKey: user(),
  DeleteGroup: group(),
  DeleteGroupPolicy: group(),
  DeleteInstanceProfile: profile(),
  DeleteLoginProfile: user(),
  DeletePolicy: policy(),
  DeletePolicyVersion: policy(),
  DeleteRole: role(BOUNDARY),
  DeleteRolePermissionsBoundary: role(BOUNDARY),
  DeleteRolePolicy: role(BOUNDARY),
  DeleteServiceLinkedRole: role(),
  DeleteUser: user(),
  DeleteUserPermissionsBoundary: user(BOUNDARY),
  DeleteUserPolicy: user(BOUNDARY),
  DetachGroupPolicy: group(POLICY),
  DetachRolePolicy: role(BOUNDARY, POLICY),
  DetachUserPolicy: user(BOUNDARY, POLICY),
  GetGroup: group(),
  GetGroupPolicy: group(),
  GetInstanceProfile: profile(),
  GetLoginProfile: user(),
  GetPolicy: policy(),
  GetPolicyVersion: policy(),
  GetRole: role(BOUNDARY),
  GetRolePolicy: role(),
  GetServiceLinkedRoleDeletionStatus: role(),
  GetUser: user(),
  GetUserPolicy: user(),
  ListAccessKeys: user(),
  ListAccountAliases: everything,
  ListAttachedGroupPolicies: group(),
  ListAttachedRolePolicies: role(),
  ListAttachedUserPolicies: user(),
  ListEntitiesForPolicy: policy(),
  ListGroupPolicies: group(),
  ListGroups: list('group'),
  ListGroupsForUser: user(),
  ListInstanceProfileTags: profile(),
  ListInstanceProfiles: list('instance-profile'),
  ListInstanceProfilesForRole: role(),
  ListMFADevices: user(),
  ListPolicies: list('policy'),
  ListPolicyTags: policy(),
  ListPolicyVersions: policy(),
  ListRolePolicies: role(),
  ListRoleTags: role(),
  ListRoles: list('role'),
  ListSSHPublicKeys: user(),
  ListServiceSpecificCredentials: user(),
  ListSigningCertificates: user(),
  ListUserPolicies: user(),
  ListUserTags: user(),
  ListUsers: list('user'),
  ListVirtualMFADevices: everything,
  PassRole: role('iam:AssociatedResourceArn', 'iam:PassedToService'),
  PutGroupPolicy: group(),
  PutRolePermissionsBoundary: role(BOUNDARY),
  PutRolePolicy: role(BOUNDARY),
  PutUserPermissionsBoundary: user(BOUNDARY),
  PutUserPolicy: user(BOUNDARY),
  RemoveRoleFromInstanceProfile: profile(),
  RemoveUserFromGroup: group(),
  SetDefaultPolicyVersion: policy(),
  TagInstanceProfile: profile(...TAGS),
  TagPolicy: policy(...TAGS),
  TagRole: role(...TAGS),
  TagUser: user(...TAGS),
  UntagInstanceProfile: profile(UNTAGGED),
  UntagPolicy: policy(UNTAGGED),
  UntagRole: role(UNTAGGED),
  UntagUser: user(UNTAGGED),
  UpdateAccessKey: user(),
  UpdateAssumeRolePolicy: role(BOUNDARY),
  UpdateGroup: group(),
  UpdateRole: role(BOUNDARY),
  UpdateRoleDescription: role(BOUNDARY),
  UpdateUser: user(),
};

/** Also applies to TagSession and SetSourceIdentity, because trust policies name them together. */
export const ASSUME_ROLE_ACCESS = role(
  ...TAGS,
  'sts:ExternalId',
  'sts:RoleSessionName',
  'sts:SourceIdentity',
  'sts:TransitiveTagKeys',
);

export const CLOUDHSM_ACCESS: Readonly<Record<CloudHsmAction, ActionAccess<CloudHsmAction>>> = {
  CopyBackupToRegion: { ...backup(...TAGS), tagging: 'TagResource' },
  // the source backup, if there is one
  CreateCluster: { ...backup(...TAGS), tagging: 'TagResource' },
  CreateHsm: cluster(),
  DeleteBackup: backup(),
  DeleteCluster: cluster(),
  DeleteHsm: everything,
  DeleteResourcePolicy: backup(),
  DescribeBackups: everything,
  DescribeClusters: everything,
  GetResourcePolicy: backup(),
  InitializeCluster: cluster(),
  ListTags: either(),
  ModifyBackupAttributes: backup(),
  ModifyCluster: cluster(),
  PutResourcePolicy: backup(),
  RestoreBackup: backup(),
  TagResource: either(...TAGS),
  UntagResource: either(UNTAGGED),
};
