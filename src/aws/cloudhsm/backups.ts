import { noteBreach } from '../../auth/enforcement.js';
import type { Call } from '../../core/call.js';
import {
  backupArn,
  describeBackup,
  newestFirst,
  takenAt,
  shownBackupState,
  type BackupSortKey,
  type BackupRecord,
} from '../../cluster/backups/backup-record.js';
import { isKeyspanError, type KeyspanError } from '../../core/errors.js';
import { lastPart } from '../../core/arn.js';
import { evaluate } from '../../auth/policies/evaluate.js';
import {
  cachedPolicy,
  parsePolicy,
  type PolicyDocument,
} from '../../auth/policies/policy-document.js';
import { firstPage } from '../codecs/pagination.js';
import { accessRequest, accountPolicies } from '../../auth/policies/account-access.js';
import { on, TAGS } from '../../auth/policies/service-authorization.js';
import * as field from '../../protocol/aws/cloudhsm.js';
import {
  BOOLEAN,
  integer,
  list,
  required,
  structure,
  TIMESTAMP,
} from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { readFilters, type FilterTable } from './filters.js';
import { readTags } from './request-tags.js';
import {
  action,
  invalidRequest,
  isOwn,
  notFound,
  parsePageToken,
  type CloudHsmParts,
  type CloudHsmActions,
} from './operation.js';
import { selectPolled } from './waits.js';
import { describeChanges } from '../../protocol/keyspan/backup-actions.js';
import { AWS_RULES } from '../../protocol/rules/aws-rules.js';
import { LIMITS } from '../../core/limits.js';

/**
 * The filters of DescribeBackups (CloudHSM V2 API), each with the value that it matches against.
 */
const FILTERS: FilterTable<BackupRecord> = {
  backupIds: ({ id }) => id,
  sourceBackupIds: ({ source }) => source?.backup ?? '',
  clusterIds: ({ cluster }) => cluster,
  states: shownBackupState,
  neverExpires: ({ neverExpires }) => String(neverExpires),
};
const PER_PAGE = 50;

/** The backups of the caller's account and region. */
export const ownBackups = (parts: CloudHsmParts, caller: AwsCaller): BackupRecord[] =>
  parts.backups.present().filter((record) => isOwn(record, caller));

export const BACKUP_ACTIONS: CloudHsmActions = {
  /**
   * Lists backups, newest first. Backups shared by other accounts are not listed, because AWS lists
   * them only through a resource share, which only AWS RAM can create.
   */
  DescribeBackups: action({
    request: {
      NextToken: field.NEXT_TOKEN,
      MaxResults: integer({ min: 1, max: 50 }),
      Filters: field.FILTERS,
      Shared: BOOLEAN,
      SortAscending: BOOLEAN,
    },
    response: { Backups: list(field.BACKUP), NextToken: field.NEXT_TOKEN },
    access: on.everything,
    run: async (parts, params, caller, call) => {
      const isWanted = readFilters(params.Filters, FILTERS);
      const sign = params.SortAscending === true ? -1 : 1;
      const order = (a: BackupSortKey, b: BackupSortKey): number => sign * newestFirst(a, b);
      const after = parsePageToken(params.NextToken, parseBackupSortKey);
      const { MaxResults = PER_PAGE } = params;
      const listRemaining = (): BackupRecord[] =>
        (params.Shared === true ? [] : ownBackups(parts, caller))
          .filter((record) => after === undefined || order(record, after) > 0)
          .toSorted(order);
      if (parts.waits && !call.isPassive) {
        const page = { table: FILTERS, filters: params.Filters, size: MaxResults };
        const polled = selectPolled(listRemaining(), page, parts.steady());
        await parts.waits.poll(polled.flatMap((record) => parts.backups.listSlowSteps(record)));
      }
      const nowMs = parts.steady();
      const selected = listRemaining().filter((record) => isWanted(record, nowMs));
      const { items, next } = firstPage(
        selected,
        MaxResults,
        (last) => `${takenAt(last)} ${last.id}`,
      );
      const Backups = await Promise.all(
        items.map((record) => describeBackupWithTags(parts, record, caller)),
      );
      return { Backups, ...(next !== undefined && { NextToken: next }) };
    },
  }),
  /** @throws CloudHsmTagException */
  CopyBackupToRegion: action({
    request: {
      DestinationRegion: required(field.REGION),
      BackupId: required(field.BACKUP_ID),
      TagList: field.TAG_LIST,
    },
    response: {
      DestinationBackup: structure({
        CreateTimestamp: TIMESTAMP,
        SourceRegion: field.REGION,
        SourceBackup: field.BACKUP_ID,
        SourceCluster: field.CLUSTER_ID,
      }),
    },
    access: { ...on.backup(...TAGS), tagging: 'TagResource' },
    run: async (parts, params, caller, call) => {
      const given = params.TagList && readTags(params.TagList);
      const record = requireBackup(parts, params.BackupId, caller);
      const copy = await parts.backups.copy(record, params.DestinationRegion);
      await noteMissedChanges(parts, record, { call, use: 'copying' });
      const tags = given ?? (await parts.tags.of(record.id));
      if (tags.length > 0) await parts.tags.add(copy.id, tags);
      return {
        DestinationBackup: {
          CreateTimestamp: record.createdMs / 1_000,
          SourceRegion: record.region,
          SourceBackup: record.id,
          SourceCluster: record.cluster,
        },
      };
    },
  }),
  DeleteBackup: action({
    request: { BackupId: required(field.BACKUP_ID) },
    response: { Backup: field.BACKUP },
    access: on.backup(),
    run: async (parts, params, caller) => {
      const record = requireBackup(parts, params.BackupId, caller);
      const changed = await parts.backups.delete(record);
      return { Backup: await describeBackupWithTags(parts, changed, caller) };
    },
  }),
  RestoreBackup: action({
    request: { BackupId: required(field.BACKUP_ID) },
    response: { Backup: field.BACKUP },
    access: on.backup(),
    run: async (parts, params, caller) => {
      const record = requireBackup(parts, params.BackupId, caller);
      const changed = await parts.backups.restore(record);
      return { Backup: await describeBackupWithTags(parts, changed, caller) };
    },
  }),
  ModifyBackupAttributes: action({
    request: { BackupId: required(field.BACKUP_ID), NeverExpires: required(BOOLEAN) },
    response: { Backup: field.BACKUP },
    access: on.backup(),
    run: async (parts, params, caller) => {
      const record = requireBackup(parts, params.BackupId, caller);
      const changed = await parts.backups.setNeverExpires(record, params.NeverExpires);
      return { Backup: await describeBackupWithTags(parts, changed, caller) };
    },
  }),
  PutResourcePolicy: action({
    request: { ResourceArn: field.CLOUDHSM_ARN, Policy: field.RESOURCE_POLICY },
    response: { ResourceArn: field.CLOUDHSM_ARN, Policy: field.RESOURCE_POLICY },
    access: on.backup(),
    run: async (parts, params, caller) => {
      const record = backupByArn(parts, params.ResourceArn, caller);
      const { Policy } = params;
      if (Policy === undefined) throw invalidRequest('Policy is required.');
      readPolicy(Policy, parsePolicy);
      await parts.backups.setPolicy(record, Policy);
      return { ResourceArn: params.ResourceArn, Policy };
    },
  }),
  GetResourcePolicy: action({
    request: { ResourceArn: field.CLOUDHSM_ARN },
    response: { Policy: field.RESOURCE_POLICY },
    access: on.backup(),
    run: async (parts, params, caller) => ({
      Policy: backupByArn(parts, params.ResourceArn, caller).policy ?? '{}',
    }),
  }),
  DeleteResourcePolicy: action({
    request: { ResourceArn: field.CLOUDHSM_ARN },
    response: { ResourceArn: field.CLOUDHSM_ARN, Policy: field.RESOURCE_POLICY },
    access: on.backup(),
    run: async (parts, params, caller) => {
      const record = backupByArn(parts, params.ResourceArn, caller);
      const Policy = requirePolicy(await parts.backups.removePolicy(record));
      return { ResourceArn: params.ResourceArn, Policy };
    },
  }),
};

function parseBackupSortKey(last: string): BackupSortKey | undefined {
  const match = /^(\d{1,16}) (backup-\w+)$/.exec(last);
  return match ? { createdMs: Number(match[1]), id: match[2] as BackupRecord['id'] } : undefined;
}

/**
 * Finds the source backup for a new cluster: one that the caller owns in this region, or one shared
 * with the caller.
 * @throws CloudHsmResourceNotFoundException if it does not exist or the caller may not use it
 */
export function sourceBackup(parts: CloudHsmParts, name: string, caller: AwsCaller): BackupRecord {
  const record = parts.backups.find(lastPart(name));
  const { partition } = caller.principal;
  const isNamed = record && (name === record.id || name === backupArn(record, partition));
  if (!isNamed || record.region !== caller.region) throw backupNotFound(name);
  // a backup of another account must be named by its full ARN
  if (isOwn(record, caller) || (name !== record.id && isShared(parts, record, caller))) {
    return record;
  }
  throw backupNotFound(name);
}

function isShared(
  parts: CloudHsmParts,
  { policy, ...record }: BackupRecord,
  caller: AwsCaller,
): boolean {
  if (policy === null) return false;
  const resource = backupArn(record, caller.principal.partition);
  const request = accessRequest(parts, { action: 'cloudhsm:CreateCluster', resource }, caller);
  const shared = { document: readPolicy(policy, cachedPolicy), account: record.account };
  return evaluate(request, { ...accountPolicies(parts, caller), resource: shared }).allowed;
}

/** @param read `parsePolicy` for a new policy, `cachedPolicy` for a stored one */
function readPolicy(policy: string, read: typeof parsePolicy): PolicyDocument {
  try {
    return read(policy, 'resource');
  } catch (error) {
    if (!isKeyspanError(error, 'MalformedPolicyDocumentException')) throw error;
    throw invalidRequest(error.message);
  }
}

function requirePolicy({ id, policy }: BackupRecord): string {
  if (policy !== null) return policy;
  throw notFound(`Backup '${id}' has no resource policy.`);
}

/**
 * Finds one of the caller's backups.
 * @throws CloudHsmResourceNotFoundException if it does not exist or belongs to someone else
 */
function requireBackup(parts: CloudHsmParts, id: string, caller: AwsCaller): BackupRecord {
  const record = ownBackups(parts, caller).find((one) => one.id === id);
  if (record) return record;
  throw backupNotFound(id);
}

/**
 * @throws CloudHsmInvalidRequestException if the ARN is not a backup ARN; the same errors as
 * `requireBackup`
 */
function backupByArn(
  parts: CloudHsmParts,
  arn: string | undefined,
  caller: AwsCaller,
): BackupRecord {
  if (arn === undefined) throw invalidRequest('ResourceArn must not be null.');
  const id = /:backup\/(backup-\w+)$/.exec(arn)?.[1];
  if (id === undefined) throw invalidRequest('ResourceArn is not the ARN of a backup.');
  const record = requireBackup(parts, id, caller);
  if (backupArn(record, caller.principal.partition) === arn) return record;
  throw backupNotFound(arn);
}

async function describeBackupWithTags(
  parts: CloudHsmParts,
  record: BackupRecord,
  { principal }: AwsCaller,
): Promise<field.CloudHsmBackup> {
  const tags = await parts.tags.of(record.id);
  const { partition } = principal;
  return describeBackup(record, tags, parts.steady(), { partition, rewoundMs: parts.rewound() });
}

const backupNotFound = (name: string): KeyspanError =>
  notFound(`Backup '${name}' does not exist, or you may not use it.`);

/** AWS reports no error for this, and no output lists a backup's contents. */
export async function noteMissedChanges(
  { backups }: CloudHsmParts,
  record: BackupRecord,
  { call, use }: { readonly call: Call; readonly use: 'copying' | 'restoring' },
): Promise<void> {
  // the request has succeeded, whatever happens here
  const compared = await backups.compare(record).catch(() => undefined);
  const { keys = [], users = [] } = compared?.gains ?? {};
  const note = (subject: string, change: string): void => {
    const rule = 'backup-misses-changes';
    const advice = `Since ${record.id}, its cluster has ${change}. ${AWS_RULES[rule].advice}`;
    noteBreach(call, { rule, subject, advice });
  };
  for (const [what, { length }] of Object.entries({ keys, users })) {
    if (length > 0) note(`${use} a backup that lacks ${what} of its cluster`, `gained ${what}`);
  }
  for (const [kind, items = []] of Object.entries(describeChanges(compared?.changes))) {
    if (items.length === 0) continue;
    const named = items.slice(0, LIMITS.backup_changes_named_max);
    const rest = items.length > named.length ? ` and ${items.length - named.length} more` : '';
    note(`${use} a backup from before its cluster ${kind}`, `${kind}: ${named.join(', ')}${rest}`);
  }
}
