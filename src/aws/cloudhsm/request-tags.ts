import type { ResourceTag } from '../../cluster/records/resource-tags.js';
import { KeyspanError } from '../../core/errors.js';

/**
 * The tags of a request.
 * @throws CloudHsmTagException
 */
export function readTags(given: readonly { Key: string; Value: string }[]): ResourceTag[] {
  const tags = given.map(({ Key: key, Value: value }) => ({ key, value }));
  const refused = (message: string): KeyspanError =>
    new KeyspanError('CloudHsmTagException', message);
  if (new Set(tags.map(({ key }) => key)).size < tags.length) {
    throw refused('Duplicate tag key.');
  }
  if (tags.some(({ key }) => key.toLowerCase().startsWith('aws:'))) {
    throw refused('Tag keys that begin with aws: are reserved.');
  }
  return tags;
}
