import {
  ConnectionFailure,
  type ConnectionErrorCode,
} from '../../../src/core/key-stores/connection-failure.js';
import type {
  KeyStore,
  KeyStoreCheck,
  KeyStoreConnector,
  KeyStoreSecrets,
} from '../../../src/core/key-stores/connector.js';
import type { KeyspanError } from '../../../src/core/errors.js';
import type { Vault } from '../../../src/core/vault.js';
import { SoftwareVault } from './software-vault.js';

/**
 * A stand-in for the clusters and proxies behind key stores, which keeps the keys in memory. Use it
 * only to test KMS's own logic. Connecting changes the secret `first` to `second`, and so on.
 */
export class SoftwareKeyStores implements KeyStoreConnector {
  /** the keys of each store, which outlast its connections */
  readonly vaults = new Map<string, SoftwareVault>();
  readonly checks: KeyStoreCheck[] = [];
  /** for each connection attempt, the store's known secrets, joined by commas */
  readonly secrets: string[] = [];
  readonly connected = new Set<Vault>();
  /** the error that the next check throws */
  fault: KeyspanError | undefined;
  /** the error code with which the next connection attempts fail */
  failure: ConnectionErrorCode | undefined;
  /** called before a connection attempt completes */
  whileConnecting: () => Promise<void> = async () => undefined;

  async check(store: KeyStoreCheck): Promise<void> {
    this.checks.push(store);
    if (this.fault) throw this.fault;
  }

  async connect({ id }: KeyStore, secrets: KeyStoreSecrets): Promise<Vault> {
    const names = secrets.known.map((secret) => Buffer.from(secret).toString());
    this.secrets.push(names.join());
    await secrets.replace(Buffer.from(`${names[0]}+`));
    await this.whileConnecting();
    if (this.failure) throw new ConnectionFailure(this.failure, 'a test wants it');
    return this.#open(id);
  }

  resume({ id }: KeyStore, secret: Uint8Array): Vault {
    this.secrets.push(`again ${Buffer.from(secret).toString()}`);
    return this.#open(id);
  }

  disconnect(vault: Vault): void {
    this.connected.delete(vault);
  }

  #open(id: string): Vault {
    const vault = this.vaults.get(id) ?? new SoftwareVault(id);
    this.vaults.set(id, vault);
    this.connected.add(vault);
    return vault;
  }
}
