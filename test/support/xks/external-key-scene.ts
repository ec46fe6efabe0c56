import type { KeyStoreConnectors } from '../../../src/core/key-stores/connector.js';
import type { ExternalKeyStores } from '../../../src/aws/external-stores/external-key-stores.js';
import { eventually } from '../daemon/daemon-fixture.js';
import { connectorTo } from './external-key-stores.js';
import { KmsFixture } from '../kms/kms-fixture.js';
import { SoftwareVault, SoftwareVaults } from '../kms/software-vault.js';
import { XksProxy } from './xks-proxy.js';

/** Like the daemon's vault directory, this also finds the keys of stores that are not connected. */
class VaultsOfScene extends SoftwareVaults {
  external: ExternalKeyStores | undefined;

  override byId(id: string): SoftwareVault {
    const own = {
      own: (region: string) => this.own(region),
      byId: (one: string) => super.byId(one),
    };
    return (this.external?.directory(own) ?? own).byId(id) as SoftwareVault;
  }
}

/** KMS with an external key store that is backed by an independent XKS proxy. */
export class ExternalKeyScene implements AsyncDisposable {
  readonly proxy: XksProxy;
  readonly at: KmsFixture;
  readonly #connector: ExternalKeyStores;
  keyStore = '';

  private constructor(proxy: XksProxy, at: KmsFixture, connector: ExternalKeyStores) {
    this.proxy = proxy;
    this.at = at;
    this.#connector = connector;
  }

  static async open(): Promise<ExternalKeyScene> {
    const proxy = await XksProxy.start();
    const vaults = new VaultsOfScene(new SoftwareVault());
    const connectors: { -readonly [T in keyof KeyStoreConnectors]: KeyStoreConnectors[T] } = {};
    let connector!: ExternalKeyStores;
    const at = await KmsFixture.open(
      vaults,
      (store) => {
        connector = connectorTo(proxy, { store, vaults });
        connectors.EXTERNAL_KEY_STORE = connector;
        vaults.external = connector;
        return store;
      },
      { keyStores: { connectors, timeScale: 0 } },
    );
    const scene = new ExternalKeyScene(proxy, at, connector);
    const { CustomKeyStoreId } = await at.call('CreateCustomKeyStore', scene.params());
    scene.keyStore = CustomKeyStoreId;
    await scene.connect();
    return scene;
  }

  params(): Record<string, unknown> {
    return this.proxy.keyStoreParams;
  }

  /**
   * Connects the store.
   * @returns its state and the error code, if there is one
   */
  async connect(): Promise<string> {
    const { keyStore: CustomKeyStoreId } = this;
    await this.at.call('ConnectCustomKeyStore', { CustomKeyStoreId });
    return await eventually(async () => {
      const state = await this.state();
      return state === 'CONNECTING' ? undefined : state;
    }, 'the connection succeeds or fails');
  }

  async state(): Promise<string> {
    const { keyStore: CustomKeyStoreId } = this;
    const { CustomKeyStores } = await this.at.call('DescribeCustomKeyStores', { CustomKeyStoreId });
    const { ConnectionState, ConnectionErrorCode } = CustomKeyStores?.[0] ?? {};
    return [ConnectionState, ConnectionErrorCode].filter((part) => part !== undefined).join(' ');
  }

  /** The CreateKey parameters for an external key. */
  keyParams(XksKeyId: string): object {
    return { Origin: 'EXTERNAL_KEY_STORE', CustomKeyStoreId: this.keyStore, XksKeyId };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.at[Symbol.asyncDispose]();
    this.#connector[Symbol.dispose]();
    await this.proxy[Symbol.asyncDispose]();
  }
}
