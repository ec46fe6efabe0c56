/**
 * Plain subnets that exist in every account and region, so that a cluster needs no VPC. Keyspan's
 * commands and examples share them, because each new id reserves a block of addresses for good.
 */
export const BUILT_IN_SUBNETS: readonly string[] = [
  'subnet-0000000000000000a',
  'subnet-0000000000000000b',
  'subnet-0000000000000000c',
];
