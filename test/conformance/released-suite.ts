import { KMS } from '@aws-sdk/client-kms';
import { S3, type GetObjectCommandInput } from '@aws-sdk/client-s3';
import { execFile } from 'node:child_process';
import { createHash, verify, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { CKA, CKO } from '../../src/core/pkcs11.js';
import { P11_DIALECT } from '../../src/protocol/p11/wire.js';
import { awsRequest } from '../support/aws/aws-request.js';
import { keyspan } from '../support/daemon/command.js';
import type { DaemonFixture } from '../support/daemon/daemon-fixture.js';
import { query } from '../support/aws/query-client.js';
import { quickKeyspan } from '../support/daemon/quick-command.js';
import { unpackHome } from '../support/daemon/released-home.js';
import { kemClient } from '../support/pkcs11/kem-client.js';
import { P11Client } from '../support/pkcs11/p11-client.js';
import { template } from '../support/pkcs11/p11-fixture.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

export const VECTORS = join(import.meta.dirname, '../vectors');
const ROOT = { accessKeyId: 'test', secretAccessKey: 'test' };
const run = promisify(execFile);

/**
 * Declares the tests of what every home has since 0.3.0.
 * @returns a function that gives further tests the running home and its AWS endpoint
 */
export function testReleasedHome(release: string): () => { home: string; endpoint: string } {
  const folder = join(VECTORS, `home-${release}`);
  const saved = JSON.parse(readFileSync(join(folder, 'expect.json'), 'utf8'));
  const keyArn = `arn:aws:kms:us-east-1:123456789012:key/${saved.key}`;

  let daemon: DaemonFixture;
  let endpoint: string;
  let s3: S3;

  const configure = (credentials = ROOT) => ({ endpoint, region: 'us-east-1', credentials });

  beforeAll(async () => {
    daemon = unpackHome(join(folder, 'home.tar.gz'));
    endpoint = (await daemon.up({ port: 0, xksPort: 0, pkcs11Profile: 'softhsm' })).endpoints.aws;
    await daemon.allActive();
    s3 = new S3(configure());
  });
  afterAll(async () => {
    s3?.destroy();
    await daemon?.[Symbol.asyncDispose]();
  });

  async function succeed(...command: string[]): Promise<string> {
    const { code, stdout, stderr } = await quickKeyspan(command, { home: daemon.home.root });
    expect(code, stderr).toBe(0);
    return stdout.toString();
  }

  function writeFile(name: string, content: string | Buffer): string {
    const path = join(daemon.home.root, name);
    writeFileSync(path, content);
    return path;
  }

  test('ciphertexts decrypt, and a user keeps the policies of its group', async () => {
    for (const [index, letter] of saved.letters.entries()) {
      const { Plaintext } = await new KMS(configure()).decrypt({
        CiphertextBlob: Buffer.from(letter, 'base64'),
        EncryptionContext: { n: String(index) },
      });
      expect(Buffer.from(Plaintext ?? []).toString()).toBe(`letter ${index}`);
    }
    const group = await query(endpoint, 'iam', 'GetGroup', { GroupName: 'readers' });
    expect(group.all('UserName')).toEqual(['member']);
    const member = new KMS(configure(saved.member));
    const key = { KeyId: saved.key };
    expect((await member.listResourceTags(key)).Tags).not.toHaveLength(0);
    await expect(member.getKeyRotationStatus(key)).rejects.toThrow('not authorized');
  });

  describe('S3', () => {
    async function read(Key: string, more: Partial<GetObjectCommandInput> = {}, client = s3) {
      const { Body, ...fields } = await client.getObject({ Bucket: 'letters', Key, ...more });
      const bytes = Buffer.from((await Body?.transformToByteArray()) ?? []);
      return { ...fields, bytes, text: bytes.toString() };
    }

    test('objects decrypt under each kind of encryption', async () => {
      expect(await read('s3.txt')).toMatchObject({
        text: 'under SSE-S3\n',
        ServerSideEncryption: 'AES256',
        ContentType: 'text/plain',
        Metadata: { to: 'bob' },
        TagCount: 1,
      });
      expect(await read('kms.txt', { ChecksumMode: 'ENABLED' })).toMatchObject({
        text: 'under SSE-KMS\n',
        SSEKMSKeyId: keyArn,
        ChecksumSHA256: createHash('sha256').update('under SSE-KMS\n').digest('base64'),
      });
      expect((await read('managed.txt')).text).toBe('under aws/s3\n');
      const own = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: saved.objects.customerKey };
      expect((await read('own.txt', own)).text).toBe('under SSE-C\n');
    });

    test('a multipart object is readable, and an unfinished upload can be completed', async () => {
      const { bytes, PartsCount } = await read('parts.bin', { PartNumber: 1 });
      expect(PartsCount).toBe(1);
      expect(createHash('sha256').update(bytes).digest('hex')).toBe(saved.objects.multipartSha256);
      await s3.completeMultipartUpload({
        Bucket: 'letters',
        Key: 'unfinished.txt',
        UploadId: saved.objects.upload,
        MultipartUpload: { Parts: [{ PartNumber: 1, ETag: saved.objects.partEtag }] },
      });
      expect((await read('unfinished.txt')).text).toBe(saved.note);
    });

    test('buckets keep their versions, encryption and policy', async () => {
      const Bucket = 'drafts';
      for (const [index, VersionId] of saved.objects.versions.entries()) {
        expect((await read('draft.txt', { Bucket, VersionId })).text).toBe(`draft ${index + 1}\n`);
      }
      await expect(read('draft.txt', { Bucket })).rejects.toMatchObject({ name: 'NoSuchKey' });
      const written = await s3.putObject({ Bucket, Key: 'new', Body: 'new' });
      expect(written).toMatchObject({ SSEKMSKeyId: keyArn, BucketKeyEnabled: true });
      const member = new S3(configure(saved.member));
      expect((await read('s3.txt', {}, member)).text).toBe('under SSE-S3\n');
      await expect(read('managed.txt', {}, member)).rejects.toMatchObject({ name: 'AccessDenied' });
    });
  });

  describe('the cluster in a VPC', () => {
    const { cluster, vpc, addresses, ...files } = saved.network;

    test('keeps its VPC and its addresses', async () => {
      const target = 'BaldrApiService.DescribeClusters';
      const body = { Filters: { clusterIds: [cluster] } };
      const { json } = await awsRequest(endpoint, { target, service: 'cloudhsm', body });
      const [{ State, VpcId, Hsms }] = json.Clusters;
      expect([State, VpcId]).toEqual(['ACTIVE', vpc]);
      expect(Hsms.map(({ EniIp }) => EniIp).sort()).toEqual(addresses);
    });

    test('still enforces mutual TLS, and signs for a client with a certificate', async () => {
      const prefix = join(daemon.home.root, 'opt');
      const login = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: 'bob:Passw0rd-2' };
      const env = { ...process.env, ...login, KEYSPAN_HOME: daemon.home.root };
      const tool = async (name: string, ...args: string[]): Promise<string> =>
        (await run(join(prefix, 'bin', name), args, { env })).stdout;
      const client = async (command: string) =>
        JSON.parse(await tool('cloudhsm-cli', ...command.split(' '))).data;
      await succeed('cloudhsm-client', 'install', '--prefix', prefix);
      writeFile('opt/etc/customerCA.crt', files.customerCa);
      await tool(
        'configure-cli',
        `--cluster-id=${cluster}`,
        `--client-cert-hsm-tls-file=${writeFile('client.pem', files.clientCertificate)}`,
        `--client-key-hsm-tls-file=${writeFile('client.key', files.clientKey)}`,
      );

      const anchors = JSON.stringify(await client('cluster mtls list-trust-anchors'));
      for (const anchor of files.anchors) expect(anchors).toContain(anchor.split('\n')[1]);
      const { signature } = await client(
        'crypto sign rsa-pkcs --key-filter attr.label=v --hash-function sha256 --data aGk=',
      );
      const signed = Buffer.from(signature, 'base64');
      expect(verify('sha256', Buffer.from('hi'), files.publicKey, signed)).toBe(true);
      const bare = ['cloudhsm-cli', 'user', 'list', '--cluster-id', cluster];
      expect((await keyspan(bare, { home: daemon.home.root })).code).toBe(1);
    });
  });

  describe('the tokens of the softhsm profile', () => {
    const decode = (name: string): Buffer => Buffer.from(saved.tokens[name], 'base64');
    let env: Record<string, string>;
    beforeAll(async () => {
      env = { ...process.env, ...JSON.parse(await succeed('env', '--json')) };
    });

    const pkcs11Tool = (args: readonly string[]) =>
      run('pkcs11-tool', ['--module', env['KEYSPAN_PKCS11_MODULE'] ?? '', ...args], { env });

    /** @returns what the command wrote */
    async function use(token: string, command: string, input?: Buffer): Promise<Buffer> {
      const [label = '', pin = ''] = token.split(':');
      const output = writeFile('output', '');
      const files = ['-o', output, ...(input ? ['-i', writeFile('input', input)] : [])];
      await pkcs11Tool(['--token-label', label, '--pin', pin, ...command.split(' '), ...files]);
      return readFileSync(output);
    }

    test('keep their slots and serial numbers', async () => {
      const { stdout } = await pkcs11Tool(['--list-token-slots']);
      for (const line of saved.tokens.slots) expect(stdout).toContain(line);
    });

    test('keep their generated keys', async () => {
      const message = Buffer.from('hi');
      const signature = await use('first:1234', '--sign --id 01 -m SHA256-RSA-PKCS', message);
      const key = { key: decode('rsaPublicKey'), format: 'der', type: 'spki' } as const;
      expect(verify('sha256', message, key, signature)).toBe(true);
      const decrypt = '--decrypt --id 02 -m AES-CBC-PAD --iv 000102030405060708090a0b0c0d0e0f';
      expect(String(await use('first:1234', decrypt, decode('encryptedNote')))).toBe(saved.note);
    });

    test('keep their imported objects and a changed PIN', async () => {
      const certificate = await use('second:3456', '--read-object --type cert --id 03');
      expect(certificate).toEqual(decode('certificate'));
      const digest = createHash('sha256').update('hi').digest();
      const sign = '--sign --id 03 -m ECDSA --signature-format openssl';
      const signature = await use('second:3456', sign, digest);
      const { publicKey } = new X509Certificate(certificate);
      expect(verify('sha256', Buffer.from('hi'), publicKey, signature)).toBe(true);
      const readNote = '--login --read-object --type data --label note';
      expect(String(await use('second:3456', readNote))).toBe(saved.note);
      await expect(use('second:2345', readNote)).rejects.toThrow('CKR_PIN_INCORRECT');
    });
  });

  test('the backup can be imported, and the audit log and the cluster pass their checks', async () => {
    const passphrase = writeFile('passphrase', saved.passphrase);
    await succeed('backup', 'import', join(folder, 'backup.ksb'), '--passphrase-file', passphrase);
    await succeed('audit', 'verify');
    await succeed('cluster', 'check');
  });

  return () => ({ home: daemon.home.root, endpoint });
}

/** Checks what every home has since 0.5.0. */
export async function expectKemKeyEndpointAndTags(release: string): Promise<void> {
  const saved = JSON.parse(readFileSync(join(VECTORS, `home-${release}/expect.json`), 'utf8'));
  await using daemon = unpackHome(join(VECTORS, `home-${release}/home.tar.gz`));
  const endpoint = (await daemon.up({ port: 0, xksPort: 0 })).endpoints.aws;
  await daemon.allActive();
  const endpoints = await query(endpoint, 'ec2', 'DescribeVpcEndpoints', {});
  expect(endpoints.all('vpcEndpointId')).toEqual([saved.network.endpoint]);
  const s3 = new S3({ endpoint, region: 'us-east-1', credentials: ROOT });
  expect((await s3.getBucketTagging({ Bucket: 'drafts' })).TagSet).toMatchObject([
    { Value: 'post' },
  ]);

  await using client = await P11Client.connect(daemon.home.pkcs11Socket, { offer: P11_DIALECT });
  const session = await client.open((await client.slots())[0]);
  await client.login(session, 'alice:Passw0rd-1');
  const wanted = template({ [CKA.CLASS]: CKO.PRIVATE_KEY, [CKA.LABEL]: 'kem' });
  const [key] = await client.find(session, wanted);
  const kem = kemClient({ client, session });
  const secret = await kem.decapsulate(key, Buffer.from(saved.kem.ciphertext, 'base64'));
  expect(await kem.read(secret)).toEqual(Buffer.from(saved.kem.secret, 'base64'));
}

export async function expectBaselineKept(release: string): Promise<void> {
  const baseline = join(VECTORS, `home-${release}/baseline.json`);
  const suite = join(VECTORS, 'home-0.4.0/suite.sh');
  const report = join(temporaryDirectory(), 'report.json');
  const files = [`--baseline=${baseline}`, `--report=${report}`];
  const words = ['check', '--hsms=1', '--softhsm', ...files, '--', 'bash', suite];
  const { code, stderr } = await keyspan(words);
  expect(code, stderr).toBe(0);
  const readSubjects = (path: string): string[] =>
    JSON.parse(readFileSync(path, 'utf8')).findings.map(({ subject }) => subject);
  expect(readSubjects(baseline)).toContain('C_InitToken');
  expect(readSubjects(report)).toEqual(expect.arrayContaining(readSubjects(baseline)));
}
