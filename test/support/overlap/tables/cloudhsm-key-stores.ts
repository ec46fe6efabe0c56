import { activateCluster, createCluster } from '../customer-cluster.js';
import { Endpoints } from '../endpoints.js';
import { HoldingDaemon } from '../holding-daemon.js';
import {
  CONNECT,
  CREATE_KEY,
  DECRYPT,
  DISCONNECT,
  ENCRYPT,
  KeyStoreScene,
  RENAME,
  WHILE_CONNECTING,
} from '../key-store-scene.js';
import { change, refusedAlone, sequence, type Operation, type Table } from '../operations.js';
import { RESTORE, TAKE_SNAPSHOT } from '../saved-states.js';

const ADMIN = { username: 'admin', role: 'admin', password: 'changeme-please' };
const KMS_USER = { username: 'kmsuser', role: 'crypto-user', password: 'kmsPswd1' };

/** A key store in a customer's cluster with two HSMs. */
export class CloudHsmScene extends KeyStoreScene {
  #cluster = '';

  static async open(): Promise<CloudHsmScene> {
    const daemon = await HoldingDaemon.start({ cluster: false });
    const scene = new CloudHsmScene(daemon, await Endpoints.open(daemon.fixture));
    const cluster = (scene.#cluster = await createCluster(scene.endpoints));
    const trustAnchor = await activateCluster(scene.endpoints, cluster, ADMIN.password);
    await scene.endpoints.operate('HsmAdd', { cluster });
    await scene.#changeKmsUser('UserCreate');
    await scene.createStore({
      CustomKeyStoreName: 'ours',
      CloudHsmClusterId: cluster,
      TrustAnchorCertificate: trustAnchor,
      KeyStorePassword: KMS_USER.password,
    });
    return scene;
  }

  describeKey(): object {
    return { Origin: 'AWS_CLOUDHSM' };
  }

  protected async resetSettings(): Promise<void> {
    await this.#changeKmsUser('UserChangePassword');
    const settings = { NewCustomKeyStoreName: 'ours', KeyStorePassword: KMS_USER.password };
    await this.onStore('UpdateCustomKeyStore', settings);
  }

  protected async describeBackend(): Promise<object> {
    const { users } = await this.endpoints.operate('UserList', { cluster: this.#cluster });
    return { users, ...(await this.endpoints.describeTokens(this.#cluster)) };
  }

  async #changeKmsUser(action: string): Promise<void> {
    const { session } = await this.endpoints.operate('UserLogin', {
      cluster: this.#cluster,
      ...ADMIN,
    });
    await this.endpoints.operate(action, { session, ...KMS_USER });
    await this.endpoints.operate('UserLogout', { session });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.daemon[Symbol.asyncDispose]();
  }
}

const RANDOM: Operation<CloudHsmScene> = {
  ...change('GenerateRandom', (scene) => scene.onStore('GenerateRandom', { NumberOfBytes: 16 })),
  isReadOnly: true,
};

const CONNECTED_STORE: Table<CloudHsmScene> = {
  name: 'a connected store',
  operations: [ENCRYPT, DECRYPT, RANDOM, CREATE_KEY, DISCONNECT, TAKE_SNAPSHOT, RESTORE],
};

const WRONG_PASSWORD: Operation<CloudHsmScene> = change(
  'set a wrong password',
  (scene) => scene.onStore('UpdateCustomKeyStore', { KeyStorePassword: 'a-wrong-one' }),
  WHILE_CONNECTING,
);

const DISCONNECTED_STORE: Table<CloudHsmScene> = {
  name: 'a disconnected store',
  prepare: (scene) => scene.disconnect(),
  operations: [
    CONNECT,
    refusedAlone(DISCONNECT),
    WRONG_PASSWORD,
    RENAME,
    refusedAlone(sequence(DISCONNECT, CONNECT)),
  ],
};

export const CLOUDHSM_STORE_TABLES = [CONNECTED_STORE, DISCONNECTED_STORE];
