import type { CommitPart } from '../../core/commit.js';
import { KeyspanError } from '../../core/errors.js';
import { newInstanceProfileId } from '../../core/ids.js';
import { LIMITS } from '../../core/limits.js';
import {
  absent,
  iamArn,
  putProfile,
  putRole,
  unchanged,
  type StoredProfile,
  type ProfileRecord,
} from '../../auth/directory/principal-records.js';
import { IAM_REQUESTS, type IamParams } from '../../protocol/aws/iam.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  simulatedSeconds,
  deleteConflict,
  limitExceeded,
  mergeTags,
  noSuchEntity,
  part,
  profilesWith,
  requireRole,
  describeTags,
  toDate,
  withoutTags,
  type IamParts,
} from './entities.js';
import { pageUnderPath, tagPage } from './pagination.js';
import { describeRole } from './roles.js';
import { action, type QueryActions, type QueryResult } from '../endpoint/query-service.js';

interface ProfileParams {
  readonly InstanceProfileName: string;
}

/**
 * The actions on instance profiles. There are no EC2 instances, but tools that create roles
 * (Ansible, Terraform modules) create a profile for each.
 */
export function profileActions(parts: IamParts): QueryActions {
  return {
    CreateInstanceProfile: action(IAM_REQUESTS.CreateInstanceProfile, {
      run: (params, caller) => createProfile(parts, params, caller),
    }),
    GetInstanceProfile: action(IAM_REQUESTS.GetInstanceProfile, {
      run: (params, caller) => ({
        InstanceProfile: describeProfile(parts, requireProfile(parts, params, caller)),
      }),
    }),
    AddRoleToInstanceProfile: action(IAM_REQUESTS.AddRoleToInstanceProfile, {
      run: (params, caller) => addRole(parts, params, caller),
    }),
    RemoveRoleFromInstanceProfile: action(IAM_REQUESTS.RemoveRoleFromInstanceProfile, {
      run: (params, caller) =>
        changeProfile(parts, params, caller, ({ role }) => {
          const { name } = requireRole(parts, caller.principal.account, params.RoleName);
          if (role === name) return { role: undefined };
          const { InstanceProfileName: profile } = params;
          throw noSuchEntity(`Role ${name} in Instance Profile ${profile} cannot be found.`);
        }),
    }),
    DeleteInstanceProfile: action(IAM_REQUESTS.DeleteInstanceProfile, {
      run: (params, caller) => deleteProfile(parts, params, caller),
    }),
    ...profileLists(parts),
    TagInstanceProfile: action(IAM_REQUESTS.TagInstanceProfile, {
      run: (params, caller) =>
        changeProfile(parts, params, caller, ({ tags }) => ({
          tags: mergeTags(tags, params.Tags),
        })),
    }),
    UntagInstanceProfile: action(IAM_REQUESTS.UntagInstanceProfile, {
      run: (params, caller) =>
        changeProfile(parts, params, caller, ({ tags }) => ({
          tags: withoutTags(tags, params.TagKeys),
        })),
    }),
    ListInstanceProfileTags: action(IAM_REQUESTS.ListInstanceProfileTags, {
      run: (params, caller) => tagPage(requireProfile(parts, params, caller).tags, params),
    }),
  };
}

function profileLists(parts: IamParts): QueryActions {
  const pageOfProfiles = (
    found: readonly StoredProfile[],
    params: IamParams<'ListInstanceProfiles'>,
  ): QueryResult => {
    const { items, fields } = pageUnderPath(found, params);
    return { InstanceProfiles: items.map((one) => describeProfile(parts, one)), ...fields };
  };
  return {
    ListInstanceProfiles: action(IAM_REQUESTS.ListInstanceProfiles, {
      run: (params, { principal }) =>
        pageOfProfiles(parts.directory.profiles(principal.account), params),
    }),
    ListInstanceProfilesForRole: action(IAM_REQUESTS.ListInstanceProfilesForRole, {
      run: (params, { principal }) =>
        pageOfProfiles(
          profilesWith(parts, requireRole(parts, principal.account, params.RoleName)),
          params,
        ),
    }),
  };
}

/** @throws NoSuchEntity */
function requireProfile(
  { directory }: IamParts,
  { InstanceProfileName: name }: ProfileParams,
  { principal }: AwsCaller,
): StoredProfile {
  const profile = directory.profile(principal.account, name);
  if (profile) return profile;
  throw noSuchEntity(`Instance Profile ${name} cannot be found.`);
}

/** Builds the API's InstanceProfile object (IAM API, InstanceProfile). */
function describeProfile({ directory }: IamParts, profile: ProfileRecord): QueryResult {
  const { account, path, name, id, createdAt, tags } = profile;
  const role = profile.role === undefined ? undefined : directory.role(account, profile.role);
  return {
    Path: path,
    InstanceProfileName: name,
    InstanceProfileId: id,
    Arn: iamArn('instance-profile', profile),
    CreateDate: toDate(createdAt),
    Roles: role ? [describeRole(role)] : [],
    ...(tags.length > 0 && { Tags: describeTags(tags) }),
  };
}

async function createProfile(
  parts: IamParts,
  { InstanceProfileName: name, Path: path = '/', Tags = [] }: IamParams<'CreateInstanceProfile'>,
  { principal: { account } }: AwsCaller,
): Promise<QueryResult> {
  const { directory } = parts;
  const createdAt = simulatedSeconds(parts);
  const tags = mergeTags([], Tags);
  const record = { id: newInstanceProfileId(), account, name, path, createdAt, tags };
  await directory.change(() => {
    if (directory.profile(account, name)) {
      const message = `Instance Profile ${name} already exists.`;
      throw new KeyspanError('EntityAlreadyExists', message);
    }
    const max = LIMITS.iam_instance_profiles_max;
    if (directory.profiles(account).length >= max) {
      throw limitExceeded(`Cannot exceed quota for InstanceProfilesPerAccount: ${max}`);
    }
    const put = putProfile(record);
    return part([absent(put)], put);
  });
  return { InstanceProfile: describeProfile(parts, record) };
}

/**
 * Adds a role to a profile. The role is rewritten unchanged, so that it cannot be deleted
 * concurrently.
 */
async function addRole(
  parts: IamParts,
  params: IamParams<'AddRoleToInstanceProfile'>,
  caller: AwsCaller,
): Promise<QueryResult> {
  await parts.directory.change((): CommitPart => {
    const profile = requireProfile(parts, params, caller);
    const role = requireRole(parts, caller.principal.account, params.RoleName);
    if (profile.role !== undefined) {
      throw limitExceeded('Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1');
    }
    const put = putProfile({ ...profile, role: role.name });
    return part([unchanged(profile), unchanged(role)], put, putRole(role));
  });
  return {};
}

async function changeProfile(
  parts: IamParts,
  params: ProfileParams,
  caller: AwsCaller,
  to: (profile: StoredProfile) => Partial<ProfileRecord>,
): Promise<QueryResult> {
  await parts.directory.change(() => {
    const profile = requireProfile(parts, params, caller);
    return part([unchanged(profile)], putProfile({ ...profile, ...to(profile) }));
  });
  return {};
}

async function deleteProfile(
  parts: IamParts,
  params: ProfileParams,
  caller: AwsCaller,
): Promise<QueryResult> {
  await parts.directory.change(() => {
    const profile = requireProfile(parts, params, caller);
    if (profile.role !== undefined) {
      const message = 'Cannot delete entity, must remove roles from instance profile first.';
      throw deleteConflict(message);
    }
    return part([unchanged(profile)], { op: 'delete', key: profile.key });
  });
  return {};
}
