// The uncertain rules that a request's parameters decide.
import { isEnabledRegion, isKnownRegion } from '../../protocol/aws/regions.js';
import type { ApiCallEvent } from '../../audit/api-call.js';
import { findAwsPartition, getAwsPartition } from '../../core/arn.js';
import type { AwsBreach } from '../../protocol/rules/aws-rules.js';

const needsOptIn = (region: string): boolean => isKnownRegion(region) && !isEnabledRegion(region);

/** The actions that take data from an earlier request, and the field that names the data's key. */
const SOURCE_KEY_FIELDS: ReadonlyMap<string, string> = new Map([
  ['Decrypt', 'KeyId'],
  ['ReEncrypt', 'SourceKeyId'],
  ['Verify', 'KeyId'],
  ['VerifyMac', 'KeyId'],
]);

/** Nobody can move the alias of an AWS managed key. */
const MOVABLE_ALIAS = /^(?:arn:.*:)?alias\/(?!aws\/)/;

function namesSourceByAlias({ action, params = {} }: ApiCallEvent): boolean {
  const field = SOURCE_KEY_FIELDS.get(action);
  const key = field && params[field];
  return typeof key === 'string' && MOVABLE_ALIAS.test(key);
}

export function* findUncertainties(event: ApiCallEvent): Iterable<AwsBreach> {
  const { action, caller, params = {} } = event;
  const { region } = caller;
  const { ReplicaRegion: replica, KeyStorePassword: password } = params;
  if (!isKnownRegion(region)) {
    yield { rule: 'unknown-region', subject: `a request to the unknown region ${region}` };
  }
  if (findAwsPartition(region) !== getAwsPartition()) {
    const subject = `a request to ${region}, which is not in the partition ${getAwsPartition()}`;
    yield { rule: 'region-partition', subject };
  }
  if (typeof replica === 'string' && needsOptIn(replica)) {
    yield { rule: 'replica-region', subject: `replicating a key from ${region} to ${replica}` };
  }
  if (typeof password === 'string' && /[^A-Za-z0-9]/.test(password)) {
    yield { rule: 'kmsuser-password', subject: 'a kmsuser password with punctuation' };
  }
  if (namesSourceByAlias(event)) {
    yield {
      rule: 'moved-alias',
      subject: `a ${action} that names the key of its data by an alias`,
    };
  }
}
