import type { ResourceTag } from '../../cluster/records/resource-tags.js';
import { KeyspanError } from '../../core/errors.js';

/**
 * The tags of a request.
 * @throws CloudHsmTagException, CloudHsmInvalidRequestException
 */
export function readTags(given: readonly { Key: string; Value: string }[]): ResourceTag[] {
  const tags = given.map(({ Key: key, Value: value }) => ({ key, value }));
  if (new Set(tags.map(({ key }) => key)).size < tags.length) {
    throw new KeyspanError('CloudHsmTagException', 'Duplicate tag key.');
  }
  if (tags.some(({ key }) => key.toLowerCase().startsWith('aws:'))) {
    const message = 'Tag keys that begin with aws: are reserved.';
    const awsMessage =
      'The request is malformed because of invalid patterns in tag keys or values.';
    throw new KeyspanError('CloudHsmInvalidRequestException', message, { awsMessage });
  }
  return tags;
}
