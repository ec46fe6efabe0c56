// The actions that Terraform's aws_cloudwatch_log_group needs.
import { parseArn } from '../../core/arn.js';
import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import {
  BOOLEAN,
  integer,
  list,
  map,
  pattern,
  required,
  string,
  type Fields,
  type ParamsOf,
} from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { action, type LogAction, type LogActions, type LogParts } from './action.js';
import { permitCreation, permitOnGroup } from './group-access.js';
import { checkKey, type GroupChange } from './group-key.js';
import {
  changeRecord,
  findRecord,
  listRecords,
  noSuchGroup,
  type GroupRecord,
} from './group-records.js';
import {
  allowOne,
  GROUP_CLASS,
  GROUP_IDENTIFIER,
  GROUP_NAME,
  invalidParameter,
  listStreams,
  toGroupName,
} from './log-groups.js';

const RETENTION_DAYS = [
  1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827, 2192, 2557, 2922, 3288,
  3653,
];
const TAGS_MAX = 50;
const TAG_KEY = string({ min: 1, max: 128 });
const TAGS = map(TAG_KEY, string({ max: 256 }), { max: TAGS_MAX });
const KMS_KEY = string({ max: 256 });
const BY_NAME = { logGroupName: required(GROUP_NAME) };
const RESOURCE = string({ min: 1, max: 2_048, pattern: pattern('[\\w#+=/:,.@\\-\\*]*') });
const BY_EITHER = { logGroupName: GROUP_NAME, resourceIdentifier: RESOURCE };
const BY_ARN = { resourceArn: required(GROUP_IDENTIFIER) };

const NAMING = ['logGroupName', 'logGroupIdentifier', 'resourceArn', 'resourceIdentifier'] as const;

function getName(
  params: Partial<Record<(typeof NAMING)[number], string>>,
  caller: AwsCaller,
): string {
  allowOne(params, ...NAMING);
  const [given] = NAMING.flatMap((field) => params[field] ?? []);
  if (given === undefined) throw invalidParameter('The request names no log group.');
  if (params.resourceIdentifier !== undefined && !parseArn(given)) {
    throw new KeyspanError('ValidationException', `Failed to parse ${given} to ARN`);
  }
  return toGroupName(given, caller);
}

const permit = (name: string) => async (parts: LogParts, params: object, caller: AwsCaller) => [
  await permitOnGroup(parts, name, { group: getName(params, caller), params, caller }),
];

const newRecord = ({ real }: LogParts, logGroupName: string): GroupRecord => ({
  logGroupName,
  creationTime: Math.floor(real()),
  logGroupClass: 'STANDARD',
  deletionProtectionEnabled: false,
  tags: {},
});

/** A cluster's group exists without a record too. */
async function findImplied(parts: LogParts, name: string, caller: AwsCaller) {
  const streams = await listStreams(parts, caller, name);
  return streams.length > 0 ? newRecord(parts, name) : undefined;
}

/** @param awsMessage AWS's text, if it differs from that of CreateLogGroup */
function requireKeyArn(arn: string, awsMessage?: string): void {
  if (/^arn:[\w-]+:kms:[\w-]+:\d{12}:(?:key|alias)\/./.test(arn)) return;
  const message = 'Specified KMS Key Id is not in ARN format.';
  throw new KeyspanError('InvalidParameterException', message, { awsMessage });
}

function addTags(group: GroupRecord, added: Iterable<readonly [string, string]>): GroupRecord {
  const tags = { ...group.tags, ...Object.fromEntries(added) };
  if (Object.keys(tags).some((key) => key.startsWith('aws:')))
    throw invalidParameter('A tag key cannot begin with aws:.');
  if (Object.keys(tags).length <= TAGS_MAX) return { ...group, tags };
  throw invalidParameter(`A log group can have at most ${TAGS_MAX} tags.`);
}

const removeTags = (group: GroupRecord, keys: readonly string[]): GroupRecord => ({
  ...group,
  tags: Object.fromEntries(Object.entries(group.tags).filter(([key]) => !keys.includes(key))),
});

/** @param to returns undefined to delete the group */
const change = <Request extends Fields>(
  name: string,
  request: Request,
  to: (
    group: GroupRecord,
    params: ParamsOf<Request>,
    context: GroupChange,
  ) => GroupRecord | undefined,
): Record<string, LogAction> => ({
  [name]: {
    request,
    access: permit(name),
    run: async (parts, params, caller, call) => {
      const place = { caller, name: getName(params, caller) };
      const implied = await findImplied(parts, place.name, caller);
      await changeRecord(parts.store, place, (group = implied) => {
        if (group) return to(group, params, { action: name, parts, caller, call });
        throw noSuchGroup();
      });
      return {};
    },
  },
});

const listTags = (name: string, request: Fields): Record<string, LogAction> => ({
  [name]: {
    request,
    access: permit(name),
    run: async (parts, params, caller) => {
      const wanted = getName(params, caller);
      const own = await findRecord(parts.store, { caller, name: wanted });
      const group = own ?? (await findImplied(parts, wanted, caller));
      if (group) return { tags: group.tags };
      throw noSuchGroup();
    },
  },
});

export const SETTING_ACTIONS: LogActions = {
  CreateLogGroup: action({
    request: {
      ...BY_NAME,
      kmsKeyId: KMS_KEY,
      tags: TAGS,
      logGroupClass: GROUP_CLASS,
      deletionProtectionEnabled: BOOLEAN,
    },
    access: permitCreation,
    run: async (parts, params, caller, call) => {
      const { tags = [], ...settings } = params;
      const { logGroupName: name, kmsKeyId } = settings;
      if (name.startsWith('aws/')) throw invalidParameter('A name cannot begin with aws/.');
      if (kmsKeyId !== undefined) requireKeyArn(kmsKeyId);
      if ((await listRecords(parts.store, caller)).length >= LIMITS.log_groups_max)
        throw new KeyspanError('LimitExceededException', 'There are too many log groups.');
      // On AWS, Terraform creates a cluster's group minutes before the first HSM writes to it. Here
      // the HSM may be first, so only a record makes a group exist.
      await changeRecord(parts.store, { caller, name }, (group) => {
        const message = 'The specified log group already exists';
        if (group) throw new KeyspanError('ResourceAlreadyExistsException', message);
        if (kmsKeyId !== undefined)
          checkKey({ action: 'CreateLogGroup', parts, caller, call }, name, kmsKeyId);
        return addTags({ ...newRecord(parts, name), ...settings }, tags);
      });
      return {};
    },
  }),
  ...change('DeleteLogGroup', BY_NAME, ({ deletionProtectionEnabled }) => {
    if (deletionProtectionEnabled) throw invalidParameter('The log group has deletion protection.');
    return undefined;
  }),
  ...change(
    'PutLogGroupDeletionProtection',
    {
      logGroupIdentifier: required(GROUP_IDENTIFIER),
      deletionProtectionEnabled: required(BOOLEAN),
    },
    (group, { deletionProtectionEnabled }) => ({ ...group, deletionProtectionEnabled }),
  ),
  ...change(
    'PutRetentionPolicy',
    { ...BY_NAME, retentionInDays: required(integer({})) },
    (group, { retentionInDays }) => {
      if (RETENTION_DAYS.includes(retentionInDays)) return { ...group, retentionInDays };
      throw invalidParameter(`retentionInDays must be one of ${RETENTION_DAYS.join(', ')}.`);
    },
  ),
  ...change('DeleteRetentionPolicy', BY_NAME, (one) => ({ ...one, retentionInDays: undefined })),
  ...change(
    'AssociateKmsKey',
    { ...BY_EITHER, kmsKeyId: required(KMS_KEY) },
    (group, { kmsKeyId }, context) => {
      requireKeyArn(kmsKeyId, 'The specified KMS Key Id could not be found.');
      checkKey(context, group.logGroupName, kmsKeyId);
      return { ...group, kmsKeyId };
    },
  ),
  ...change('DisassociateKmsKey', BY_EITHER, (group) => ({ ...group, kmsKeyId: undefined })),
  ...change('TagResource', { ...BY_ARN, tags: required(TAGS) }, (one, { tags }) =>
    addTags(one, tags),
  ),
  ...change(
    'UntagResource',
    { ...BY_ARN, tagKeys: required(list(TAG_KEY, { max: TAGS_MAX })) },
    (group, { tagKeys }) => removeTags(group, tagKeys),
  ),
  ...listTags('ListTagsForResource', BY_ARN),
  // version 4 of Terraform's provider uses these
  ...change('TagLogGroup', { ...BY_NAME, tags: required(TAGS) }, (one, { tags }) =>
    addTags(one, tags),
  ),
  ...change(
    'UntagLogGroup',
    { ...BY_NAME, tags: required(list(TAG_KEY, { min: 1 })) },
    (group, { tags }) => removeTags(group, tags),
  ),
  ...listTags('ListTagsLogGroup', BY_NAME),
};
