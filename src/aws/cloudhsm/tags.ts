import { firstPage } from '../../protocol/aws/pagination.js';
import type { AwsCaller } from '../endpoint/service.js';
import { ownBackups } from './backups.js';
import { ownClusters } from './clusters.js';
import { readTags } from './request-tags.js';
import { notFound, parsePageToken, type CloudHsmParts, type Operation } from './operation.js';

const PER_PAGE = 100;

/** Lists a resource's tags, sorted by key. */
export const listTags: Operation<'ListTags'> = async (parts, params, caller) => {
  const { ResourceId, MaxResults = PER_PAGE, NextToken } = params;
  requireResource(parts, ResourceId, caller);
  // the token holds the number of tags already returned, because a tag key may be too long for a
  // token
  const shown = parsePageToken(NextToken, parsePosition) ?? 0;
  const rest = (await parts.tags.of(ResourceId)).slice(shown);
  const { items, next } = firstPage(rest, MaxResults, () => String(shown + MaxResults));
  const TagList = items.map(({ key: Key, value: Value }) => ({ Key, Value }));
  return { TagList, ...(next !== undefined && { NextToken: next }) };
};

const parsePosition = (last: string): number | undefined =>
  /^\d{1,4}$/.test(last) ? Number(last) : undefined;

/** @throws CloudHsmTagException, CloudHsmResourceLimitExceededException */
export const tagResource: Operation<'TagResource'> = async (parts, params, caller) => {
  const tags = readTags(params.TagList);
  requireResource(parts, params.ResourceId, caller);
  await parts.tags.add(params.ResourceId, tags);
  return {};
};

export const untagResource: Operation<'UntagResource'> = async (parts, params, caller) => {
  requireResource(parts, params.ResourceId, caller);
  await parts.tags.remove(params.ResourceId, params.TagKeyList);
  return {};
};

/** Whether the caller owns a cluster or a backup with this id. */
export const isOwnResource = (parts: CloudHsmParts, id: string, caller: AwsCaller): boolean =>
  ownClusters(parts, caller).some(({ record }) => record.id === id) ||
  ownBackups(parts, caller).some((record) => record.id === id);

/**
 * @throws CloudHsmResourceNotFoundException if the resource does not exist or belongs to someone
 * else
 */
function requireResource(parts: CloudHsmParts, id: string, caller: AwsCaller): void {
  if (!isOwnResource(parts, id, caller)) throw notFound(`The resource ${id} could not be found.`);
}
