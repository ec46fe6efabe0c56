import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
  VECTORS,
} from './released-suite.js';
import { query } from '../support/aws/query-client.js';
import { keyspan } from '../support/daemon/command.js';

const FOLDER = join(VECTORS, 'home-0.7.0');

describe('a home of 0.7.0', () => {
  const getEndpoint = testReleasedHome('0.7.0');

  test("a user keeps one of AWS's managed policies", async () => {
    const user = { UserName: 'auditor' };
    const attached = await query(getEndpoint(), 'iam', 'ListAttachedUserPolicies', user);
    expect(attached.all('PolicyName')).toEqual(['ReadOnlyAccess']);
  });
});

test('a home of 0.7.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.7.0'));

test("the check's baseline of 0.7.0 keeps its findings", () => expectBaselineKept('0.7.0'));

test('a record file of 0.7.0 keeps its finding and its permissions, and matches its baseline', async () => {
  const report = async (...options: string[]) => {
    const { code, stdout } = await keyspan(['report', FOLDER, ...options]);
    return { code, stdout: stdout.toString() };
  };
  expect(await report()).toEqual({ code: 1, stdout: expect.stringContaining('[grant-principal]') });
  expect((await report('--baseline', join(FOLDER, 'record-baseline.json'))).code).toBe(0);
  expect((await report('--policy')).stdout).toContain('kms:CreateGrant');
});
