/** The regions that every account has. */
export const DEFAULT_REGIONS: readonly string[] = `
  ap-northeast-1 ap-northeast-2 ap-northeast-3 ap-south-1 ap-southeast-1 ap-southeast-2
  ca-central-1 eu-central-1 eu-north-1 eu-west-1 eu-west-2 eu-west-3 sa-east-1 us-east-1 us-east-2
  us-west-1 us-west-2`
  .trim()
  .split(/\s+/);

/** The same, with those of the other partitions. */
export const ENABLED_REGIONS: ReadonlySet<string> = new Set([
  ...DEFAULT_REGIONS,
  ...'us-gov-east-1 us-gov-west-1 cn-north-1 cn-northwest-1'.split(' '),
]);

/** The regions that an account must enable first. */
export const OPT_IN_REGIONS: ReadonlySet<string> = new Set(
  `af-south-1 ap-east-1 ap-east-2 ap-south-2 ap-southeast-3 ap-southeast-4 ap-southeast-5
  ap-southeast-6 ap-southeast-7 ca-west-1 eu-central-2 eu-south-1 eu-south-2 il-central-1
  me-central-1 me-south-1 mx-central-1`.split(/\s+/),
);
