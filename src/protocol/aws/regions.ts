import { findAwsPartition } from '../../core/arn.js';
import { PARTITIONS } from '../../core/aws-partitions.js';

/** The regions that every account in `aws` has. Each one since March 2019 needs an opt-in. */
export const DEFAULT_REGIONS: readonly string[] = `
  ap-northeast-1 ap-northeast-2 ap-northeast-3 ap-south-1 ap-southeast-1 ap-southeast-2
  ca-central-1 eu-central-1 eu-north-1 eu-west-1 eu-west-2 eu-west-3 sa-east-1 us-east-1 us-east-2
  us-west-1 us-west-2`
  .trim()
  .split(/\s+/);

const REGIONS: ReadonlySet<string> = new Set(
  Object.values(PARTITIONS).flatMap(({ regions }) => regions.split(/\s+/)),
);

export const isKnownRegion = (region: string): boolean => REGIONS.has(region);

/** Whether every account of the region's partition has it, without an opt-in. */
export const isEnabledRegion = (region: string): boolean =>
  findAwsPartition(region) === 'aws' ? DEFAULT_REGIONS.includes(region) : isKnownRegion(region);
