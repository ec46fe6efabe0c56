import { QueryError } from '../aws/query-client.js';
import type { Answer, Endpoints } from './endpoints.js';
import type { HoldingDaemon } from './holding-daemon.js';
import { capture, change, read, valueOrCode, type Operation, type Scene } from './operations.js';
import { SavedStates } from './saved-states.js';

const PLAINTEXT = Buffer.from('dear bob').toString('base64');

/** A connected key store with one key. The subclasses provide what backs it. */
export abstract class KeyStoreScene implements Scene {
  readonly daemon: HoldingDaemon;
  readonly endpoints: Endpoints;
  readonly saved: SavedStates;
  storeId = '';
  keyId = '';
  ciphertext = '';

  protected constructor(daemon: HoldingDaemon, endpoints: Endpoints) {
    this.daemon = daemon;
    this.endpoints = endpoints;
    this.saved = new SavedStates(endpoints);
  }

  /** The parameters of CreateKey, for the scene's own key or for a new one. */
  abstract describeKey(which: 'old' | 'new'): object;

  /** Gives the disconnected store its first settings. */
  protected abstract resetSettings(): Promise<void>;

  protected abstract describeBackend(store: Answer): Promise<object>;

  onStore(action: string, params: object = {}): Promise<Answer> {
    return this.endpoints.kms(action, { CustomKeyStoreId: this.storeId, ...params });
  }

  encrypt(): Promise<Answer> {
    return this.endpoints.kms('Encrypt', { KeyId: this.keyId, Plaintext: PLAINTEXT });
  }

  async disconnect(): Promise<void> {
    await this.onStore('DisconnectCustomKeyStore');
  }

  protected async createStore(params: object): Promise<void> {
    this.storeId = (await this.endpoints.kms('CreateCustomKeyStore', params)).CustomKeyStoreId;
    await this.#connect();
    this.keyId = (await this.onStore('CreateKey', this.describeKey('old'))).KeyMetadata.KeyId;
    this.ciphertext = (await this.encrypt()).CiphertextBlob;
    await this.saved.saveFirstState();
  }

  /** Waits until the store is no longer CONNECTING. */
  async describeStore(): Promise<Answer> {
    for (;;) {
      await this.daemon.settle();
      const [store] = (await this.onStore('DescribeCustomKeyStores')).CustomKeyStores;
      if (store.ConnectionState !== 'CONNECTING') return store;
    }
  }

  async #connect(): Promise<void> {
    await this.onStore('ConnectCustomKeyStore');
    const store = await this.describeStore();
    if (store.ConnectionState !== 'CONNECTED') throw new Error(JSON.stringify(store));
  }

  async reset(): Promise<void> {
    await capture(this.disconnect());
    await this.daemon.waitUntilIdle();
    await this.resetSettings();
    await this.#connect();
    await this.saved.clear();
    await this.saved.restoreFirstState();
  }

  observe(): Promise<object> {
    return this.saved.describeWith(async () => {
      const store = await this.describeStore();
      const { Keys } = await this.endpoints.kms('ListKeys');
      const uses = Keys.map(({ KeyId }: Answer) => valueOrCode(this.#use(KeyId)));
      const decrypted = this.endpoints.kms('Decrypt', { CiphertextBlob: this.ciphertext });
      return {
        name: store.CustomKeyStoreName,
        connection: [store.ConnectionState, store.ConnectionErrorCode],
        keys: (await Promise.all(uses)).map(String).sort(),
        decrypted: await valueOrCode(decrypted.then(({ Plaintext }) => Plaintext)),
        ...(await this.describeBackend(store)),
      };
    });
  }

  async #use(KeyId: string): Promise<string> {
    await this.endpoints.kms('Encrypt', { KeyId, Plaintext: PLAINTEXT });
    return 'works';
  }
}

type StoreOperation = Operation<KeyStoreScene>;

/** KMS refuses these while the store is CONNECTING, which no serial order shows. */
export const WHILE_CONNECTING = { conflicts: ['CustomKeyStoreInvalidStateException'] };

/** It succeeds again while the store is CONNECTING, and may be refused later. The state decides. */
async function connect(scene: KeyStoreScene): Promise<void> {
  const { error } = await capture(scene.onStore('ConnectCustomKeyStore'));
  if (error && !WHILE_CONNECTING.conflicts.includes(error)) throw new QueryError(error, 'refused');
}

export const CONNECT: StoreOperation = change('connect', connect, {
  actions: ['kms:ConnectCustomKeyStore'],
  continues: true,
});
export const DISCONNECT: StoreOperation = change('disconnect', (scene) => scene.disconnect(), {
  actions: ['kms:DisconnectCustomKeyStore'],
});
export const CREATE_KEY: StoreOperation = change(
  'CreateKey',
  (scene) => scene.onStore('CreateKey', scene.describeKey('new')),
  { actions: ['kms:CreateKey'] },
);
export const ENCRYPT: StoreOperation = {
  ...change('Encrypt', (scene) => scene.encrypt()),
  isReadOnly: true,
};
export const DECRYPT: StoreOperation = read('Decrypt', async ({ endpoints, ciphertext }) => {
  return (await endpoints.kms('Decrypt', { CiphertextBlob: ciphertext })).Plaintext;
});
export const RENAME: StoreOperation = change(
  'rename the store',
  (scene, place) =>
    scene.onStore('UpdateCustomKeyStore', { NewCustomKeyStoreName: `name-${place}` }),
  { ...WHILE_CONNECTING, actions: ['kms:UpdateCustomKeyStore'] },
);
