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
import { BOUNDARY, on, TAGS } from '../../auth/policies/service-authorization.js';
import { oneOf } from '../../protocol/aws/shapes.js';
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
  type IamActions,
  type IamParts,
} from './entities.js';
import { NEVER_SEEDED } from '../../protocol/seed-rule.js';
import * as field from './fields.js';
import { pageUnderPath } from './pagination.js';
import { action, type QueryResult } from './query-service.js';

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

export const USER_ACTIONS: IamActions = {
  CreateUser: action({
    request: {
      Path: field.PATH,
      ...field.ofUser,
      PermissionsBoundary: field.ARN,
      Tags: field.TAGS,
    },
    access: { ...on.user(...TAGS, BOUNDARY), isNew: true, tagging: 'TagUser' },
    run: async (
      parts,
      { UserName: name, Path: path = '/', Tags = [], PermissionsBoundary },
      { principal: { account } },
    ) => {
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
        seeded: NEVER_SEEDED,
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
    },
  }),
  /** Without a user name, returns the caller, as AWS does. An account root has no name. */
  GetUser: action({
    request: { UserName: field.USER },
    access: on.user(),
    run: (parts, { UserName }, { principal }) => {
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
    },
  }),
  DeleteUser: action({
    request: field.user,
    access: on.user(),
    run: async (parts, { UserName }, { principal }) => {
      await parts.directory.change(() => {
        const user = requireUser(parts, principal.account, UserName);
        const must = 'Cannot delete entity, must';
        if (user.accessKeys.length > 0) throw deleteConflict(`${must} delete access keys first.`);
        if (user.groups?.length) throw deleteConflict(`${must} remove users from group first.`);
        requireNoPolicies(user);
        return part([unchanged(user)], { op: 'delete', key: user.key });
      });
      return {};
    },
  }),
  ListUsers: action({
    request: { PathPrefix: field.PREFIX, ...field.page },
    access: on.list('user'),
    run: (parts, params, { principal }) => {
      const { items, fields } = pageUnderPath(parts.directory.users(principal.account), params);
      return { Users: items.map(describeUser), ...fields };
    },
  }),
  /**
   * Changing the name or path changes the ARN, and with it the principal of the user's access keys.
   */
  UpdateUser: action({
    request: { ...field.user, NewPath: field.PATH, NewUserName: field.NEW_USER },
    access: on.user(),
    run: async (
      parts,
      { UserName, NewUserName: name = UserName, NewPath },
      { principal: { account } },
    ) => {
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
    },
  }),
  GetLoginProfile: action({
    request: { UserName: field.NEW_USER },
    access: on.user(),
    run: noLogin,
  }),
  DeleteLoginProfile: action({
    request: { UserName: field.NEW_USER },
    access: on.user(),
    run: noLogin,
  }),
  ListVirtualMFADevices: action({
    request: { AssignmentStatus: oneOf('Assigned', 'Unassigned', 'Any'), ...field.page },
    access: on.everything,
    run: () => ({ VirtualMFADevices: [], IsTruncated: false }),
  }),
  ListAccountAliases: action({
    request: field.page,
    access: on.everything,
    run: () => ({
      AccountAliases: [],
      IsTruncated: false,
    }),
  }),
  // Other credentials are not supported, but tools list them before deleting a user.
  ListMFADevices: action({
    request: { UserName: field.USER, ...field.page },
    access: on.user(),
    run: (parts, params, caller) =>
      emptyList(parts, params, caller, { MFADevices: [], IsTruncated: false }),
  }),
  ListSSHPublicKeys: action({
    request: { UserName: field.NEW_USER, ...field.page },
    access: on.user(),
    run: (parts, params, caller) =>
      emptyList(parts, params, caller, { SSHPublicKeys: [], IsTruncated: false }),
  }),
  ListServiceSpecificCredentials: action({
    request: { UserName: field.NEW_USER },
    access: on.user(),
    run: (parts, params, caller) =>
      emptyList(parts, params, caller, { ServiceSpecificCredentials: [] }),
  }),
  ListSigningCertificates: action({
    request: { UserName: field.USER, ...field.page },
    access: on.user(),
    run: (parts, params, caller) =>
      emptyList(parts, params, caller, { Certificates: [], IsTruncated: false }),
  }),
};

/** Console passwords are not supported. */
function noLogin(parts: IamParts, params: { UserName?: string }, caller: AwsCaller): never {
  const { name } = requireUserOrCaller(parts, params, caller);
  throw noSuchEntity(`Login Profile for User ${name} cannot be found.`);
}

function emptyList(
  parts: IamParts,
  { UserName }: { UserName?: string },
  { principal }: AwsCaller,
  result: QueryResult,
): QueryResult {
  if (UserName !== undefined) requireUser(parts, principal.account, UserName);
  return result;
}

const userExists = (name: string): KeyspanError =>
  new KeyspanError('EntityAlreadyExists', `User with name ${name} already exists.`);
