// @module-tag long
// @module-tag faketime
import { KMS } from '@aws-sdk/client-kms';
import { createHmac } from 'node:crypto';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { query } from '../support/aws/query-client.js';
import { keyspan } from '../support/daemon/command.js';
import type { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { fakeDate } from '../support/faketime.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { expectExternalKeysKept, expectRecordKept, expectReviewKept } from './released-reports.js';
import {
  expectBaselineKept,
  expectKemKeyEndpointAndTags,
  testReleasedHome,
  VECTORS,
} from './released-suite.js';

const RELEASES = [
  '0.9.0',
  '0.10.0',
  '0.11.0',
  '0.12.0',
  '0.13.0',
  '0.14.0',
  '0.15.0',
  '0.16.0',
  '0.17.0',
  '0.18.0',
];
/** A date on which the certificates of all stored client folders are valid. */
const CLIENTS_DATE = '@2030-01-01 00:00:00';
const DESCRIBE_KEY = ['call', 'DescribeKey', '{"KeyId":"alias/seeded"}'];
const LIST_USERS = ['cloudhsm-cli', 'user', 'list'];
const DESCRIBED = { code: 0, output: expect.stringContaining('1234abcd') };
const REVOKED = { code: 254, output: expect.stringContaining('has been revoked') };

/** Runs commands with copies of a release's client folders, which get the endpoint's new port. */
function useClients(release: string, endpoint: string) {
  return async (client: string, command: string[]) => {
    const folder = temporaryDirectory();
    cpSync(join(VECTORS, `home-${release}/clients`, client), folder, { recursive: true });
    const path = join(folder, 'installation.json');
    const installation = JSON.parse(readFileSync(path, 'utf8'));
    writeFileSync(path, JSON.stringify({ ...installation, endpoint }));
    const { code, stdout, stderr } = await keyspan(command, {
      env: { ...fakeDate(CLIENTS_DATE), KEYSPAN_CLIENT_DIR: folder },
    });
    return { code, output: stdout.toString() + stderr };
  };
}

describe.each(RELEASES)('before its certificates expire, a home of %s', (release) => {
  let daemon: DaemonFixture;
  let home: string;
  let endpoint: string;
  let runAs: ReturnType<typeof useClients>;

  beforeAll(async () => {
    daemon = unpackHome(join(VECTORS, `home-${release}/home.tar.gz`));
    const { endpoints } = await daemon.up({ port: 0, xksPort: 0, env: fakeDate(CLIENTS_DATE) });
    await daemon.allActive();
    home = daemon.home.root;
    endpoint = endpoints.aws;
    runAs = useClients(release, endpoint);
  });
  afterAll(() => daemon?.[Symbol.asyncDispose]());

  test('keeps its client folders, a revocation and a changed password', async () => {
    expect(await runAs('kept', DESCRIBE_KEY)).toEqual(DESCRIBED);
    expect(await runAs('revoked', DESCRIBE_KEY)).toEqual(REVOKED);

    const { code, stdout } = await keyspan(['cloudhsm-cli', 'key', 'list'], {
      home,
      env: {
        ...fakeDate(CLIENTS_DATE),
        CLOUDHSM_ROLE: 'crypto-user',
        CLOUDHSM_PIN: 'carol:second-password',
      },
    });
    expect(code, String(stdout)).toBe(0);
  });

  test('ends those folders with their user, until a snapshot brings the user back', async () => {
    const date = new Date((await fetch(`${endpoint}/ping`)).headers.get('date') ?? '');
    await quickKeyspan(['snapshot', 'take', 'named'], { home });
    const names = { UserName: 'seeded', NewUserName: 'renamed' };
    await query(endpoint, 'iam', 'UpdateUser', names, { date });
    expect((await runAs('kept', DESCRIBE_KEY)).output).toContain('has lost its owner');
    await quickKeyspan(['snapshot', 'restore', 'named'], { home });
    expect(await runAs('kept', DESCRIBE_KEY)).toEqual(DESCRIBED);
  });

  if (release === '0.9.0') return;

  test('keeps its KMS-only certificates and its revoked principal', async () => {
    expect(await runAs('kms-only', DESCRIBE_KEY)).toEqual(DESCRIBED);
    expect(await runAs('kept', LIST_USERS)).toMatchObject({ code: 0 });
    expect(await runAs('kms-only', LIST_USERS)).toEqual({
      code: 1,
      output: expect.stringContaining('KMS'),
    });
    expect(await runAs('kms-only-revoked', DESCRIBE_KEY)).toEqual(REVOKED);

    // of the revoked principal's certificates, only the last was issued after the revocation
    expect(await runAs('listed', DESCRIBE_KEY)).toEqual(REVOKED);
    expect(await runAs('unlisted', DESCRIBE_KEY)).toEqual(REVOKED);
    expect(await runAs('later', DESCRIBE_KEY)).toEqual(DESCRIBED);

    const list = async (...options: string[]): Promise<string> =>
      String((await quickKeyspan(['cert', 'list', ...options], { home })).stdout);
    const limited = JSON.parse(await list('--json')).filter(({ kmsOnly }) => kmsOnly);
    expect(limited.map(({ state }) => state).sort()).toEqual(['revoked', 'valid']);
    expect(await list()).toMatch(/unlisted.*\/leaver/);
  });
});

describe.each(RELEASES)('a home of %s', (release) => {
  const getRunning = testReleasedHome(release);

  if (release === '0.9.0' || release === '0.10.0') return;

  test("keeps an imported key in another region, and an AWS-managed key's policy", async () => {
    const saved = JSON.parse(readFileSync(join(VECTORS, `home-${release}/expect.json`), 'utf8'));
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const connect = (region: string) =>
      new KMS({ endpoint: getRunning().endpoint, region, credentials });

    const Message = Buffer.from('hi');
    const { Mac } = await connect('eu-west-1').generateMac({
      KeyId: 'alias/own',
      MacAlgorithm: 'HMAC_SHA_256',
      Message,
    });
    const secret = Buffer.from(saved.importedHmacSecret, 'hex');
    expect(Buffer.from(Mac)).toEqual(createHmac('sha256', secret).update(Message).digest());

    const tags = connect('us-east-1').listResourceTags({ KeyId: saved.managedKey });
    await expect(tags).rejects.toMatchObject({ name: 'AccessDeniedException' });
  });

  if (release === '0.11.0') return;

  test('completes a rotation that was in progress, and decrypts a file from before it', async () => {
    const saved = JSON.parse(readFileSync(join(VECTORS, `home-${release}/expect.json`), 'utf8'));
    const { home, endpoint } = getRunning();
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const kms = new KMS({ endpoint, region: 'us-east-1', credentials });
    await expect
      .poll(() => kms.listKeyRotations({ KeyId: saved.rotating.key }))
      .toMatchObject({ Rotations: [{ RotationType: 'ON_DEMAND' }] });

    const input = Buffer.from(saved.rotating.encryptedNote, 'base64');
    expect(String((await keyspan(['decrypt', '-'], { home, input })).stdout)).toBe(saved.note);
  });

  if (release === '0.12.0') return;

  test('decrypts with a key store whose record has version 3', async () => {
    const saved = JSON.parse(readFileSync(join(VECTORS, `home-${release}/expect.json`), 'utf8'));
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const kms = new KMS({ endpoint: getRunning().endpoint, region: 'us-east-1', credentials });
    const decrypt = async (): Promise<string> => {
      const CiphertextBlob = Buffer.from(saved.keyStoreCiphertext, 'base64');
      return String(Buffer.from((await kms.decrypt({ CiphertextBlob })).Plaintext));
    };
    // the key store connects after the daemon is ready
    await expect.poll(decrypt).toBe('hi');
  });
});

describe.each(RELEASES)('what %s has saved', (release) => {
  test('a home keeps its ML-KEM key, its VPC endpoint and the tags of a bucket', () =>
    expectKemKeyEndpointAndTags(release));

  test("the check's baseline keeps its findings", () => expectBaselineKept(release));

  test('a review still matches its baseline', () => expectReviewKept(release));

  test('an external key store and a saved run of xks check keep their ciphertexts', () =>
    expectExternalKeysKept(release));

  test('a record file keeps its finding and its permissions, and matches its baseline', () =>
    expectRecordKept(release));
});

test.each(RELEASES.slice(1))('a record file of %s keeps its waste', async (release) => {
  const folder = join(VECTORS, `waste-${release}`);
  const report = ['report', folder, '--fail-on-waste'];
  const { code, stdout } = await quickKeyspan(report);
  expect([code, String(stdout)]).toEqual([1, expect.stringContaining('repeated-decrypt')]);
  expect((await quickKeyspan([...report, '--baseline', join(folder, 'baseline.json')])).code).toBe(
    0,
  );
});
