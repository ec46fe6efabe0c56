// The permissions that a request needs on a log group, with the condition keys for tags.
import {
  accessRequest,
  accountPolicies,
  type Permission,
} from '../../auth/policies/account-access.js';
import { getActionConditions, type Tag } from '../../auth/policies/action-conditions.js';
import { evaluate } from '../../auth/policies/evaluate.js';
import type { AwsCaller } from '../endpoint/service.js';
import type { LogParts } from './action.js';
import { findRecord } from './group-records.js';
import { formatGroupArn, readGroupName, type GroupParams } from './log-groups.js';

/** The parameters that affect a permission, besides the group's name. */
interface AccessParams {
  readonly resourceArn?: string;
  readonly logStreamName?: string;
  /** the tags to add; in UntagLogGroup, the keys to remove */
  readonly tags?: ReadonlyMap<string, string> | readonly string[];
  readonly tagKeys?: readonly string[];
}

interface GroupRequest {
  readonly group: string;
  readonly params: AccessParams;
  readonly caller: AwsCaller;
}

const ACCESS = { keys: ['aws:ResourceTag', 'aws:RequestTag', 'aws:TagKeys'] } as const;

const toTags = (entries: Iterable<readonly [string, string]>): Tag[] =>
  Array.from(entries, ([key, value]) => ({ key, value }));

function readTagChanges({ tags, tagKeys }: AccessParams) {
  if (tags && 'size' in tags) return { requestTags: toTags(tags) };
  return { untagged: tags ?? tagKeys };
}

export async function permitOnGroup(
  { store }: LogParts,
  action: string,
  { group, params, caller }: GroupRequest,
): Promise<Permission> {
  const arn = formatGroupArn(caller, group);
  const record = await findRecord(store, { caller, name: group });
  const resourceTags = toTags(Object.entries(record?.tags ?? {}));
  return {
    action: `logs:${action}`,
    resource: params.resourceArn ? arn : `${arn}:log-stream:${params.logStreamName ?? ''}`,
    conditions: () => getActionConditions(ACCESS, { resourceTags, ...readTagChanges(params) }),
  };
}

type ReadParams = GroupParams & AccessParams & { readonly unmask?: boolean };

/** For an action that reads a group's streams or events. */
export const permitReading =
  (action: string) =>
  async (parts: LogParts, params: ReadParams, caller: AwsCaller): Promise<Permission[]> => {
    const group = readGroupName(params, caller);
    const reading = await permitOnGroup(parts, action, { group, params, caller });
    return params.unmask ? [reading, { ...reading, action: 'logs:Unmask' }] : [reading];
  };

/** Tags at creation need one of two permissions. A denial names the one that is not deprecated. */
export async function permitCreation(
  parts: LogParts,
  params: AccessParams & { readonly logGroupName: string },
  caller: AwsCaller,
): Promise<Permission[]> {
  const request = { group: params.logGroupName, params, caller };
  const creation = await permitOnGroup(parts, 'CreateLogGroup', request);
  if (!params.tags) return [creation];
  const current = { ...creation, action: 'logs:TagResource' };
  const deprecated = { ...creation, action: 'logs:TagLogGroup' };
  const decide = (permission: Permission) =>
    evaluate(accessRequest(parts, permission, caller), accountPolicies(parts, caller));
  const decision = decide(current);
  // AWS does not say that the deprecated permission overrides an explicit deny
  if (decision.allowed || decision.kind === 'explicit-deny') return [creation, current];
  return [creation, decide(deprecated).allowed ? deprecated : current];
}
