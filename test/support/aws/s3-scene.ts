import { KMS } from '@aws-sdk/client-kms';
import { S3, type S3ClientConfig } from '@aws-sdk/client-s3';
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { callOperator } from '../../../src/installation/operator-client.js';
import type { OperatorAction, OperatorResults } from '../../../src/protocol/keyspan/operator.js';
import { wire, type AwsResponse } from './aws-request.js';
import { DaemonFixture, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { signedHeaders, type SigningOptions } from './sigv4-signer.js';

export const ACCOUNT = '123456789012';
export const OTHER_ACCOUNT = '444455556666';
export const MIB = 1 << 20;

export const policy = (...Statement: object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement });
export const allow = (Action: string | string[], rest: object = { Resource: '*' }): object => ({
  Effect: 'Allow',
  Action,
  ...rest,
});

const user = (name: string, ...actions: string[]): object => ({
  name,
  accessKeys: [{ id: name, secret: name }],
  policies: actions.length > 0 ? { own: policy(allow(actions)) } : {},
});

/** Each user's access key and secret are its name. */
const ACCOUNTS = {
  [ACCOUNT]: { users: [user('alice', 's3:*'), user('nobody')] },
  [OTHER_ACCOUNT]: { users: [user('stranger', 's3:*', 'kms:*')] },
};
export const USERS = {
  /** may do anything in S3, and nothing in KMS */
  alice: `arn:aws:iam::${ACCOUNT}:user/alice`,
  nobody: `arn:aws:iam::${ACCOUNT}:user/nobody`,
  /** may do anything that the first account allows */
  stranger: `arn:aws:iam::${OTHER_ACCOUNT}:user/stranger`,
};
type User = keyof typeof USERS | 'test';

export interface RawRequest extends SigningOptions {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
}

/** A daemon with a few users, and AWS's own clients for it. */
export class S3Scene implements AsyncDisposable {
  readonly daemon = DaemonFixture.prepare();
  options: FixtureOptions = {};
  url = '';
  /** as the account's root */
  s3!: S3;
  kms!: KMS;
  readonly #clients: { destroy(): void }[] = [];

  static async open(options: FixtureOptions = {}, seed: object = {}): Promise<S3Scene> {
    const scene = new S3Scene();
    const path = scene.daemon.writeSeed({ accounts: ACCOUNTS, ...seed });
    scene.options = { hsms: 1, port: 0, seed: path, ...options };
    try {
      await scene.start();
      return scene;
    } catch (error) {
      await scene[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Starts the daemon, also after it was stopped or killed. */
  async start(): Promise<void> {
    await this.daemon.up(this.options);
    await this.connect();
  }

  async connect(): Promise<void> {
    this.url = (await this.operate('Status')).endpoints.aws ?? '';
    this.s3 = this.as('test');
    this.kms = this.kmsAs('test');
  }

  as(name: User, config: S3ClientConfig = {}): S3 {
    return this.#keep(new S3({ ...this.#configure(name), ...config }));
  }

  kmsAs(name: User): KMS {
    return this.#keep(new KMS(this.#configure(name)));
  }

  operate<A extends OperatorAction>(action: A, params: object = {}): Promise<OperatorResults[A]> {
    return callOperator(this.daemon.home, action, params);
  }

  /** Creates a bucket with a new name. */
  async bucket(settings: { versioning?: true; allowsSseC?: true } = {}): Promise<string> {
    const Bucket = `bucket-${randomBytes(4).toString('hex')}`;
    await this.s3.createBucket({ Bucket });
    if (settings.versioning) {
      await this.s3.putBucketVersioning({ Bucket, VersioningConfiguration: { Status: 'Enabled' } });
    }
    if (settings.allowsSseC) {
      const Rules = [{ BlockedEncryptionTypes: { EncryptionType: ['NONE' as const] } }];
      await this.s3.putBucketEncryption({ Bucket, ServerSideEncryptionConfiguration: { Rules } });
    }
    return Bucket;
  }

  /** Creates a KMS key that also has these statements in its policy. */
  async key(...statements: object[]): Promise<string> {
    const root = allow('kms:*', { Principal: { AWS: ACCOUNT }, Resource: '*' });
    const { KeyMetadata } = await this.kms.createKey({ Policy: policy(root, ...statements) });
    return KeyMetadata?.Arn ?? '';
  }

  /** The paths of all object files. */
  files(directory = this.daemon.home.objects): string[] {
    const folders = existsSync(directory) ? readdirSync(directory) : [];
    return folders
      .flatMap((one) => readdirSync(join(directory, one)).map((name) => join(directory, one, name)))
      .sort();
  }

  /** Runs `work`, and returns the files that it has added. */
  async newFiles(work: () => Promise<unknown>): Promise<string[]> {
    const before = this.files();
    await work();
    return this.files().filter((path) => !before.includes(path));
  }

  /** The audit records so far. */
  async audit(): Promise<Record<string, never>[]> {
    const text = await this.daemon.auditLog();
    const lines = text.split('\n').slice(0, -1);
    return lines.map((line) => JSON.parse(line) as Record<string, never>);
  }

  /** The headers of a request that no SDK would send, signed by the SDK's signer. */
  sign(line: string, { headers = {}, body = '', ...options }: RawRequest = {}) {
    const [method = '', path = '', search] = line.split(/[ ?]/);
    const query = Object.fromEntries(new URLSearchParams(search));
    const all = { host: new URL(this.url).host, ...headers };
    return signedHeaders(
      { method, path, query, headers: all, body },
      { service: 's3', ...options },
    );
  }

  /** @param line the method and the target, such as `GET /bucket?acl` */
  async raw(line: string, request: RawRequest = {}): Promise<AwsResponse & { code?: string }> {
    const [method, target] = line.split(' ');
    const headers = await this.sign(line, request);
    const response = await wire(this.url + target, { method, headers, body: request.body });
    return { ...response, code: /<Code>(.*?)</.exec(response.text)?.[1] };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const client of this.#clients) client.destroy();
    await this.daemon[Symbol.asyncDispose]();
  }

  #configure(name: User) {
    const credentials = { accessKeyId: name, secretAccessKey: name };
    return { endpoint: this.url, region: 'us-east-1', credentials, maxAttempts: 1 };
  }

  #keep<T extends { destroy(): void }>(client: T): T {
    this.#clients.push(client);
    return client;
  }
}

/** `STATUS CODE: MESSAGE` of a failed request, or `ok`. */
export function outcome(request: Promise<unknown>): Promise<string> {
  type Failure = Error & { Code?: string; $metadata?: { httpStatusCode?: number } };
  return request.then(
    (result) => {
      (result as { Body?: { destroy(): void } }).Body?.destroy();
      return 'ok';
    },
    ({ $metadata, Code, name, message }: Failure) =>
      `${$metadata?.httpStatusCode} ${Code ?? name}: ${message}`,
  );
}

type Download = Promise<{ Body?: { transformToByteArray(): Promise<Uint8Array> } }>;

export const bytesOf = async (download: Download): Promise<Buffer> =>
  Buffer.from((await (await download).Body?.transformToByteArray()) ?? []);
export const textOf = async (download: Download): Promise<string> =>
  (await bytesOf(download)).toString();

export const md5 = (data: string | Uint8Array, encoding: 'hex' | 'base64' = 'hex'): string =>
  createHash('md5').update(data).digest(encoding);

/** The parameters of SSE-C with a new key. */
export function customerKey(key = randomBytes(32)) {
  const SSECustomerKey = key.toString('base64');
  return { SSECustomerAlgorithm: 'AES256', SSECustomerKey, SSECustomerKeyMD5: md5(key, 'base64') };
}

export const withKms = (SSEKMSKeyId?: string) =>
  ({ ServerSideEncryption: 'aws:kms', SSEKMSKeyId }) as const;

/** Uploads parts, and returns the request that completes the upload. */
export async function uploadParts(
  s3: S3,
  object: Parameters<S3['createMultipartUpload']>[0],
  bodies: readonly (string | Buffer)[],
) {
  const { Bucket, Key, ChecksumAlgorithm } = object;
  const { SSECustomerAlgorithm, SSECustomerKey, SSECustomerKeyMD5 } = object;
  const { UploadId } = await s3.createMultipartUpload(object);
  const upload = { Bucket, Key, UploadId, SSECustomerAlgorithm, SSECustomerKey, SSECustomerKeyMD5 };
  const Parts = await Promise.all(
    bodies.map(async (Body, at) => {
      const PartNumber = at + 1;
      const part = await s3.uploadPart({ ...upload, PartNumber, Body, ChecksumAlgorithm });
      const field = `Checksum${ChecksumAlgorithm}` as 'ChecksumCRC32';
      return { PartNumber, ETag: part.ETag, [field]: part[field] };
    }),
  );
  return { ...upload, MultipartUpload: { Parts } };
}
