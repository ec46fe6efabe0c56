import { randomBytes } from 'node:crypto';
import { callOperator, callLongRunning } from '../../../src/installation/operator-client.js';
import { CKA, ckrName } from '../../../src/core/pkcs11.js';
import { awsRequest } from '../aws/aws-request.js';
import type { DaemonFixture } from '../daemon/daemon-fixture.js';
import type { RawSocket } from '../daemon/raw-socket.js';
import { P11Client } from '../pkcs11/p11-client.js';
import { P11Error } from '../pkcs11/p11-connection.js';
import { template } from '../pkcs11/p11-fixture.js';
import { query, QueryError, type QueryAnswer, type QueryParams } from '../aws/query-client.js';
import { wrapMaterial } from './wrapped-material.js';

export const PASSWORD = 'a-long-password';
export const OTHER_REGION = 'eu-west-1';
export const DATA = randomBytes(32).toString('base64');
export const ALLOW_ALL = JSON.stringify({
  Version: '2012-10-17',
  Statement: [{ Effect: 'Allow', Action: '*', Resource: '*' }],
});

type Fields = Readonly<Record<string, unknown>>;
type HsmUser = 'admin' | 'alice' | 'bob' | 'dave';

/** The text at a path of an answer. */
const textAt = (answer: unknown, ...path: string[]): string =>
  String(path.reduce((value, name) => (value as Fields)[name], answer));

/**
 * Keys, users and roles for concurrent actions to compete for, and clients of each endpoint. The
 * clients never retry, because a retry would hide an internal error.
 */
export class RaceScene {
  readonly daemon: DaemonFixture;
  readonly #socket: RawSocket;
  readonly #url: string;
  readonly #logins = new Map<HsmUser, string>();
  #adminPassword = '';
  #snapshot = '';
  readonly account: string;
  readonly region: string;
  readonly cluster: string;
  /** KMS keys, and what belongs to them */
  readonly kmsKeys = { plain: '', imported: '', primary: '', grant: '', ciphertext: '' };
  importParams: Fields = {};
  /** references of alice's keys */
  readonly hsmKeys = { aes: '', wrapping: '', wrapped: '' };
  accessKey = '';
  /** alice's application, and its handle of the key `aes` */
  p11!: { readonly client: P11Client; readonly session: number; readonly key: number };

  private constructor(
    daemon: DaemonFixture,
    socket: RawSocket,
    status: Awaited<ReturnType<DaemonFixture['status']>>,
  ) {
    this.daemon = daemon;
    this.#socket = socket;
    this.#url = status.endpoints.aws;
    this.account = status.account;
    this.region = status.region;
    this.cluster = status.cluster.id;
  }

  static async create(daemon: DaemonFixture): Promise<RaceScene> {
    const scene = new RaceScene(daemon, await daemon.socket(), await daemon.status());
    await Promise.all([scene.#createKmsKeys(), scene.#createHsmKeys(), scene.#createPrincipals()]);
    scene.#snapshot = (await callLongRunning(daemon.home, 'SnapshotTake', {})).id;
    return scene;
  }

  /** @throws what is no error of an endpoint */
  static errorCode(error: unknown): string {
    if (error instanceof P11Error) return ckrName(error.rv);
    if (error instanceof Error && 'code' in error) return String(error.code);
    throw error;
  }

  async restore(): Promise<void> {
    await callLongRunning(this.daemon.home, 'SnapshotRestore', { id: this.#snapshot });
  }

  /** Returns to the first state. */
  async reset(): Promise<void> {
    await this.restore();
    // a change of the user ends this login
    await this.hsm('bob', 'UserLogout').catch(() => undefined);
    await this.logIn('bob');
  }

  async #json(target: string, body: object, how: { service: string; region: string }) {
    const { status, json } = await awsRequest(this.#url, { target, body, ...how });
    if (status === 200) return json as Fields;
    throw new QueryError(textAt(json, '__type'), JSON.stringify(json));
  }

  kms(action: string, params: object, region = this.region): Promise<Fields> {
    return this.#json(`TrentService.${action}`, params, { service: 'kms', region });
  }

  cloudhsm(action: string, params: object): Promise<Fields> {
    const how = { service: 'cloudhsm', region: this.region };
    return this.#json(`BaldrApiService.${action}`, params, how);
  }

  iam(action: string, params: QueryParams): Promise<QueryAnswer> {
    return query(this.#url, 'iam', action, params);
  }

  async #call(action: string, params: object): Promise<Fields> {
    const { result = {}, error } = await this.#socket.call(action, params);
    this.#socket.received.splice(0, this.#socket.received.length - 16);
    if (error) throw new QueryError(error.code, error.message);
    return result;
  }

  hsm(user: HsmUser, action: string, params: object = {}): Promise<Fields> {
    return this.#call(action, { session: this.#logins.get(user), ...params });
  }

  async logIn(username: HsmUser): Promise<void> {
    const [role, password] =
      username === 'admin' ? ['admin', this.#adminPassword] : ['crypto-user', PASSWORD];
    const login = await this.#call('UserLogin', { username, role, password });
    this.#logins.set(username, textAt(login, 'session'));
  }

  async #createKmsKeys(): Promise<void> {
    const keys = this.kmsKeys;
    const create = async (params: object): Promise<string> =>
      textAt(await this.kms('CreateKey', params), 'KeyMetadata', 'KeyId');
    const KeyId = (keys.plain = await create({}));
    await this.kms('CreateAlias', { AliasName: 'alias/old', TargetKeyId: KeyId });
    const grant = { KeyId, GranteePrincipal: this.arn('root'), Operations: ['Encrypt'] };
    keys.grant = textAt(await this.kms('CreateGrant', grant), 'GrantId');
    const encrypted = await this.kms('Encrypt', { KeyId, Plaintext: DATA });
    keys.ciphertext = textAt(encrypted, 'CiphertextBlob');
    keys.primary = await create({ MultiRegion: true });
    await this.kms('ReplicateKey', { KeyId: keys.primary, ReplicaRegion: OTHER_REGION });
    keys.imported = await create({ Origin: 'EXTERNAL' });
    const WrappingAlgorithm = 'RSAES_OAEP_SHA_256';
    const wrapping = { KeyId: keys.imported, WrappingAlgorithm, WrappingKeySpec: 'RSA_2048' };
    const { PublicKey, ImportToken } = await this.kms('GetParametersForImport', wrapping);
    const publicKey = Buffer.from(String(PublicKey), 'base64');
    const material = wrapMaterial(publicKey, WrappingAlgorithm, randomBytes(32));
    this.importParams = {
      KeyId: keys.imported,
      ImportToken,
      EncryptedKeyMaterial: material.toString('base64'),
      ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
    };
    await this.kms('ImportKeyMaterial', this.importParams);
  }

  async #createHsmKeys(): Promise<void> {
    const keys = this.hsmKeys;
    const { home } = this.daemon;
    this.#adminPassword = (await callOperator(home, 'Credentials')).admin?.password ?? '';
    await this.logIn('admin');
    for (const username of ['alice', 'bob', 'dave'] as const) {
      await this.hsm('admin', 'UserCreate', { username, role: 'crypto-user', password: PASSWORD });
      await this.logIn(username);
    }
    const attributes = { encrypt: true, wrap: true, unwrap: true };
    for (const label of ['aes', 'wrapping'] as const) {
      const params = { spec: { type: 'aes', length: 32 }, key: { label, attributes } };
      const made = await this.hsm('alice', 'KeyGenerate', { ...params, share: ['bob'] });
      keys[label] = textAt(made, 'key', 'key-reference');
    }
    const wrap = { payload: keys.aes, wrapping: keys.wrapping, mechanism: { name: 'aes-no-pad' } };
    keys.wrapped = textAt(await this.hsm('alice', 'KeyWrap', wrap), 'data');
    const client = await P11Client.connect(home.pkcs11Socket);
    const session = await client.open((await client.slots())[0] ?? 0);
    await client.login(session, `alice:${PASSWORD}`);
    const [key = 0] = await client.find(session, template({ [CKA.LABEL]: 'aes' }));
    this.p11 = { client, session, key };
  }

  /** The ARN of an IAM resource of the account. */
  arn(resource: string): string {
    return `arn:aws:iam::${this.account}:${resource}`;
  }

  get trustPolicy(): string {
    const Principal = { AWS: this.arn('root') };
    const Statement = [{ Effect: 'Allow', Action: 'sts:AssumeRole', Principal }];
    return JSON.stringify({ Version: '2012-10-17', Statement });
  }

  async #createPrincipals(): Promise<void> {
    for (const UserName of ['old', 'keyed']) await this.iam('CreateUser', { UserName });
    this.accessKey = (await this.iam('CreateAccessKey', { UserName: 'keyed' })).one('AccessKeyId');
    await this.iam('CreateRole', { RoleName: 'old', AssumeRolePolicyDocument: this.trustPolicy });
    await this.iam('CreatePolicy', { PolicyName: 'old', PolicyDocument: ALLOW_ALL });
  }
}
