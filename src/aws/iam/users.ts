import { joinParts } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { newUserId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import { lastPart } from '../../core/arn.js';
import {
  absent,
  iamArn,
  putUser,
  unchanged,
  type StoredUser,
} from '../../auth/directory/principal-records.js';
import { parsePrincipal } from '../../auth/principal.js';
import { IAM_REQUESTS, type IamParams } from '../../protocol/aws/iam.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  simulatedSeconds,
  deleteConflict,
  limitExceeded,
  requireNoPolicies,
  requirePolicy,
  mergeTags,
  noSuchEntity,
  requireUserOrCaller,
  part,
  describeTags,
  toDate,
  requireUser,
  type IamParts,
} from './entities.js';
import { pageUnderPath } from './pagination.js';
import { action, type QueryActions, type QueryResult } from '../endpoint/query-service.js';

/** Builds the API's User object (IAM API, User). */
export const describeUser = (user: StoredUser): QueryResult => ({
  Path: user.path,
  UserName: user.name,
  UserId: user.id,
  Arn: user.arn,
  CreateDate: toDate(user.createdAt),
  PermissionsBoundary: describeBoundary(user.boundary),
});

export const describeBoundary = (arn: string | undefined): QueryResult | undefined =>
  arn === undefined
    ? undefined
    : { PermissionsBoundaryType: 'PermissionsBoundaryPolicy', PermissionsBoundaryArn: arn };

export function userActions(parts: IamParts): QueryActions {
  /** Console passwords are not supported. */
  const noLogin = (params: { UserName?: string }, caller: AwsCaller): never => {
    const { name } = requireUserOrCaller(parts, params, caller);
    throw noSuchEntity(`Login Profile for User ${name} cannot be found.`);
  };
  return {
    CreateUser: action(IAM_REQUESTS.CreateUser, {
      run: (params, caller) => createUser(parts, params, caller),
    }),
    GetUser: action(IAM_REQUESTS.GetUser, {
      run: (params, caller) => getUser(parts, params, caller),
    }),
    DeleteUser: action(IAM_REQUESTS.DeleteUser, {
      run: (params, caller) => deleteUser(parts, params, caller),
    }),
    ListUsers: action(IAM_REQUESTS.ListUsers, {
      run: (params, { principal }) => {
        const { items, fields } = pageUnderPath(parts.directory.users(principal.account), params);
        return { Users: items.map(describeUser), ...fields };
      },
    }),
    UpdateUser: action(IAM_REQUESTS.UpdateUser, {
      run: (params, caller) => updateUser(parts, params, caller),
    }),
    GetLoginProfile: action(IAM_REQUESTS.GetLoginProfile, { run: noLogin }),
    DeleteLoginProfile: action(IAM_REQUESTS.DeleteLoginProfile, { run: noLogin }),
    ...credentialLists(parts),
  };
}

/**
 * List actions for unsupported credential types. They always return an empty list, because tools
 * call them before deleting a user.
 */
function credentialLists(parts: IamParts): QueryActions {
  const empty = (
    fields:
      | typeof IAM_REQUESTS.ListMFADevices
      | typeof IAM_REQUESTS.ListSSHPublicKeys
      | typeof IAM_REQUESTS.ListServiceSpecificCredentials,
    result: QueryResult,
  ) =>
    action(fields, {
      run: ({ UserName }, { principal }) => {
        if (UserName !== undefined) requireUser(parts, principal.account, UserName);
        return result;
      },
    });
  return {
    ListMFADevices: empty(IAM_REQUESTS.ListMFADevices, { MFADevices: [], IsTruncated: false }),
    ListSSHPublicKeys: empty(IAM_REQUESTS.ListSSHPublicKeys, {
      SSHPublicKeys: [],
      IsTruncated: false,
    }),
    ListServiceSpecificCredentials: empty(IAM_REQUESTS.ListServiceSpecificCredentials, {
      ServiceSpecificCredentials: [],
    }),
    ListSigningCertificates: empty(IAM_REQUESTS.ListSigningCertificates, {
      Certificates: [],
      IsTruncated: false,
    }),
    ListVirtualMFADevices: action(IAM_REQUESTS.ListVirtualMFADevices, {
      run: () => ({ VirtualMFADevices: [], IsTruncated: false }),
    }),
    ListAccountAliases: action(IAM_REQUESTS.ListAccountAliases, {
      run: () => ({ AccountAliases: [], IsTruncated: false }),
    }),
  };
}

async function createUser(
  parts: IamParts,
  { UserName: name, Path: path = '/', Tags = [], PermissionsBoundary }: IamParams<'CreateUser'>,
  { principal: { account } }: AwsCaller,
): Promise<QueryResult> {
  const { directory } = parts;
  const record = {
    id: newUserId(),
    account,
    name,
    path,
    createdAt: simulatedSeconds(parts),
    tags: mergeTags([], Tags),
    policies: [],
    attached: [],
    accessKeys: [],
    ...(PermissionsBoundary !== undefined && { boundary: PermissionsBoundary }),
  };
  await directory.change(() => {
    if (directory.user(account, name)) throw userExists(name);
    if (directory.users(account).length >= LIMITS.iam_users_max) {
      throw limitExceeded(`Cannot exceed quota for UsersPerAccount: ${LIMITS.iam_users_max}`);
    }
    const held =
      PermissionsBoundary === undefined
        ? part([])
        : requirePolicy(parts, account, PermissionsBoundary);
    const put = putUser(record);
    return part([...held.compares, absent(put)], ...held.writes, put);
  });
  const User = {
    Path: path,
    UserName: name,
    UserId: record.id,
    Arn: iamArn('user', record),
    CreateDate: toDate(record.createdAt),
    PermissionsBoundary: describeBoundary(PermissionsBoundary),
    ...(Tags.length > 0 && { Tags: describeTags(record.tags) }),
  };
  return { User };
}

/** Without a user name, returns the caller, as AWS does. An account root has no name. */
function getUser(
  parts: IamParts,
  { UserName }: IamParams<'GetUser'>,
  { principal }: AwsCaller,
): QueryResult {
  const { account, arn, type } = principal;
  if (UserName === undefined && type === 'Account') {
    return { User: { Path: '/', UserId: account, Arn: arn, CreateDate: toDate(0) } };
  }
  if (UserName === undefined && type !== 'User') {
    const message = 'Must specify userName when calling with non-User credentials';
    throw new KeyspanError('ValidationException', message);
  }
  const user = requireUser(parts, account, UserName ?? lastPart(arn));
  const tags = user.tags.length > 0 ? { Tags: describeTags(user.tags) } : {};
  return { User: { ...describeUser(user), ...tags } };
}

async function deleteUser(
  parts: IamParts,
  { UserName }: IamParams<'DeleteUser'>,
  { principal }: AwsCaller,
): Promise<QueryResult> {
  await parts.directory.change(() => {
    const user = requireUser(parts, principal.account, UserName);
    const must = 'Cannot delete entity, must';
    if (user.accessKeys.length > 0) throw deleteConflict(`${must} delete access keys first.`);
    if (user.groups?.length) throw deleteConflict(`${must} remove users from group first.`);
    requireNoPolicies(user);
    return part([unchanged(user)], { op: 'delete', key: user.key });
  });
  return {};
}

/**
 * Changing the name or path changes the ARN, and with it the principal of the user's access keys.
 */
async function updateUser(
  parts: IamParts,
  { UserName, NewUserName: name = UserName, NewPath }: IamParams<'UpdateUser'>,
  { principal: { account } }: AwsCaller,
): Promise<QueryResult> {
  const { directory } = parts;
  await directory.change(() => {
    const user = requireUser(parts, account, UserName);
    const record = { ...user, name, path: NewPath ?? user.path };
    const put = putUser(record);
    const changes = [part([unchanged(user)], put)];
    if (put.key !== user.key) {
      if (directory.user(account, name)) throw userExists(name);
      changes.push(part([absent(put)], { op: 'delete', key: user.key }));
    }
    const principal = parsePrincipal(iamArn('user', record));
    for (const id of user.accessKeys) {
      const key = directory.keys.stored(id);
      if (!key) continue;
      const signing = directory.keys.put({ ...key.value, principal });
      changes.push(part([{ key: signing.key, modRevision: key.modRevision }], signing));
    }
    return joinParts(...changes);
  });
  return {};
}

const userExists = (name: string): KeyspanError =>
  new KeyspanError('EntityAlreadyExists', `User with name ${name} already exists.`);
