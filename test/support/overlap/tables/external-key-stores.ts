import { Endpoints, type Answer } from '../endpoints.js';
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
import {
  capture,
  change,
  refusedAlone,
  sequence,
  type Operation,
  type Table,
  type Traits,
} from '../operations.js';
import { RESTORE } from '../saved-states.js';
import { CREDENTIALS } from '../../xks/proxy-guards.js';
import { sendJson, tlsText, XksProxy } from '../../xks/xks-proxy.js';

const toCredential = ([AccessKeyId, RawSecretAccessKey]: readonly string[]): object => ({
  XksProxyAuthenticationCredential: { AccessKeyId, RawSecretAccessKey },
});

/** Two proxies of one key manager. Both accept two credentials. */
export class ExternalScene extends KeyStoreScene implements AsyncDisposable {
  proxies: XksProxy[] = [];
  /** the id of a second store, for the table that prepares one */
  spareId = '';

  static async open(): Promise<ExternalScene> {
    const settings = { keyStoreCa: 'proxy-ca.pem', keyStoreTimeoutMs: 10_000 };
    const daemon = await HoldingDaemon.start({
      hsms: 1,
      settings,
      files: { 'proxy-ca.pem': tlsText().ca },
    });
    const scene = new ExternalScene(daemon, await Endpoints.open(daemon.fixture));
    const [first, second] = (scene.proxies = [await XksProxy.start(), await XksProxy.start()]);
    for (const id of ['old', 'new']) second.keys.set(id, first.addKey(id));
    await scene.createStore(first.keyStoreParams);
    return scene;
  }

  describeKey(XksKeyId: string): object {
    return { Origin: 'EXTERNAL_KEY_STORE', XksKeyId };
  }

  createSpare(): Promise<Answer> {
    const params = { ...this.proxies[1].keyStoreParams, CustomKeyStoreName: 'spare' };
    return this.endpoints.kms('CreateCustomKeyStore', params);
  }

  async listSpares(): Promise<Answer[]> {
    const { CustomKeyStores } = await this.endpoints.kms('DescribeCustomKeyStores');
    return CustomKeyStores.filter((store: Answer) => store.CustomKeyStoreId !== this.storeId);
  }

  protected async resetSettings(): Promise<void> {
    for (const { CustomKeyStoreId } of await this.listSpares()) {
      await capture(this.onStore('DisconnectCustomKeyStore', { CustomKeyStoreId }));
      await this.onStore('DeleteCustomKeyStore', { CustomKeyStoreId });
    }
    this.proxies[0].fault = undefined;
    await this.onStore('UpdateCustomKeyStore', {
      NewCustomKeyStoreName: 'theirs',
      XksProxyUriEndpoint: this.proxies[0].endpoint,
      ...toCredential(CREDENTIALS[0]),
    });
  }

  protected async describeBackend({ XksProxyConfiguration }: Answer): Promise<object> {
    const { AccessKeyId, UriEndpoint } = XksProxyConfiguration;
    return { AccessKeyId, UriEndpoint };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.daemon[Symbol.asyncDispose]();
    for (const proxy of this.proxies) await proxy[Symbol.asyncDispose]();
  }
}

const ROTATE: Operation<ExternalScene> = change(
  'rotate the credential',
  (scene) => scene.onStore('UpdateCustomKeyStore', toCredential(CREDENTIALS[1])),
  WHILE_CONNECTING,
);
const MOVE: Operation<ExternalScene> = change(
  'move to the other proxy',
  (scene) =>
    scene.onStore('UpdateCustomKeyStore', { XksProxyUriEndpoint: scene.proxies[1].endpoint }),
  WHILE_CONNECTING,
);

const CONNECTED_STORE: Table<ExternalScene> = {
  name: 'a connected store',
  operations: [ENCRYPT, DECRYPT, CREATE_KEY, ROTATE, RENAME, DISCONNECT, RESTORE],
  regressions: [[ENCRYPT, ROTATE, 'answer to HSM encrypt #1']],
};

const DISCONNECTED_STORE: Table<ExternalScene> = {
  name: 'a disconnected store',
  prepare: (scene) => scene.disconnect(),
  operations: [CONNECT, refusedAlone(DISCONNECT), ROTATE, MOVE, RENAME],
};

const MOVE_AND_CONNECT = refusedAlone(sequence<ExternalScene>(DISCONNECT, MOVE, CONNECT));

const REFUSING_PROXY: Table<ExternalScene> = {
  name: 'a store whose proxy refuses KMS',
  async prepare(scene) {
    await scene.disconnect();
    scene.proxies[0].fault = (response) =>
      sendJson(response, 401, { errorName: 'AuthenticationFailedException' });
  },
  operations: [CONNECT, refusedAlone(DISCONNECT), MOVE_AND_CONNECT],
  regressions: [[CONNECT, MOVE_AND_CONNECT, 'answer to proxy health #1']],
};

const onSpare = (action: string, traits: Traits = {}): Operation<ExternalScene> =>
  change(action, (scene) => scene.onStore(action, { CustomKeyStoreId: scene.spareId }), {
    ...traits,
    actions: [`kms:${action}`],
  });

const CREATE_SPARE: Operation<ExternalScene> = change(
  'CreateCustomKeyStore',
  (scene) => scene.createSpare(),
  { actions: ['kms:CreateCustomKeyStore'] },
);

const describeSpares = async (scene: ExternalScene): Promise<string[]> =>
  (await scene.listSpares()).map(({ ConnectionState }) => ConnectionState);

const NEW_STORE: Table<ExternalScene> = {
  name: 'a name and a proxy that are free',
  observe: describeSpares,
  operations: [CREATE_SPARE],
};

const EMPTY_STORE: Table<ExternalScene> = {
  name: 'a store without keys',
  async prepare(scene) {
    scene.spareId = (await scene.createSpare()).CustomKeyStoreId;
  },
  observe: describeSpares,
  operations: [onSpare('DeleteCustomKeyStore', WHILE_CONNECTING)],
  against: [onSpare('ConnectCustomKeyStore', { continues: true }), CREATE_SPARE],
};

export const EXTERNAL_STORE_TABLES = [
  NEW_STORE,
  EMPTY_STORE,
  CONNECTED_STORE,
  DISCONNECTED_STORE,
  REFUSING_PROXY,
];
