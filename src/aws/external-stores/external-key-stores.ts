import { randomUUID } from 'node:crypto';
import { assert } from '../../core/assert.js';
import { isKeyspanError, KeyspanError } from '../../core/errors.js';
import { isKeyStoreId } from '../../core/ids.js';
import { ConnectionFailure } from '../../core/key-stores/connection-failure.js';
import type {
  KeyStore,
  KeyStoreCheck,
  KeyStoreConnector,
  KeyStoreSecrets,
  ProxyLocation,
} from '../../core/key-stores/connector.js';
import type { FindService } from '../../core/key-stores/endpoint-service.js';
import type { Vault, VaultDirectory } from '../../core/vault.js';
import { buildHealth } from '../../protocol/xks/kms-requests.js';
import type { Store } from '../../store/store.js';
import { connectionError, toException } from './exceptions.js';
import { DisconnectedVault } from './disconnected-vault.js';
import { ExternalKeys } from './external-keys.js';
import { ExternalVault } from './external-vault.js';
import { XksFailure } from '../../protocol/xks/failure.js';
import type { ProxyMonitor } from './proxy-monitor.js';
import { getHostName, isPrivate, requireService, requireUnshared } from './private-link.js';
import { ProxyClient, type Exchange, type ProxySettings } from '../../protocol/xks/proxy-client.js';

export interface ExternalKeyStoresOptions {
  readonly store: Store;
  /** where the exchanges with proxies are reported */
  readonly monitors: {
    find(keyStore: string): Pick<ProxyMonitor, 'watch'>;
    note(keyStore: string, exchange: Exchange, isTrial: boolean): void;
  };
  /** the vaults on the installation's HSMs */
  readonly vaults: VaultDirectory;
  readonly settings: ProxySettings;
  /** absent on a follower, which neither checks nor connects key stores */
  readonly findService?: FindService | undefined;
  /** where the load balancers of endpoint services lead: `HOST:PORT` by private DNS name */
  readonly targets?: Readonly<Record<string, string>> | undefined;
}

type ProxyStore = Pick<KeyStore<ProxyLocation>, 'id' | 'region' | 'place'>;

/** Connects KMS to external key stores through their proxies. */
export class ExternalKeyStores implements KeyStoreConnector<ProxyLocation>, Disposable {
  readonly #options: ExternalKeyStoresOptions;
  /** what to dispose when each key store is disconnected */
  readonly #open = new Map<Vault, Disposable>();

  constructor(options: ExternalKeyStoresOptions) {
    this.#options = options;
  }

  /**
   * Checks the health of a new or changed proxy. When connecting, that check runs in the background
   * instead. As on AWS, a proxy behind an endpoint service is not contacted until then.
   */
  async check(store: KeyStoreCheck<ProxyLocation>): Promise<void> {
    const { place, others, step, secret } = store;
    if (step === 'connect') return;
    const isSame = (other: KeyStore<ProxyLocation>): boolean =>
      other.account === store.account &&
      other.region === store.region &&
      formatProxyUri(other.place) === formatProxyUri(place);
    if (others.some(isSame)) {
      const message = `Another external key store uses ${formatProxyUri(place)}.`;
      throw new KeyspanError('XksProxyUriInUseException', message);
    }
    requireUnshared(store, others);
    if (isPrivate(place)) return await this.#requireService(store);
    const action = step === 'create' ? 'CreateCustomKeyStore' : 'UpdateCustomKeyStore';
    try {
      using client = this.#client(store, secret, { isTrial: true });
      await client.health(buildHealth(action, randomUUID()));
    } catch (error) {
      throw toException(error, 'store');
    }
  }

  /** @throws ConnectionFailure */
  async connect(store: KeyStore<ProxyLocation>, { known }: KeyStoreSecrets): Promise<Vault> {
    if (isPrivate(store.place)) await this.#requireService(store).catch(toConnectionFailure);
    const client = this.#client(store, known[0] ?? new Uint8Array());
    try {
      await client.health(buildHealth('ConnectCustomKeyStore', randomUUID()));
    } catch (error) {
      client[Symbol.dispose]();
      if (!(error instanceof XksFailure)) throw error;
      throw new ConnectionFailure(connectionError(error), error.message, { cause: error });
    }
    return this.#vault(store, client);
  }

  resume(store: KeyStore<ProxyLocation>, secret: Uint8Array): Vault {
    return this.#vault(store, this.#client(store, secret));
  }

  disconnect(vault: Vault): void {
    this.#open.get(vault)?.[Symbol.dispose]();
    this.#open.delete(vault);
  }

  /**
   * Extends a vault directory with vaults for disconnected key stores. These can only destroy the
   * keys that external key stores have on the installation's HSMs.
   */
  directory(vaults: VaultDirectory): VaultDirectory {
    return {
      own: (region) => vaults.own(region),
      byId: (id) => {
        if (!isKeyStoreId(id)) return vaults.byId(id);
        return new DisconnectedVault({
          id,
          keys: new ExternalKeys(this.#options.store, id),
          vaults,
        });
      },
    };
  }

  #requireService(store: KeyStore<ProxyLocation>): Promise<void> {
    const { findService } = this.#options;
    assert(findService, 'only the leader checks and connects key stores');
    return requireService(store, findService);
  }

  #client(
    { id, place, region }: ProxyStore,
    secretAccessKey: Uint8Array,
    { isTrial = false } = {},
  ): ProxyClient {
    const { endpoint, path: uriPath, accessKeyId } = place;
    const access = { endpoint, uriPath, region, accessKeyId, secretAccessKey };
    const { settings, targets = {}, monitors } = this.#options;
    // a private DNS name is not looked up, on AWS either
    const named = Object.entries(targets).find(
      ([name]) => name.toLowerCase() === getHostName(place),
    );
    const own = {
      ...(isPrivate(place) && { target: named?.[1] ?? '127.0.0.1' }),
      ...(place.ca !== undefined && { ca: [settings.ca, place.ca].join('\n') }),
    };
    return new ProxyClient(access, { ...settings, ...own }, (one) =>
      monitors.note(id, one, isTrial),
    );
  }

  #vault({ id, region }: ProxyStore, client: ProxyClient): Vault {
    const { store, vaults, monitors } = this.#options;
    const keys = new ExternalKeys(store, id);
    const vault = new ExternalVault({ id, region, client, keys, vaults });
    const health = monitors.find(id).watch(client);
    const end = (): void => {
      health[Symbol.dispose]();
      client.uses.retire();
    };
    this.#open.set(vault, { [Symbol.dispose]: end });
    return vault;
  }

  /** Closes each connection once its requests have ended. */
  [Symbol.dispose](): void {
    for (const vault of this.#open.keys()) this.disconnect(vault);
  }
}

function toConnectionFailure(error: unknown): never {
  if (!isKeyspanError(error) || !error.code.startsWith('XksProxyVpcEndpointService')) throw error;
  const code = error.code.includes('NotFound') ? 'NOT_FOUND' : 'INVALID_CONFIGURATION';
  throw new ConnectionFailure(`XKS_VPC_ENDPOINT_SERVICE_${code}`, error.message, { cause: error });
}

const formatProxyUri = ({ endpoint, path }: ProxyLocation): string =>
  `${endpoint.toLowerCase()}${path}`;
