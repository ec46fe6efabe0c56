import type { ResourceTag } from '../../cluster/records/resource-tags.js';
import { KeyspanError } from '../../core/errors.js';
import type { CloudHsmParams } from '../../protocol/aws/cloudhsm.js';

/**
 * The tags of a request.
 * @throws CloudHsmTagException
 */
export function readTags(given: CloudHsmParams<'TagResource'>['TagList']): ResourceTag[] {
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
