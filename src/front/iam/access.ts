import { conditionsOf, type ActionFacts } from '../../iam/policies/action-conditions.js';
import type { Directory } from '../../iam/directory/directory.js';
import { iamArn, type IamFact } from '../../iam/directory/principal-records.js';
import type { Principal } from '../../iam/principal.js';
import {
  IAM_ACCESS,
  type ActionAccess,
  type IamPermission,
} from '../../iam/policies/service-authorization.js';
import type { RequestTags, IamAction } from '../../protocol/aws/iam.js';
import type { AwsCaller } from '../aws/service.js';
import type { IamParts } from './facts.js';
import type { Permission } from '../aws/account-access.js';
import { lastPart } from '../../core/arn.js';

/** The fields of IAM requests that authorization reads. */
interface AccessMembers {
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
  readonly fact?: IamFact | undefined;
}

/** Lists the permissions that an IAM request needs, according to the action table. */
export function iamAccess(
  { directory }: IamParts,
  action: IamAction,
  params: object,
  { principal }: AwsCaller,
): readonly [Permission, ...Permission[]] {
  const named: AccessMembers = params;
  const permissionFor = (permission: IamPermission, about?: AccessResource): Permission => {
    const access = IAM_ACCESS[permission];
    const subject = about ?? resourceOf(directory, access, named, principal);
    return {
      action: `iam:${permission}`,
      resource: subject.arn,
      conditions: () => conditionsOf(access, factsOf(subject, named, principal)),
    };
  };
  const { tagging, also, isNew } = IAM_ACCESS[action];
  const needed: [Permission, ...Permission[]] = [permissionFor(action)];
  // creating a resource with tags also requires permission to tag it
  if (isNew && tagging && named.Tags && named.Tags.length > 0) {
    needed.push(
      permissionFor(tagging, resourceOf(directory, IAM_ACCESS[action], named, principal)),
    );
  }
  if (also) needed.push(permissionFor(also));
  return needed;
}

function resourceOf(
  directory: Directory,
  { resource, isList, isNew }: ActionAccess,
  named: AccessMembers,
  principal: Principal,
): AccessResource {
  const { account } = principal;
  switch (resource) {
    case 'user':
    case 'role':
    case 'policy':
    case 'instance-profile':
      break;
    default:
      return { arn: '*' };
  }
  if (isList) return { arn: `arn:aws:iam::${account}:${resource}${named.PathPrefix ?? '/'}` };
  if (resource === 'policy' && named.PolicyArn !== undefined) {
    const fact = directory.managed(named.PolicyArn);
    return { arn: named.PolicyArn, fact: fact?.account === account ? fact : undefined };
  }
  const name = nameOf(resource, named);
  if (name === undefined) return callerAsResource(directory, principal);
  if (isNew) return { arn: iamArn(resource, { account, path: named.Path ?? '/', name }) };
  const fact = factNamed(directory, resource, account, name);
  return { arn: fact?.arn ?? iamArn(resource, { account, path: '/', name }), fact };
}

/** A request without a user name applies to the caller. */
function callerAsResource(directory: Directory, { type, arn, account }: Principal): AccessResource {
  const name = lastPart(arn);
  return { arn, fact: type === 'User' ? directory.user(account, name) : undefined };
}

function nameOf(kind: IamFact['kind'], named: AccessMembers): string | undefined {
  if (kind === 'user') return named.UserName;
  if (kind === 'role') return named.RoleName;
  return kind === 'policy' ? named.PolicyName : named.InstanceProfileName;
}

function factNamed(
  directory: Directory,
  kind: IamFact['kind'],
  account: string,
  name: string,
): IamFact | undefined {
  if (kind === 'user') return directory.user(account, name);
  if (kind === 'role') return directory.role(account, name);
  return kind === 'policy'
    ? directory.managedNamed(account, name)
    : directory.profile(account, name);
}

/** Roles are only ever passed to EC2 (IAM API, AddRoleToInstanceProfile). */
const EC2 = 'ec2.amazonaws.com';

function factsOf(
  { fact }: AccessResource,
  named: AccessMembers,
  { account }: Principal,
): ActionFacts {
  const { PermissionsBoundary, PolicyArn, TagKeys, Tags } = named;
  return {
    resourceTags: fact?.tags,
    requestTags: Tags?.map(({ Key, Value }) => ({ key: Key, value: Value })),
    untagged: TagKeys,
    // the new boundary, or else the current one
    boundary: PermissionsBoundary ?? (fact && 'boundary' in fact ? fact.boundary : undefined),
    policyArn: PolicyArn,
    passedTo: { service: EC2, resource: `arn:aws:ec2:*:${account}:instance/*` },
  };
}
