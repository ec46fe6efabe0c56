// 0.6.0 bound policies and grants to the unique ids of principals, and checked requests to AWS.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { query } from '../support/aws/query-client.js';
import { keyspan } from '../support/daemon/command.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { testedFile, testedNode } from '../support/daemon/tested-copy.js';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
  VECTORS,
} from './released-suite.js';

const FOLDER = join(VECTORS, 'home-0.6.0');

describe('a home of 0.6.0', () => void testReleasedHome('0.6.0'));

test('a home of 0.6.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.6.0'));

test("the check's baseline of 0.6.0 keeps its findings", () => expectBaselineKept('0.6.0'));

test("a key policy and a grant of 0.6.0 stay bound to their role's unique id", async () => {
  const { key, roleId } = JSON.parse(readFileSync(join(FOLDER, 'expect.json'), 'utf8')).bound;
  await using daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  const endpoint = (await daemon.up({ port: 0, xksPort: 0, enforce: true })).endpoints.aws;
  await daemon.allActive();
  async function call(action: string, params: object, ...more: string[]): Promise<string> {
    const args = ['call', action, JSON.stringify({ KeyId: key, ...params }), ...more];
    const { stdout, stderr } = await quickKeyspan(args, { home: daemon.home.root });
    return stdout.toString() + stderr;
  }
  const useKey = () => call('GenerateDataKey', { KeySpec: 'AES_256' }, '--as', 'role/courier');
  expect(await useKey()).toContain('CiphertextBlob');

  const role = { RoleName: 'courier' };
  const trust = (await query(endpoint, 'iam', 'GetRole', role)).document(
    'AssumeRolePolicyDocument',
  );
  await query(endpoint, 'iam', 'DeleteRole', role);
  expect(await call('GetKeyPolicy', {})).toContain(roleId);
  expect(await call('ListGrants', {})).toContain(roleId);
  const AssumeRolePolicyDocument = JSON.stringify(trust);
  await query(endpoint, 'iam', 'CreateRole', { ...role, AssumeRolePolicyDocument });
  expect(await useKey()).toContain('AccessDenied');
});

test('a baseline of 0.6.0 accepts its finding about AWS, and no other', async () => {
  const check = ['check', '--hsms=1', '--baseline', join(FOLDER, 'aws-baseline.json'), '--'];
  // `key create` only sets up, so the check would have seen no program without the call
  const script = '"$0" "$1" key create --user "$2" && "$0" "$1" call ListKeys';
  const create = ['sh', '-c', script, testedNode(), testedFile('dist/cli/keyspan.cjs')];
  const name = (role: string) =>
    keyspan([...check, ...create, `arn:aws:iam::123456789012:role/${role}`]);
  const { code, stderr } = await name('billing');
  expect(code, stderr).toBe(0);
  const other = await name('shipping');
  expect(other.code).not.toBe(0);
  expect(other.stderr).toContain('missing role/shipping');
});
