import type { AwsRuleId } from '../../../src/protocol/rules/aws-rules.js';
import type { WholeReport } from '../../../src/verdicts/check/report.js';
import { DaemonFixture, type FixtureOptions } from '../daemon/daemon-fixture.js';
import { awsRequest, wire } from './aws-request.js';
import { query, QueryAnswer, QueryError, type QueryParams } from './query-client.js';
import { allow, policy } from './s3-scene.js';
import { signedHeaders, type SigningOptions } from './sigv4-signer.js';
import { readCheck, startCheck } from '../daemon/records.js';

/** In GovCloud, requests can also break the rules about partitions. */
const REGION = 'us-gov-west-1';
const TARGETS = { kms: 'TrentService', cloudhsm: 'BaldrApiService', logs: 'Logs_20140328' };

/** The rules that only `--enforce` enforces. The tests do not take this from the product. */
export const OPT_IN_RULES: readonly AwsRuleId[] = [
  'key-policy-principal',
  'grant-principal',
  'trust-policy-principal',
  'bucket-policy-principal',
  'multi-region-permission',
  'cluster-permission',
  'cluster-subnet',
  'parameter-partition',
];

/** An installation in which each test has an account of its own. */
export class RuleScene implements AsyncDisposable {
  readonly daemon = DaemonFixture.prepare();
  url = '';
  #lastAccount = 100_000_000_000;

  async start(options: FixtureOptions = {}): Promise<void> {
    const usual = { hsms: 1, port: 0, auth: 'any', region: REGION };
    this.url = (await this.daemon.up({ ...usual, ...options })).endpoints.aws ?? '';
  }

  /** Starts a new check, and returns the root of a new account. */
  async begin(): Promise<Actor> {
    await startCheck(this.daemon.home);
    const account = String((this.#lastAccount += 1));
    return new Actor(this, account, { accessKeyId: account, region: REGION });
  }

  report(): Promise<WholeReport> {
    return readCheck(this.daemon.home);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}

/** `ok`, or the code and the message of AWS's error. */
export const settle = (request: Promise<unknown>): Promise<string> =>
  request.then(
    () => 'ok',
    (error: unknown) => {
      if (error instanceof QueryError) return `${error.code}: ${error.message}`;
      throw error;
    },
  );

/** A caller whose requests throw a QueryError if they fail. */
export class Actor {
  readonly account: string;
  readonly #scene: Pick<RuleScene, 'url'>;
  readonly #who: SigningOptions;

  constructor(scene: Pick<RuleScene, 'url'>, account: string, who: SigningOptions) {
    this.#scene = scene;
    this.account = account;
    this.#who = who;
  }

  in(region: string): Actor {
    return new Actor(this.#scene, this.account, { ...this.#who, region });
  }

  /** The same account's caller with another access key. */
  withKey(key: SigningOptions): Actor {
    return new Actor(this.#scene, this.account, { region: REGION, ...key });
  }

  arn(resource: string, partition = 'aws-us-gov'): string {
    return `arn:${partition}:iam::${this.account}:${resource}`;
  }

  async json<T>(service: keyof typeof TARGETS, action: string, body: object): Promise<T> {
    const request = { ...this.#who, service, target: `${TARGETS[service]}.${action}`, body };
    const { status, json } = await awsRequest(this.#scene.url, request);
    if (status === 200) return json as T;
    const { __type, message, Message } = json as Record<string, string>;
    throw new QueryError(__type ?? '', message ?? Message ?? '');
  }

  kms<T = Record<string, string>>(action: string, params: object): Promise<T> {
    return this.json('kms', action, params);
  }

  iam(action: string, params: QueryParams): Promise<QueryAnswer> {
    return query(this.#scene.url, 'iam', action, params, this.#who);
  }

  /** Sends a request about the account's bucket. */
  async s3(method: string, setting = '', body = '', more = {}): Promise<string> {
    const { url } = this.#scene;
    const path = `/b${this.account}`;
    const request = { method, path, headers: { host: new URL(url).host, ...more }, body };
    const signed = { ...request, query: setting ? { [setting]: '' } : {} };
    const headers = await signedHeaders(signed, { ...this.#who, service: 's3' });
    const { status, text } = await wire(`${url}${path}?${setting}`, { method, headers, body });
    if (status < 300) return text;
    const answer = new QueryAnswer(text);
    throw new QueryError(answer.one('Code'), answer.one('Message'));
  }

  createBucket(headers = {}): Promise<string> {
    const place = `<LocationConstraint>${REGION}</LocationConstraint>`;
    const body = `<CreateBucketConfiguration>${place}</CreateBucketConfiguration>`;
    return this.s3('PUT', '', body, headers);
  }

  shareBucket(AWS: string, partition = 'aws-us-gov'): Promise<string> {
    const Resource = `arn:${partition}:s3:::b${this.account}`;
    return this.s3(
      'PUT',
      'policy',
      policy(allow('s3:ListBucket', { Principal: { AWS }, Resource })),
    );
  }

  keyPolicy(...principals: string[]): string {
    const AWS = [this.account, ...principals];
    return policy(allow('kms:*', { Principal: { AWS }, Resource: '*' }));
  }

  async createKey(params: object = {}): Promise<string> {
    return (await this.kms<{ KeyMetadata: { Arn: string } }>('CreateKey', params)).KeyMetadata.Arn;
  }

  grant(KeyId: string, GranteePrincipal: string, more = {}): Promise<Record<string, string>> {
    return this.kms('CreateGrant', { KeyId, GranteePrincipal, Operations: ['Encrypt'], ...more });
  }

  encrypt(KeyId: string): Promise<unknown> {
    return this.kms('Encrypt', { KeyId, Plaintext: 'aGk=' });
  }

  /** @returns its unique id */
  async createRole(RoleName: string, ...trusted: string[]): Promise<string> {
    const Principal = { AWS: [this.account, ...trusted] };
    const AssumeRolePolicyDocument = policy(allow('sts:AssumeRole', { Principal }));
    return (await this.iam('CreateRole', { RoleName, AssumeRolePolicyDocument })).one('RoleId');
  }

  async createUser(UserName: string): Promise<Actor> {
    await this.iam('CreateUser', { UserName });
    const key = await this.iam('CreateAccessKey', { UserName });
    return this.withKey({
      accessKeyId: key.one('AccessKeyId'),
      secretAccessKey: key.one('SecretAccessKey'),
    });
  }

  async recreate(RoleName: string): Promise<Actor> {
    await this.iam('DeleteRole', { RoleName });
    await this.createRole(RoleName);
    return await this.assume(RoleName);
  }

  permit(RoleName: string, ...statements: object[]): Promise<unknown> {
    const PolicyDocument = policy(...statements);
    return this.iam('PutRolePolicy', { RoleName, PolicyName: 'own', PolicyDocument });
  }

  async assume(role: string): Promise<Actor> {
    return this.withKey(await this.requestSession(role));
  }

  async requestSession(role: string) {
    const params = { RoleArn: this.arn(`role/${role}`), RoleSessionName: 'job' };
    const answer = await query(this.#scene.url, 'sts', 'AssumeRole', params, this.#who);
    return {
      accessKeyId: answer.one('AccessKeyId'),
      secretAccessKey: answer.one('SecretAccessKey'),
      sessionToken: answer.one('SessionToken'),
    };
  }
}

/** An account with a bucket, the role `app`, and a key that has the default policy. */
export async function prepare(scene: RuleScene) {
  const root = await scene.begin();
  const [KeyId, id] = await Promise.all([
    root.createKey(),
    root.createRole('app'),
    root.createBucket(),
  ]);
  const share = (...principals: string[]): Promise<unknown> =>
    root.kms('PutKeyPolicy', { KeyId, Policy: root.keyPolicy(...principals) });
  const [app, absent] = [root.arn('role/app'), root.arn('role/absent')];
  return { root, KeyId, share, id, app, absent, home: scene.daemon.home };
}
export type Story = (account: Awaited<ReturnType<typeof prepare>>) => Promise<unknown>;
