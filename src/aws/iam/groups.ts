import { KeyspanError } from '../../core/errors.js';
import { newGroupId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import {
  absent,
  iamArn,
  putGroup,
  putUser,
  unchanged,
  type GroupRecord,
  type StoredGroup,
  type StoredUser,
} from '../../auth/directory/principal-records.js';
import { on } from '../../auth/policies/service-authorization.js';
import { action, type QueryResult } from './query-service.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  deleteConflict,
  limitExceeded,
  part,
  requireGroup,
  requireNoPolicies,
  requireUser,
  simulatedSeconds,
  toDate,
  type IamActions,
  type IamParts,
} from './entities.js';
import * as field from './fields.js';
import { pageUnderPath, type PathPage } from './pagination.js';
import { describeUser } from './users.js';

/** Builds the API's Group object (IAM API, Group). */
const describeGroup = (group: GroupRecord): QueryResult => ({
  Path: group.path,
  GroupName: group.name,
  GroupId: group.id,
  Arn: iamArn('group', group),
  CreateDate: toDate(group.createdAt),
});

/** The actions on groups and their members. */
export const GROUP_ACTIONS: IamActions = {
  CreateGroup: action({
    request: { Path: field.PATH, ...field.group },
    access: { ...on.group(), isNew: true },
    run: async (parts, { GroupName: name, Path: path = '/' }, { principal: { account } }) => {
      const { directory } = parts;
      const createdAt = simulatedSeconds(parts);
      const record = {
        id: newGroupId(),
        account,
        name,
        path,
        createdAt,
        policies: [],
        attached: [],
      };
      await directory.change(() => {
        if (directory.group(account, name)) throw groupExists(name);
        if (directory.groups(account).length >= LIMITS.iam_groups_max) {
          throw limitExceeded(`Cannot exceed quota for GroupsPerAccount: ${LIMITS.iam_groups_max}`);
        }
        const put = putGroup(record);
        return part([absent(put)], put);
      });
      return { Group: describeGroup(record) };
    },
  }),
  GetGroup: action({
    request: { ...field.group, ...field.page },
    access: on.group(),
    run: (parts, params, { principal }) => {
      const group = requireGroup(parts, principal.account, params.GroupName);
      const { items, fields } = pageUnderPath(listMembers(parts, group), params);
      return { Group: describeGroup(group), Users: items.map(describeUser), ...fields };
    },
  }),
  /** Members refer to a group by its id, so renaming it does not touch them. */
  UpdateGroup: action({
    request: { ...field.group, NewPath: field.PATH, NewGroupName: field.GROUP },
    access: on.group(),
    run: async (parts, { GroupName, NewGroupName, NewPath }, { principal: { account } }) => {
      await parts.directory.change(() => {
        const group = requireGroup(parts, account, GroupName);
        const name = NewGroupName ?? group.name;
        const put = putGroup({ ...group, name, path: NewPath ?? group.path });
        if (put.key === group.key) return part([unchanged(group)], put);
        if (parts.directory.group(account, name)) throw groupExists(name);
        return part([unchanged(group), absent(put)], put, { op: 'delete', key: group.key });
      });
      return {};
    },
  }),
  DeleteGroup: action({
    request: field.group,
    access: on.group(),
    run: async (parts, { GroupName }, { principal }) => {
      await parts.directory.change(() => {
        const group = requireGroup(parts, principal.account, GroupName);
        if (listMembers(parts, group).length > 0) {
          throw deleteConflict('Cannot delete entity, must remove users from group first.');
        }
        requireNoPolicies(group);
        return part([unchanged(group)], { op: 'delete', key: group.key });
      });
      return {};
    },
  }),
  ListGroups: action({
    request: { PathPrefix: field.PREFIX, ...field.page },
    access: on.list('group'),
    run: (parts, params, { principal }) =>
      groupPage(parts.directory.groups(principal.account), params),
  }),
  ListGroupsForUser: action({
    request: { ...field.user, ...field.page },
    access: on.user(),
    run: (parts, params, { principal }) => {
      const user = requireUser(parts, principal.account, params.UserName);
      return groupPage(parts.directory.groupsWith(user), params);
    },
  }),
  AddUserToGroup: action({
    request: { ...field.group, ...field.user },
    access: on.group(),
    run: (parts, params, caller) =>
      changeMembership(parts, params, caller, (rest, id) => [...rest, id]),
  }),
  RemoveUserFromGroup: action({
    request: { ...field.group, ...field.user },
    access: on.group(),
    run: (parts, params, caller) => changeMembership(parts, params, caller, (rest) => rest),
  }),
};

function groupPage(groups: readonly StoredGroup[], params: PathPage): QueryResult {
  const { items, fields } = pageUnderPath(groups, params);
  return { Groups: items.map(describeGroup), ...fields };
}

const listMembers = ({ directory }: IamParts, { account, id }: StoredGroup): StoredUser[] =>
  directory.derive(`members ${id}`, () =>
    directory.users(account).filter(({ groups }) => groups?.includes(id)),
  );

const groupExists = (name: string): KeyspanError =>
  new KeyspanError('EntityAlreadyExists', `Group with name ${name} already exists.`);

/**
 * As on AWS, adding a member again or removing a user that is no member succeeds.
 * @param decide returns the ids of the user's groups, given its other groups and the named one
 */
async function changeMembership(
  parts: IamParts,
  { GroupName, UserName }: { readonly GroupName: string; readonly UserName: string },
  { principal: { account } }: AwsCaller,
  decide: (others: string[], named: string) => string[],
): Promise<QueryResult> {
  await parts.directory.change(() => {
    const group = requireGroup(parts, account, GroupName);
    const user = requireUser(parts, account, UserName);
    const others = (user.groups ?? []).filter((id) => id !== group.id);
    const groups = decide(others, group.id);
    const max = LIMITS.iam_groups_per_user_max;
    if (groups.length > max) throw limitExceeded(`Cannot exceed quota for GroupsPerUser: ${max}`);
    return part([unchanged(group), unchanged(user)], putUser({ ...user, groups }));
  });
  return {};
}
