import { describe, expect, test } from 'vitest';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
} from './released-suite.js';
import { expectRecordKept } from './released-reports.js';
import { query } from '../support/aws/query-client.js';

describe('a home of 0.7.0', () => {
  const getRunning = testReleasedHome('0.7.0');

  test("a user keeps one of AWS's managed policies", async () => {
    const user = { UserName: 'auditor' };
    const attached = await query(getRunning().endpoint, 'iam', 'ListAttachedUserPolicies', user);
    expect(attached.all('PolicyName')).toEqual(['ReadOnlyAccess']);
  });
});

test('a home of 0.7.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.7.0'));

test("the check's baseline of 0.7.0 keeps its findings", () => expectBaselineKept('0.7.0'));

test('a record file of 0.7.0 keeps its finding and its permissions, and matches its baseline', () =>
  expectRecordKept('0.7.0'));
