import { firstPage } from '../codecs/pagination.js';
import { on, TAGS, UNTAGGED } from '../../auth/policies/service-authorization.js';
import * as field from '../../protocol/aws/cloudhsm.js';
import { integer, required } from '../../protocol/aws/shapes.js';
import type { AwsCaller } from '../endpoint/service.js';
import { ownBackups } from './backups.js';
import { ownClusters } from './clusters.js';
import { readTags } from './request-tags.js';
import {
  action,
  notFound,
  parsePageToken,
  type CloudHsmParts,
  type CloudHsmActions,
} from './operation.js';

const PER_PAGE = 100;

export const TAG_ACTIONS: CloudHsmActions = {
  /** Lists a resource's tags, sorted by key. */
  ListTags: action({
    request: {
      ResourceId: required(field.RESOURCE_ID),
      NextToken: field.NEXT_TOKEN,
      MaxResults: integer({ min: 1, max: 100 }),
    },
    response: { TagList: required(field.RESULT_TAGS), NextToken: field.NEXT_TOKEN },
    access: on.either(),
    run: async (parts, params, caller) => {
      const { ResourceId, MaxResults = PER_PAGE, NextToken } = params;
      requireResource(parts, ResourceId, caller);
      // the token holds the number of tags already returned, since a tag key may be too long for it
      const shown = parsePageToken(NextToken, parsePosition) ?? 0;
      const rest = (await parts.tags.of(ResourceId)).slice(shown);
      const { items, next } = firstPage(rest, MaxResults, () => String(shown + MaxResults));
      const TagList = items.map(({ key: Key, value: Value }) => ({ Key, Value }));
      return { TagList, ...(next !== undefined && { NextToken: next }) };
    },
  }),
  /** @throws CloudHsmTagException, CloudHsmResourceLimitExceededException */
  TagResource: action({
    request: { ResourceId: required(field.RESOURCE_ID), TagList: required(field.TAG_LIST) },
    response: {},
    access: on.either(...TAGS),
    run: async (parts, params, caller) => {
      const tags = readTags(params.TagList);
      requireResource(parts, params.ResourceId, caller);
      await parts.tags.add(params.ResourceId, tags);
      return {};
    },
  }),
  UntagResource: action({
    request: { ResourceId: required(field.RESOURCE_ID), TagKeyList: required(field.TAG_KEYS) },
    response: {},
    access: on.either(UNTAGGED),
    run: async (parts, params, caller) => {
      requireResource(parts, params.ResourceId, caller);
      await parts.tags.remove(params.ResourceId, params.TagKeyList);
      return {};
    },
  }),
};

const parsePosition = (last: string): number | undefined =>
  /^\d{1,4}$/.test(last) ? Number(last) : undefined;

/** Whether the caller owns a cluster or a backup with this id. */
export const isOwnResource = (parts: CloudHsmParts, id: string, caller: AwsCaller): boolean =>
  ownClusters(parts, caller).some(({ record }) => record.id === id) ||
  ownBackups(parts, caller).some((record) => record.id === id);

/**
 * @throws CloudHsmResourceNotFoundException if the resource does not exist or belongs to someone
 * else
 */
function requireResource(parts: CloudHsmParts, id: string, caller: AwsCaller): void {
  if (!isOwnResource(parts, id, caller)) throw notFound(`The resource '${id}' was not found.`);
}
