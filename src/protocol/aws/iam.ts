import {
  BOOLEAN,
  integer,
  list,
  oneOf,
  pattern,
  required,
  string,
  structure,
  type Fields,
  type ParamsOf,
} from './shapes.js';

/** The request fields of the supported IAM actions (IAM API, 2010-05-08). */

const NAME = pattern(
  '[\\w+=,.@-]+',
  'It must contain only alphanumeric characters and/or the following: +=,.@_-',
);
const PATH_REFUSAL =
  'It must begin and end with / and contain only alphanumeric characters and/or / characters.';
const NEW_USER = string({ min: 1, max: 64, pattern: NAME });
const USER = string({ min: 1, max: 128, pattern: NAME });
const ROLE = string({ min: 1, max: 64, pattern: NAME });
const GROUP = string({ min: 1, max: 128, pattern: NAME });
const POLICY = string({ min: 1, max: 128, pattern: NAME });
const PATH = string({
  min: 1,
  max: 512,
  pattern: pattern('(\\u002F)|(\\u002F[\\u0021-\\u007E]+\\u002F)', PATH_REFUSAL),
});
const PREFIX = string({ min: 1, max: 512, pattern: pattern('\\u002F[\\u0021-\\u007F]*') });
const POLICY_PATH = string({
  min: 1,
  max: 512,
  pattern: pattern('((/[A-Za-z0-9\\.,\\+@=_-]+)*)/', PATH_REFUSAL),
});
const ARN = string({ min: 20, max: 2_048 });
const DOCUMENT = string({
  min: 1,
  max: 131_072,
  pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u00FF]+'),
});
const ACCESS_KEY = string({ min: 16, max: 128, pattern: pattern('[\\w]+') });
const ROLE_DESCRIPTION = string({
  max: 1_000,
  pattern: pattern('[\\u0009\\u000A\\u000D\\u0020-\\u007E\\u00A1-\\u00FF]*'),
});
const SESSION_SECONDS = integer({ min: 3_600, max: 43_200 });
const VERSION_ID = string({ pattern: pattern('v[1-9][0-9]*(\\.[A-Za-z0-9-]*)?') });

/** STS uses the same format. */
const TAG_KEY = string({
  min: 1,
  max: 128,
  pattern: pattern('[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]+'),
});
export const TAG_KEYS = list(TAG_KEY, { max: 50 });
export const TAGS = list(
  structure({
    Key: required(TAG_KEY),
    Value: required(
      string({ min: 0, max: 256, pattern: pattern('[\\p{L}\\p{Z}\\p{N}_.:/=+\\-@]*') }),
    ),
  }),
  { max: 50 },
);
export type RequestTags = ParamsOf<{ Tags: typeof TAGS }>['Tags'];

const page = {
  Marker: string({ min: 1, max: 320, pattern: pattern('[\\u0020-\\u00FF]+') }),
  MaxItems: integer({ min: 1, max: 1_000 }),
};
const user = { UserName: required(USER) };
const ofUser = { UserName: required(NEW_USER) };
const group = { GroupName: required(GROUP) };
const role = { RoleName: required(ROLE) };
const inline = { PolicyName: required(POLICY) };
const document = { PolicyDocument: required(DOCUMENT) };
const managed = { PolicyArn: required(ARN) };
const boundary = { PermissionsBoundary: required(ARN) };
const profile = { InstanceProfileName: required(POLICY) };
const version = { ...managed, VersionId: required(VERSION_ID) };

export const IAM_REQUESTS = {
  AddRoleToInstanceProfile: { ...profile, ...role },
  AddUserToGroup: { ...group, ...user },
  AttachGroupPolicy: { ...group, ...managed },
  AttachRolePolicy: { ...role, ...managed },
  AttachUserPolicy: { ...ofUser, ...managed },
  CreateAccessKey: { UserName: USER },
  CreateGroup: { Path: PATH, ...group },
  CreateInstanceProfile: { ...profile, Path: PATH, Tags: TAGS },
  CreatePolicy: {
    ...inline,
    Path: POLICY_PATH,
    ...document,
    Description: string({ max: 1_000 }),
    Tags: TAGS,
  },
  CreatePolicyVersion: { ...managed, ...document, SetAsDefault: BOOLEAN },
  CreateRole: {
    Path: PATH,
    ...role,
    AssumeRolePolicyDocument: required(DOCUMENT),
    Description: ROLE_DESCRIPTION,
    MaxSessionDuration: SESSION_SECONDS,
    PermissionsBoundary: ARN,
    Tags: TAGS,
  },
  CreateServiceLinkedRole: {
    AWSServiceName: required(string({ min: 1, max: 128, pattern: NAME })),
    Description: ROLE_DESCRIPTION,
    CustomSuffix: string({ min: 1, max: 64, pattern: NAME }),
  },
  CreateUser: { Path: PATH, ...ofUser, PermissionsBoundary: ARN, Tags: TAGS },
  DeleteAccessKey: { UserName: USER, AccessKeyId: required(ACCESS_KEY) },
  DeleteGroup: group,
  DeleteGroupPolicy: { ...group, ...inline },
  DeleteInstanceProfile: profile,
  DeleteLoginProfile: { UserName: NEW_USER },
  DeletePolicy: managed,
  DeletePolicyVersion: version,
  DeleteRole: role,
  DeleteRolePermissionsBoundary: role,
  DeleteRolePolicy: { ...role, ...inline },
  DeleteServiceLinkedRole: role,
  DeleteUser: user,
  DeleteUserPermissionsBoundary: ofUser,
  DeleteUserPolicy: { ...user, ...inline },
  DetachGroupPolicy: { ...group, ...managed },
  DetachRolePolicy: { ...role, ...managed },
  DetachUserPolicy: { ...ofUser, ...managed },
  GetGroup: { ...group, ...page },
  GetGroupPolicy: { ...group, ...inline },
  GetInstanceProfile: profile,
  GetLoginProfile: { UserName: NEW_USER },
  GetPolicy: managed,
  GetPolicyVersion: version,
  GetRole: role,
  GetRolePolicy: { ...role, ...inline },
  GetServiceLinkedRoleDeletionStatus: { DeletionTaskId: required(string({ min: 1, max: 1_000 })) },
  GetUser: { UserName: USER },
  GetUserPolicy: { ...user, ...inline },
  ListAccessKeys: { UserName: USER, ...page },
  ListAccountAliases: page,
  ListAttachedGroupPolicies: { ...group, PathPrefix: POLICY_PATH, ...page },
  ListAttachedRolePolicies: { ...role, PathPrefix: POLICY_PATH, ...page },
  ListAttachedUserPolicies: { ...ofUser, PathPrefix: POLICY_PATH, ...page },
  ListEntitiesForPolicy: {
    ...managed,
    EntityFilter: oneOf('User', 'Role', 'Group', 'LocalManagedPolicy', 'AWSManagedPolicy'),
    PathPrefix: PATH,
    PolicyUsageFilter: oneOf('PermissionsPolicy', 'PermissionsBoundary'),
    ...page,
  },
  ListGroupPolicies: { ...group, ...page },
  ListGroups: { PathPrefix: PREFIX, ...page },
  ListGroupsForUser: { ...user, ...page },
  ListInstanceProfiles: { PathPrefix: PREFIX, ...page },
  ListInstanceProfileTags: { ...profile, ...page },
  ListInstanceProfilesForRole: { ...role, ...page },
  ListMFADevices: { UserName: USER, ...page },
  ListPolicies: {
    Scope: oneOf('All', 'AWS', 'Local'),
    OnlyAttached: BOOLEAN,
    PathPrefix: POLICY_PATH,
    ...page,
  },
  ListPolicyTags: { ...managed, ...page },
  ListPolicyVersions: { ...managed, ...page },
  ListRolePolicies: { ...role, ...page },
  ListRoleTags: { ...role, ...page },
  ListRoles: { PathPrefix: PREFIX, ...page },
  ListServiceSpecificCredentials: { UserName: NEW_USER },
  ListSigningCertificates: { UserName: USER, ...page },
  ListSSHPublicKeys: { UserName: NEW_USER, ...page },
  ListUserPolicies: { ...user, ...page },
  ListUserTags: { ...user, ...page },
  ListUsers: { PathPrefix: PREFIX, ...page },
  ListVirtualMFADevices: { AssignmentStatus: oneOf('Assigned', 'Unassigned', 'Any'), ...page },
  PutGroupPolicy: { ...group, ...inline, ...document },
  PutRolePermissionsBoundary: { ...role, ...boundary },
  PutRolePolicy: { ...role, ...inline, ...document },
  PutUserPermissionsBoundary: { ...ofUser, ...boundary },
  PutUserPolicy: { ...user, ...inline, ...document },
  RemoveRoleFromInstanceProfile: { ...profile, ...role },
  RemoveUserFromGroup: { ...group, ...user },
  SetDefaultPolicyVersion: version,
  TagInstanceProfile: { ...profile, Tags: required(TAGS) },
  TagPolicy: { ...managed, Tags: required(TAGS) },
  TagRole: { ...role, Tags: required(TAGS) },
  TagUser: { ...user, Tags: required(TAGS) },
  UntagInstanceProfile: { ...profile, TagKeys: required(TAG_KEYS) },
  UntagPolicy: { ...managed, TagKeys: required(TAG_KEYS) },
  UntagRole: { ...role, TagKeys: required(TAG_KEYS) },
  UntagUser: { ...user, TagKeys: required(TAG_KEYS) },
  UpdateAccessKey: {
    UserName: USER,
    AccessKeyId: required(ACCESS_KEY),
    Status: required(oneOf('Active', 'Inactive')),
  },
  UpdateAssumeRolePolicy: { ...role, ...document },
  UpdateGroup: { ...group, NewPath: PATH, NewGroupName: GROUP },
  UpdateRole: { ...role, Description: ROLE_DESCRIPTION, MaxSessionDuration: SESSION_SECONDS },
  UpdateRoleDescription: { ...role, Description: required(ROLE_DESCRIPTION) },
  UpdateUser: { ...user, NewPath: PATH, NewUserName: NEW_USER },
} as const satisfies Record<string, Fields>;

export type IamAction = keyof typeof IAM_REQUESTS;
export type IamParams<A extends IamAction> = ParamsOf<(typeof IAM_REQUESTS)[A]>;
