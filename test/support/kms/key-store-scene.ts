import * as kms from '@aws-sdk/client-kms';
import { callOperator } from '../../../src/installation/operator-client.js';
import { LIMITS } from '../../../src/core/limits.js';
import type { DaemonOptions } from '../../../src/settings/flags.js';
import type { OperatorAction, OperatorResults } from '../../../src/protocol/keyspan/operator.js';
import { CloudHsmAccount, REGION, type AccountOptions } from '../aws/cloudhsm-account.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { SINGLE_ATTEMPT } from '../aws/single-attempt.js';

export const ADMIN_PASSWORD = 'changeme-please';
export const KMS_PASSWORD = 'kmsPswd1';
const ADMIN = { username: 'admin', role: 'admin', password: ADMIN_PASSWORD } as const;
const KMS_USER = { username: 'kmsuser', role: 'crypto-user' } as const;

/** Waits until a store's state is no longer CONNECTING. */
export const connectionEnd = (read: () => Promise<string>): Promise<string> =>
  eventually(async () => {
    const state = await read();
    return state === 'CONNECTING' ? undefined : state;
  }, 'the connection succeeds or fails');

/** A customer's cluster with two HSMs, to back custom key stores. */
export class KeyStoreScene implements AsyncDisposable {
  readonly account: CloudHsmAccount;
  cluster = '';
  trustAnchor = '';
  client: kms.KMSClient;

  private constructor(account: CloudHsmAccount) {
    this.account = account;
    this.client = new kms.KMSClient({});
  }

  /** @param createSubnets creates the cluster's subnets in EC2; by default they are made up */
  static async open(
    options: AccountOptions = {},
    createSubnets?: (account: CloudHsmAccount) => Promise<string[]>,
  ): Promise<KeyStoreScene> {
    const scene = new KeyStoreScene(await CloudHsmAccount.open(options));
    try {
      scene.connectClient();
      const SubnetIds = await createSubnets?.(scene.account);
      const { ClusterId = '' } = await scene.account.create(SubnetIds && { SubnetIds });
      scene.cluster = ClusterId;
      await scene.account.createHsm(ClusterId);
      scene.trustAnchor = await scene.account.initialize(ClusterId);
      await scene.account.activate(ClusterId, ADMIN_PASSWORD);
      await scene.account.createHsm(ClusterId, { AvailabilityZone: `${REGION}b` });
      await scene.account.active(ClusterId, 2);
      await scene.asAdmin('UserCreate', { ...KMS_USER, password: KMS_PASSWORD });
      return scene;
    } catch (error) {
      await scene[Symbol.asyncDispose]();
      throw error;
    }
  }

  /** Gives a restored cluster an HSM in each of two zones. */
  async fill(ClusterId: string): Promise<void> {
    await this.account.createHsm(ClusterId);
    await this.account.active(ClusterId, 1);
    await this.account.createHsm(ClusterId, { AvailabilityZone: `${REGION}b` });
    await this.account.active(ClusterId, 2);
  }

  connectClient(): void {
    this.client.destroy();
    const credentials = { accessKeyId: 'test', secretAccessKey: 'test' };
    const endpoint = this.account.url;
    this.client = new kms.KMSClient({ endpoint, region: REGION, credentials, ...SINGLE_ATTEMPT });
  }

  operate<A extends OperatorAction>(action: A, params: object = {}): Promise<OperatorResults[A]> {
    return callOperator(this.account.daemon.home, action, params, LIMITS.operator_timeout_ms);
  }

  /**
   * Logs an HSM user in.
   * @returns the session
   */
  async login(user: object): Promise<string> {
    return (await this.operate('UserLogin', { cluster: this.cluster, ...user })).session;
  }

  async asAdmin(action: OperatorAction, params: object): Promise<void> {
    const session = await this.login(ADMIN);
    await this.operate(action, { session, ...params });
    await this.operate('UserLogout', { session });
  }

  /** Has the admin set the password of kmsuser to a known value. */
  async resetPassword(password = KMS_PASSWORD): Promise<void> {
    await this.asAdmin('UserChangePassword', { ...KMS_USER, password });
  }

  loginAsKmsUser(password = KMS_PASSWORD): Promise<string> {
    return this.login({ ...KMS_USER, password });
  }

  async create(params: Partial<kms.CreateCustomKeyStoreCommandInput> = {}): Promise<string> {
    const input = {
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: this.cluster,
      TrustAnchorCertificate: this.trustAnchor,
      KeyStorePassword: KMS_PASSWORD,
      ...params,
    };
    const made = await this.client.send(new kms.CreateCustomKeyStoreCommand(input));
    return made.CustomKeyStoreId ?? '';
  }

  /** The store's connection state and error code. */
  async state(CustomKeyStoreId: string): Promise<string> {
    const command = new kms.DescribeCustomKeyStoresCommand({ CustomKeyStoreId });
    const { CustomKeyStores: [store] = [] } = await this.client.send(command);
    return [store?.ConnectionState, store?.ConnectionErrorCode].filter(Boolean).join(' ');
  }

  /**
   * Connects a store.
   * @returns the resulting state and error code
   */
  async connect(CustomKeyStoreId: string): Promise<string> {
    await this.client.send(new kms.ConnectCustomKeyStoreCommand({ CustomKeyStoreId }));
    return await this.settled(CustomKeyStoreId);
  }

  async settled(id: string): Promise<string> {
    return await connectionEnd(() => this.state(id));
  }

  async disconnect(CustomKeyStoreId: string): Promise<void> {
    await this.client.send(new kms.DisconnectCustomKeyStoreCommand({ CustomKeyStoreId }));
  }

  async createKey(CustomKeyStoreId: string): Promise<kms.KeyMetadata> {
    const input = { CustomKeyStoreId, Origin: 'AWS_CLOUDHSM' } as const;
    const { KeyMetadata } = await this.client.send(new kms.CreateKeyCommand(input));
    if (!KeyMetadata) throw new Error('no metadata');
    return KeyMetadata;
  }

  async encrypt(
    KeyId: string | undefined,
    Plaintext = Buffer.from('dear bob'),
  ): Promise<Uint8Array> {
    const answer = await this.client.send(new kms.EncryptCommand({ KeyId, Plaintext }));
    return answer.CiphertextBlob ?? new Uint8Array();
  }

  async decrypt(CiphertextBlob: Uint8Array): Promise<string> {
    const { Plaintext } = await this.client.send(new kms.DecryptCommand({ CiphertextBlob }));
    return Buffer.from(Plaintext ?? []).toString();
  }

  /** Restarts the daemon. */
  async restart(options: DaemonOptions = {}): Promise<void> {
    await this.account.daemon.down();
    await this.account.up(options);
    this.connectClient();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.destroy();
    await this.account[Symbol.asyncDispose]();
  }
}
