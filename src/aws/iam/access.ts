import {
  getActionConditions,
  type ActionAttributes,
} from '../../auth/policies/action-conditions.js';
import type { Directory } from '../../auth/directory/directory.js';
import { iamArn, type StoredIamRecord } from '../../auth/directory/principal-records.js';
import { serviceRoleName, serviceRolePath } from '../../auth/directory/service-roles.js';
import type { Principal } from '../../auth/principal.js';
import type { ActionAccess } from '../../auth/policies/service-authorization.js';
import type { RequestTags } from './fields.js';
import type { AwsCaller } from '../endpoint/service.js';
import type { IamParts } from './entities.js';
import { parseTaskId } from './service-roles.js';
import type { Permission } from '../../auth/policies/account-access.js';
import { formatArn, lastPart } from '../../core/arn.js';

/** The fields of IAM requests that authorization reads. */
interface AccessFields {
  readonly AWSServiceName?: string;
  readonly CustomSuffix?: string;
  readonly DeletionTaskId?: string;
  readonly GroupName?: string;
  readonly InstanceProfileName?: string;
  readonly Path?: string;
  readonly PathPrefix?: string;
  readonly PermissionsBoundary?: string;
  readonly PolicyArn?: string;
  readonly PolicyName?: string;
  readonly RoleName?: string;
  readonly TagKeys?: readonly string[];
  readonly Tags?: RequestTags;
  readonly UserName?: string;
}

/** The resource of an action. */
interface AccessResource {
  readonly arn: string;
  /** absent if the resource does not exist or belongs to another account */
  readonly record?: StoredIamRecord | undefined;
}

/** Lists the permissions that an IAM request needs. */
export function iamAccess(
  { directory }: IamParts,
  findAccess: (permission: string) => ActionAccess,
  action: string,
  params: object,
  { principal }: AwsCaller,
): readonly [Permission, ...Permission[]] {
  const named: AccessFields = params;
  const permissionFor = (permission: string, about?: AccessResource): Permission => {
    const access = findAccess(permission);
    const subject = about ?? resolveResource(directory, access, named, principal);
    return {
      action: `iam:${permission}`,
      resource: subject.arn,
      // a denial names the path, but AWS's reference gives these actions no resource type
      pattern: access.isList && '*',
      conditions: () => getActionConditions(access, collectAttributes(subject, named, principal)),
    };
  };
  const { tagging, also, isNew } = findAccess(action);
  const needed: [Permission, ...Permission[]] = [permissionFor(action)];
  // creating a resource with tags also requires permission to tag it
  if (isNew && tagging && named.Tags && named.Tags.length > 0) {
    needed.push(
      permissionFor(tagging, resolveResource(directory, findAccess(action), named, principal)),
    );
  }
  if (also) needed.push(permissionFor(also));
  return needed;
}

function resolveResource(
  directory: Directory,
  { resource, isList, isNew }: ActionAccess,
  named: AccessFields,
  principal: Principal,
): AccessResource {
  const { account } = principal;
  switch (resource) {
    case 'user':
    case 'group':
    case 'role':
    case 'policy':
    case 'instance-profile':
      break;
    default:
      return { arn: '*' };
  }
  if (isList) return { arn: formatArn('iam', '', account, resource + (named.PathPrefix ?? '/')) };
  if (resource === 'policy' && named.PolicyArn !== undefined) {
    const record = directory.managed(named.PolicyArn);
    return { arn: named.PolicyArn, record: record?.account === account ? record : undefined };
  }
  const linked = findServiceRoleName(named);
  const name = linked?.name ?? getResourceName(resource, named);
  if (name === undefined) return callerAsResource(directory, principal);
  const path = linked?.path ?? named.Path ?? '/';
  if (isNew) return { arn: iamArn(resource, { account, path, name }) };
  const record = findRecord(directory, resource, account, name);
  return { arn: record?.arn ?? iamArn(resource, { account, path, name }), record };
}

/** The requests about service-linked roles that name the role only indirectly. */
function findServiceRoleName({
  AWSServiceName: service,
  CustomSuffix: suffix,
  DeletionTaskId: task,
}: AccessFields): { readonly path: string; readonly name: string } | undefined {
  if (task !== undefined) return parseTaskId(task) ?? { path: '/', name: '*' };
  if (service === undefined) return undefined;
  return { path: serviceRolePath(service), name: serviceRoleName(service, suffix) };
}

/** A request without a user name applies to the caller. */
function callerAsResource(directory: Directory, { type, arn, account }: Principal): AccessResource {
  const name = lastPart(arn);
  return { arn, record: type === 'User' ? directory.user(account, name) : undefined };
}

function getResourceName(kind: StoredIamRecord['kind'], named: AccessFields): string | undefined {
  if (kind === 'user') return named.UserName;
  if (kind === 'group') return named.GroupName;
  if (kind === 'role') return named.RoleName;
  return kind === 'policy' ? named.PolicyName : named.InstanceProfileName;
}

function findRecord(
  directory: Directory,
  kind: StoredIamRecord['kind'],
  account: string,
  name: string,
): StoredIamRecord | undefined {
  if (kind === 'user') return directory.user(account, name);
  if (kind === 'group') return directory.group(account, name);
  if (kind === 'role') return directory.role(account, name);
  return kind === 'policy'
    ? directory.managedNamed(account, name)
    : directory.profile(account, name);
}

/** Roles are only ever passed to EC2 (IAM API, AddRoleToInstanceProfile). */
const EC2 = 'ec2.amazonaws.com';

function collectAttributes(
  { record }: AccessResource,
  named: AccessFields,
  { account }: Principal,
): ActionAttributes {
  const { PermissionsBoundary, PolicyArn, TagKeys, Tags } = named;
  return {
    resourceTags: record && 'tags' in record ? record.tags : undefined,
    requestTags: Tags?.map(({ Key, Value }) => ({ key: Key, value: Value })),
    untagged: TagKeys,
    // the new boundary, or else the current one
    boundary: PermissionsBoundary ?? (record && 'boundary' in record ? record.boundary : undefined),
    policyArn: PolicyArn,
    linkedService: named.AWSServiceName,
    passedTo: { service: EC2, resource: formatArn('ec2', '*', account, 'instance/*') },
  };
}
