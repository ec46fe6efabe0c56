// The uncertain rules that a request's parameters decide. Only a running check looks for them.
import type { ApiCallEvent } from '../../audit/api-call.js';
import { DEFAULT_REGIONS } from '../../cluster/vpc/regions.js';
import { findPartition, getPartition } from '../../core/arn.js';
import type { AwsBreach } from '../../protocol/aws/rules.js';

const ENABLED_REGIONS: ReadonlySet<string> = new Set([
  ...DEFAULT_REGIONS,
  ...'us-gov-east-1 us-gov-west-1 cn-north-1 cn-northwest-1'.split(' '),
]);
const OPT_IN_REGIONS: ReadonlySet<string> = new Set(
  `af-south-1 ap-east-1 ap-east-2 ap-south-2 ap-southeast-3 ap-southeast-4 ap-southeast-5
  ap-southeast-6 ap-southeast-7 ca-west-1 eu-central-2 eu-south-1 eu-south-2 il-central-1
  me-central-1 me-south-1 mx-central-1`.split(/\s+/),
);

const canReplicate = ({ from, to }: { from: string; to: string }): boolean =>
  ENABLED_REGIONS.has(to) && findPartition(from) === findPartition(to);

export function* findUncertainties({ caller, params = {} }: ApiCallEvent): Iterable<AwsBreach> {
  const { region } = caller;
  const { ReplicaRegion: replica, KeyStorePassword: password } = params;
  if (!ENABLED_REGIONS.has(region) && !OPT_IN_REGIONS.has(region)) {
    yield { rule: 'unknown-region', subject: `a request to the unknown region ${region}` };
  }
  if (findPartition(region) !== getPartition()) {
    const subject = `a request to ${region}, which is not in the partition ${getPartition()}`;
    yield { rule: 'region-partition', subject };
  }
  if (typeof replica === 'string' && !canReplicate({ from: region, to: replica })) {
    yield { rule: 'replica-region', subject: `replicating a key from ${region} to ${replica}` };
  }
  if (typeof password === 'string' && /[^A-Za-z0-9]/.test(password)) {
    yield { rule: 'kmsuser-password', subject: 'a kmsuser password with punctuation' };
  }
}
