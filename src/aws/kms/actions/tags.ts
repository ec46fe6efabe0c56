import { INVALID_TAG_CHARACTER, TAG_CHARACTERS } from '../../../protocol/aws/key-creation.js';
import { ID_TAG } from '../formats/custom-tags.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import { LIMITS } from '../../../core/limits.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import type { AccessDetails } from '../access/access-context.js';
import { requireState } from '../keys/key.js';
import { changeKey } from '../keys/key-change.js';
import { pageByName } from '../keys/pagination.js';
import type { StoredKey, Tag } from '../records/records.js';
import { findAuthorized } from '../access/authorize.js';
import type { KmsActions, KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';

export const TAG_ACTIONS = {
  TagResource: { scope: 'own key', states: 'attach', quota: 10, run: tagResource },
  UntagResource: { scope: 'own key', states: 'attach', quota: 5, run: untagResource },
  ListResourceTags: { scope: 'own key', states: 'any', quota: 2_000, run: listResourceTags },
} satisfies KmsActions;

const LIST_LIMIT = 50;

/**
 * Validates new tags.
 * @throws TagException
 */
export function readTags(given: KmsParams<'CreateKey'>['Tags'] = []): Tag[] {
  if (given.length > LIMITS.kms_tags_max) throw refused('Too many tags');
  const tags = requestTags(given);
  if (new Set(tags.map(({ key }) => key)).size < tags.length) throw refused('Duplicate tag keys');
  refuseReserved(tags.map(({ key }) => key));
  return tags;
}

/**
 * Seeded and stored tags are not checked, because older homes may have any character in them.
 * @throws TagException
 */
export function checkTagCharacters(tags: readonly Tag[]): void {
  for (const { key, value } of tags) {
    // this tag is only for emulators, which ignore white space around the id
    const text = key === ID_TAG ? value.trim() : key + value;
    const [character] = INVALID_TAG_CHARACTER.exec(text) ?? [];
    if (character === undefined) continue;
    const reason =
      `the tag ${JSON.stringify(key)} contains ${JSON.stringify(character)}, ` +
      `but AWS allows only ${TAG_CHARACTERS}`;
    throw new ExplainedError('TagException', reason, 'Invalid tag', { kind: 'reason-in-audit' });
  }
}

/** The tags of a request, not validated. */
export const requestTags = (given: KmsParams<'CreateKey'>['Tags'] = []): Tag[] =>
  given.map(({ TagKey, TagValue }) => ({ key: TagKey, value: TagValue }));

function refuseReserved(keys: readonly string[]): void {
  if (keys.some((key) => key.toLowerCase().startsWith('aws:'))) {
    throw refused('Tags beginning with aws: are reserved');
  }
}

function findTagged(
  kms: KmsContext,
  request: KmsRequest<'TagResource' | 'UntagResource'>,
  details: AccessDetails,
): StoredKey {
  const key = findAuthorized(kms, request, details);
  requireState(key, request.rules);
  return key;
}

/** Replaces the values of existing tags. */
async function tagResource(
  kms: KmsContext,
  request: KmsRequest<'TagResource'>,
): Promise<KmsResponse> {
  const key = findTagged(kms, request, { requestTags: requestTags(request.params.Tags) });
  const given = readTags(request.params.Tags);
  checkTagCharacters(given);
  const named = new Set(given.map((tag) => tag.key));
  const tags = [...key.tags.filter((tag) => !named.has(tag.key)), ...given];
  if (tags.length > LIMITS.kms_tags_max) throw refused('Too many tags');
  await changeKey(kms, request, key, { tags });
  return {};
}

/** Ignores unknown tag keys, as AWS does. */
async function untagResource(
  kms: KmsContext,
  request: KmsRequest<'UntagResource'>,
): Promise<KmsResponse> {
  const { TagKeys } = request.params;
  const key = findTagged(kms, request, { keys: () => [['aws:TagKeys', TagKeys]] });
  const named = new Set(TagKeys);
  refuseReserved([...named]);
  const tags = key.tags.filter((tag) => !named.has(tag.key));
  if (tags.length < key.tags.length) await changeKey(kms, request, key, { tags });
  return {};
}

/** Sorted by key, so that markers stay valid when tags change. */
async function listResourceTags(
  kms: KmsContext,
  request: KmsRequest<'ListResourceTags'>,
): Promise<KmsResponse> {
  const { Limit = LIST_LIMIT, Marker } = request.params;
  const key = findAuthorized(kms, request);
  const sorted = key.tags.toSorted((a, b) => (a.key < b.key ? -1 : 1));
  const awsMessage = `Invalid NextMarker: ${Marker}`;
  const { items, fields } = pageByName(sorted, { Limit, Marker }, (tag) => tag.key, awsMessage);
  return { Tags: items.map((tag) => ({ TagKey: tag.key, TagValue: tag.value })), ...fields };
}

const refused = (message: string): KeyspanError => new KeyspanError('TagException', message);
