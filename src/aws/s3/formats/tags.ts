import { isUtf8 } from 'node:buffer';
import { LIMITS } from '../../../core/limits.js';
import type { Tag } from '../../../auth/policies/action-conditions.js';
import { invalidArgument, S3Error } from '../errors.js';
import type { S3Request } from '../request.js';
import type { XmlElement } from './xml-reader.js';
import type { XmlFields } from './xml-writer.js';
import { hasUtf8Escapes } from '../../../core/bytes.js';

const KEY = /^(?!aws:)[\p{L}\p{Z}\p{N}_.:/=+\-@]{1,128}$/u;
const VALUE = /^[\p{L}\p{Z}\p{N}_.:/=+\-@]{0,256}$/u;

/** @throws InvalidTag */
export function requireValidTags(tags: readonly Tag[], of: 'Object' | 'Bucket'): readonly Tag[] {
  const max = of === 'Object' ? LIMITS.s3_object_tags_max : LIMITS.s3_bucket_tags_max;
  const invalid = (message: string): S3Error => new S3Error('InvalidTag', message);
  if (tags.length > max) throw invalid(`${of} tags cannot be greater than ${max}`);
  for (const { key, value } of tags) {
    if (!KEY.test(key)) throw invalid('The TagKey you have provided is invalid');
    if (!VALUE.test(value)) throw invalid('The TagValue you have provided is invalid');
  }
  if (new Set(tags.map(({ key }) => key)).size === tags.length) return tags;
  throw invalid('Cannot provide multiple Tags with the same key');
}

/** Reads an element that contains `Tag` elements. */
export function readTagSet(set: XmlElement, of: 'Object' | 'Bucket'): readonly Tag[] {
  const tags = set.only('Tag').children.map((tag) => ({
    key: tag.only('Key', 'Value').require('Key').text,
    value: tag.require('Value').text,
  }));
  return requireValidTags(tags, of);
}

export const formatTagSet = (tags: readonly Tag[]): XmlFields => ({
  Tag: tags.map(({ key, value }) => ({ Key: key, Value: value })),
});

export function readTagHeader({ headers }: S3Request): readonly Tag[] {
  const bytes = Buffer.from(headers.get('x-amz-tagging') ?? '', 'latin1');
  const text = bytes.toString('utf8');
  const tags = [...new URLSearchParams(text)].map(([key, value]) => ({ key, value }));
  const hasUniqueKeys = new Set(tags.map(({ key }) => key)).size === tags.length;
  if (isUtf8(bytes) && hasUtf8Escapes(text) && hasUniqueKeys) {
    return requireValidTags(tags, 'Object');
  }
  throw invalidArgument(
    'x-amz-tagging',
    "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters " +
      'without tag name duplicates.',
  );
}
