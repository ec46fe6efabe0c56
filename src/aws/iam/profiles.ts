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
import { on, TAGS, UNTAGGED } from '../../auth/policies/service-authorization.js';
import { required } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import {
  simulatedSeconds,
  deleteConflict,
  EXACT_CASE,
  limitExceeded,
  mergeTags,
  noSuchEntity,
  part,
  profilesWith,
  requireRole,
  requireTags,
  describeTags,
  toDate,
  withoutTags,
  type IamActions,
  type IamParts,
} from './entities.js';
import * as field from './fields.js';
import { pageUnderPath, tagPage, type PathPage } from './pagination.js';
import { describeRole } from './roles.js';
import { action, type QueryResult } from './query-service.js';

interface ProfileParams {
  readonly InstanceProfileName: string;
}

/**
 * The actions on instance profiles. There are no EC2 instances, but tools that create roles
 * (Ansible, Terraform modules) create a profile for each.
 */
export const PROFILE_ACTIONS: IamActions = {
  CreateInstanceProfile: action({
    request: { ...field.profile, Path: field.PATH, Tags: field.TAGS },
    access: { ...on.profile(...TAGS), isNew: true, tagging: 'TagInstanceProfile' },
    run: async (
      parts,
      { InstanceProfileName: name, Path: path = '/', Tags = [] },
      { principal: { account } },
    ) => {
      const { directory } = parts;
      const createdAt = simulatedSeconds(parts);
      const tags = mergeTags([], Tags, EXACT_CASE);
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
    },
  }),
  GetInstanceProfile: action({
    request: field.profile,
    access: on.profile(),
    run: (parts, params, caller) => ({
      InstanceProfile: describeProfile(parts, requireProfile(parts, params, caller)),
    }),
  }),
  /**
   * Adds a role to a profile. The role is rewritten unchanged, so that it cannot be deleted
   * concurrently.
   */
  AddRoleToInstanceProfile: action({
    request: { ...field.profile, ...field.role },
    access: { ...on.profile(), also: 'PassRole' },
    run: async (parts, params, caller) => {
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
    },
  }),
  RemoveRoleFromInstanceProfile: action({
    request: { ...field.profile, ...field.role },
    access: on.profile(),
    run: (parts, params, caller) =>
      changeProfile(parts, params, caller, ({ role }) => {
        const { name } = requireRole(parts, caller.principal.account, params.RoleName);
        if (role === name) return { role: undefined };
        const { InstanceProfileName: profile } = params;
        throw noSuchEntity(`Role ${name} in Instance Profile ${profile} cannot be found.`);
      }),
  }),
  DeleteInstanceProfile: action({
    request: field.profile,
    access: on.profile(),
    run: deleteProfile,
  }),
  TagInstanceProfile: action({
    request: { ...field.profile, Tags: required(field.TAGS) },
    access: on.profile(...TAGS),
    run: (parts, params, caller) =>
      changeProfile(parts, params, caller, ({ tags }) => ({
        tags: mergeTags(tags, requireTags(params.Tags), EXACT_CASE),
      })),
  }),
  UntagInstanceProfile: action({
    request: { ...field.profile, TagKeys: required(field.TAG_KEYS) },
    access: on.profile(UNTAGGED),
    run: (parts, params, caller) =>
      changeProfile(parts, params, caller, ({ tags }) => ({
        tags: withoutTags(tags, params.TagKeys, EXACT_CASE),
      })),
  }),
  ListInstanceProfileTags: action({
    request: { ...field.profile, ...field.page },
    access: on.profile(),
    run: (parts, params, caller) => tagPage(requireProfile(parts, params, caller).tags, params),
  }),
  ListInstanceProfiles: action({
    request: { PathPrefix: field.PREFIX, ...field.page },
    access: on.list('instance-profile'),
    run: (parts, params, { principal }) =>
      pageOfProfiles(parts, parts.directory.profiles(principal.account), params),
  }),
  ListInstanceProfilesForRole: action({
    request: { ...field.role, ...field.page },
    access: on.role(),
    run: (parts, params, { principal }) =>
      pageOfProfiles(
        parts,
        profilesWith(parts, requireRole(parts, principal.account, params.RoleName)),
        params,
      ),
  }),
};

function pageOfProfiles(
  parts: IamParts,
  found: readonly StoredProfile[],
  params: PathPage,
): QueryResult {
  const { items, fields } = pageUnderPath(found, params);
  return { InstanceProfiles: items.map((one) => describeProfile(parts, one)), ...fields };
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
function describeProfile(parts: IamParts, profile: ProfileRecord): QueryResult {
  const { account, path, name, id, createdAt, tags } = profile;
  const role = profile.role === undefined ? undefined : parts.directory.role(account, profile.role);
  return {
    Path: path,
    InstanceProfileName: name,
    InstanceProfileId: id,
    Arn: iamArn('instance-profile', profile),
    CreateDate: toDate(createdAt),
    Roles: role ? [describeRole(parts, role)] : [],
    ...(tags.length > 0 && { Tags: describeTags(tags) }),
  };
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
