import { KeyspanError } from '../../core/errors.js';
import { LIMITS } from '../../core/limits.js';
import { invalidValue } from '../codecs/ec2-query.js';
import { list, required, string, structure, type ValueOf } from '../../protocol/aws/shapes.js';
import { ALL_KINDS, findKind, type Kind } from '../../cluster/vpc/kinds.js';
import type { Network } from '../../cluster/vpc/network.js';
import type { Resource, Tag } from '../../cluster/vpc/records.js';
import { action, ID, TEXT, type Ec2Actions } from './action.js';
import { paginate, PAGING } from './describe.js';
import { FILTERS, filterTable, readFilters } from './filters.js';

export const TAGS = list(
  structure({ Key: required(string({ min: 1, max: 128 })), Value: string({ max: 256 }) }),
);
export const TAG_SPECIFICATIONS = list(structure({ ResourceType: ID, Tag: TAGS }));

/** @throws KeyspanError InvalidParameterValue */
export function readTags(given: ValueOf<typeof TAGS> = []): Tag[] {
  const keys = new Set<string>();
  return given.map(({ Key: key, Value: value = '' }) => {
    if (/^aws:/i.test(key))
      throw invalidValue('key', key, "Keys that begin with 'aws:' are reserved.");
    if (keys.has(key)) throw invalidValue('key', key, 'A key must appear only once.');
    keys.add(key);
    return { key, value };
  });
}

/**
 * Reads the tags for a new resource.
 * @throws KeyspanError InvalidParameterValue, TagLimitExceeded
 */
export function readTagSpecifications(
  kind: Kind,
  specifications: ValueOf<typeof TAG_SPECIFICATIONS> = [],
): Tag[] {
  for (const { ResourceType: type } of specifications) {
    if (type !== kind)
      throw invalidValue('resourceType', type, `This action can tag only: ${kind}.`);
  }
  return requireFewEnough(readTags(specifications.flatMap(({ Tag = [] }) => Tag)));
}

function requireFewEnough(tags: Tag[]): Tag[] {
  if (tags.length <= LIMITS.ec2_tags_max) return tags;
  const message = `A resource can have at most ${LIMITS.ec2_tags_max} tags.`;
  throw new KeyspanError('TagLimitExceeded', message);
}

function requireResources(network: Network, ids: readonly string[]): Resource[] {
  const max = LIMITS.ec2_tagged_resources_max;
  if (ids.length > max) {
    throw new KeyspanError('InvalidParameterValue', `A request can tag at most ${max} resources.`);
  }
  return ids.map((id) => {
    const kind = findKind(id);
    if (!kind) throw new KeyspanError('InvalidID', `The ID '${id}' is not valid`);
    return network.require(kind, id);
  });
}

const TAG_FILTERS = filterTable('key value resource-id resource-type tag');
const RESOURCES = required(list(TEXT));

export const TAG_ACTIONS: Ec2Actions = {
  CreateTags: action({
    request: { ResourceId: RESOURCES, Tag: required(TAGS) },
    run: ({ network }, { ResourceId, Tag: given }) => {
      const added = readTags(given);
      for (const resource of requireResources(network, ResourceId)) {
        const kept = resource.tags.filter((tag) => !added.some(({ key }) => key === tag.key));
        network.put({ ...resource, tags: requireFewEnough([...kept, ...added]) });
      }
    },
  }),
  DeleteTags: action({
    request: { ResourceId: RESOURCES, Tag: TAGS },
    run: ({ network }, { ResourceId, Tag: given }) => {
      // without a value a key matches any, and without the parameter all tags are deleted
      const isDeleted = ({ key, value }: Tag): boolean =>
        given?.some(({ Key, Value = value }) => Key === key && Value === value) ?? true;
      for (const resource of requireResources(network, ResourceId)) {
        network.put({ ...resource, tags: resource.tags.filter((tag) => !isDeleted(tag)) });
      }
    },
  }),
  DescribeTags: action({
    request: { ...PAGING, Filter: FILTERS },
    run: ({ network }, params) => {
      const isWanted = readFilters(TAG_FILTERS, params.Filter);
      const all = ALL_KINDS.flatMap((resourceType) =>
        network
          .list(resourceType)
          .flatMap(({ id: resourceId, tags }) =>
            tags.map((tag) => ({ resourceId, resourceType, ...tag })),
          ),
      );
      const wanted = all.filter((item) => isWanted({ ...item, tagSet: [item] }));
      const positioned = wanted.map((item) => [`${item.resourceId} ${item.key}`, item] as const);
      return paginate('tagSet', positioned, params);
    },
  }),
};
