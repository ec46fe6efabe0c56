import { describe, test } from 'vitest';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
} from './released-suite.js';

// 0.3.0 added S3, VPCs, IAM groups, mutual TLS and the `softhsm` profile, and 0.4.0 added version 2
// of the records of buckets, uploads and HSM users.
describe.each(['0.3.0', '0.4.0', '0.5.0'])(
  'a home of %s',
  (release) => void testReleasedHome(release),
);

test('a home of 0.5.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.5.0'));

test.each(['0.4.0', '0.5.0'])("the check's baseline of %s keeps its findings", (release) =>
  expectBaselineKept(release),
);
