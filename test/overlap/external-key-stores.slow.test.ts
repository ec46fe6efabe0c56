import { afterAll, beforeAll } from 'vitest';
import { Endpoints, type Answer } from '../support/overlap/endpoints.js';
import { HoldingDaemon } from '../support/overlap/holding-daemon.js';
import {
  CONNECT,
  CREATE_KEY,
  DECRYPT,
  DISCONNECT,
  ENCRYPT,
  KeyStoreScene,
  RENAME,
  WHILE_CONNECTING,
} from '../support/overlap/key-store-scene.js';
import { change, refusedAlone, sequence, type Operation } from '../support/overlap/operations.js';
import { testPairs } from '../support/overlap/pairs.js';
import { RESTORE } from '../support/overlap/saved-states.js';
import { CREDENTIALS } from '../support/xks/proxy-guards.js';
import { sendJson, tlsText, XksProxy } from '../support/xks/xks-proxy.js';

const toCredential = ([AccessKeyId, RawSecretAccessKey]: readonly string[]): object => ({
  XksProxyAuthenticationCredential: { AccessKeyId, RawSecretAccessKey },
});

/** Two proxies of one key manager. Both accept two credentials. */
class ExternalScene extends KeyStoreScene implements AsyncDisposable {
  proxies: XksProxy[] = [];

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

  protected async resetSettings(): Promise<void> {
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

let scene: ExternalScene;
beforeAll(async () => {
  scene = await ExternalScene.open();
});
afterAll(() => scene[Symbol.asyncDispose]());

const ROTATE: Operation<ExternalScene> = change(
  'rotate the credential',
  () => scene.onStore('UpdateCustomKeyStore', toCredential(CREDENTIALS[1])),
  WHILE_CONNECTING,
);
const MOVE: Operation<ExternalScene> = change(
  'move to the other proxy',
  () => scene.onStore('UpdateCustomKeyStore', { XksProxyUriEndpoint: scene.proxies[1].endpoint }),
  WHILE_CONNECTING,
);

testPairs(() => scene, {
  name: 'a connected store',
  operations: [ENCRYPT, DECRYPT, CREATE_KEY, ROTATE, RENAME, DISCONNECT, RESTORE],
  regressions: [[ENCRYPT, ROTATE, 'answer to HSM encrypt #1']],
});

testPairs(() => scene, {
  name: 'a disconnected store',
  prepare: () => scene.disconnect(),
  operations: [CONNECT, refusedAlone(DISCONNECT), ROTATE, MOVE, RENAME],
});

const MOVE_AND_CONNECT = refusedAlone(sequence<ExternalScene>(DISCONNECT, MOVE, CONNECT));

testPairs(() => scene, {
  name: 'a store whose proxy refuses KMS',
  async prepare() {
    await scene.disconnect();
    scene.proxies[0].fault = (response) =>
      sendJson(response, 401, { errorName: 'AuthenticationFailedException' });
  },
  operations: [CONNECT, refusedAlone(DISCONNECT), MOVE_AND_CONNECT],
  regressions: [[CONNECT, MOVE_AND_CONNECT, 'answer to proxy health #1']],
});
