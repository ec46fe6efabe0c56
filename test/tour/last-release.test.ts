// When there is a newer release, this file moves to test/conformance, and that one takes its place.
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import {
  expectExternalKeysKept,
  expectRecordKept,
  expectReviewKept,
} from '../conformance/released-reports.js';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
  VECTORS,
} from '../conformance/released-suite.js';
import { keyspan } from '../support/daemon/command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const FOLDER = join(VECTORS, 'home-0.9.0');

/** Copies a client folder, and writes the endpoint's new port into it as its user would. */
function copyClientFolder(name: string, endpoint: string): string {
  const folder = temporaryDirectory();
  cpSync(join(FOLDER, 'clients', name), folder, { recursive: true });
  const path = join(folder, 'installation.json');
  const installation = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify({ ...installation, endpoint }));
  return folder;
}

describe('a home of 0.9.0', () => void testReleasedHome('0.9.0'));

test('a home of 0.9.0 keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
  expectKemKeyEndpointAndTags('0.9.0'));

test("the check's baseline of 0.9.0 keeps its findings", () => expectBaselineKept('0.9.0'));

test('a review that 0.9.0 has saved still matches its baseline', () => expectReviewKept('0.9.0'));

test('an external key store and a saved run of xks check keep their ciphertexts', () =>
  expectExternalKeysKept('0.9.0'));

test('a record file of 0.9.0 keeps its finding and its permissions, and matches its baseline', () =>
  expectRecordKept('0.9.0'));

test('a home of 0.9.0 keeps its client folders, a revocation and a changed password', async () => {
  await using daemon = unpackHome(join(FOLDER, 'home.tar.gz'));
  const endpoint = (await daemon.up({ port: 0, xksPort: 0 })).endpoints.aws;
  const describeKey = (client: string) =>
    keyspan(['call', 'DescribeKey', '{"KeyId":"alias/seeded"}'], {
      env: { KEYSPAN_CLIENT_DIR: copyClientFolder(client, endpoint) },
    });
  expect(String((await describeKey('kept')).stdout)).toContain('1234abcd');
  expect(await describeKey('revoked')).toMatchObject({
    code: 254,
    stderr: expect.stringContaining('has been revoked'),
  });

  const { code, stdout } = await keyspan(['cloudhsm-cli', 'key', 'list'], {
    home: daemon.home.root,
    env: { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: 'carol:second-password' },
  });
  expect(code, String(stdout)).toBe(0);
});
