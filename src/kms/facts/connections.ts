import { wipe } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import type { KeyStoreId } from '../../core/ids.js';
import { ConnectionFailure } from '../../core/key-stores/connection-failure.js';
import type {
  KeyStoreConnector,
  KeyStoreConnectors,
  KeyStoreSecrets,
  KeyStoreType,
} from '../../core/key-stores/connector.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/system/log.js';
import { KeyedMutex } from '../../core/tasks/keyed-mutex.js';
import type { Vault, VaultDirectory } from '../../core/vault.js';
import type { Sealer } from '../../store/sealed.js';
import { unsupported } from './key-spec.js';
import { changeKeyStorePart, type KeyStoreFact, type KeyStoreRecord } from './key-store-records.js';
import type { Facts } from './facts.js';

/** How long AWS takes, in milliseconds; estimates. The time scale multiplies them. */
const STEP_TIMES_MS = { connect: 300_000, disconnect: 60_000 } as const;
/** the longest pause, because civil time can be moved */
const POLL_MS = 500;
const START_POLL_MS = 100;

/** Points right after steps of the work, where faults can be injected. */
export type KeyStoreStep =
  | 'key-store.created'
  | 'key-store.connecting'
  | 'key-store.secret'
  | 'key-store.opened'
  | 'key-store.connected'
  | 'key-store.disconnected'
  | 'key-store.deleted';

export interface ConnectionsOptions {
  readonly facts: Facts;
  readonly clock: Clock;
  readonly sealer: Sealer;
  readonly log: Logger;
  readonly connectors: KeyStoreConnectors;
  /** factor for the durations of AWS's steps: 0 for none, 1 for the same */
  readonly timeScale: number;
  /**
   * Whether the daemon has started. No store is connected earlier, because it may be backed by the
   * daemon's own XKS proxy or clusters.
   */
  readonly isStarted?: (() => boolean) | undefined;
  readonly step?: ((name: KeyStoreStep) => Promise<void>) | undefined;
}

/**
 * The connections to custom key stores. The store has the facts: a daemon that starts again goes on
 * with what was asked.
 */
export class Connections implements AsyncDisposable {
  readonly #options: ConnectionsOptions;
  readonly #vaults = new Map<string, Vault>();
  /** connecting takes turns for each store, and changes of stores take turns */
  readonly #turns = new KeyedMutex();
  readonly #work = new Set<Promise<void>>();
  readonly #closing = new AbortController();

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  /** Connects again the stores that were connected, and goes on with those that were connecting. */
  start(): void {
    for (const store of this.#options.facts.keyStores()) {
      if (store.connection === 'CONNECTING') this.begin(store.id, store);
      if (store.connection === 'CONNECTED') this.#resume(store);
    }
  }

  /** The directory with the vaults of connected stores, by the store's id. */
  directory(vaults: VaultDirectory): VaultDirectory {
    return {
      own: (region) => vaults.own(region),
      byId: (id) => this.#vaults.get(id) ?? vaults.byId(id),
    };
  }

  isOpen(store: string): boolean {
    return this.#vaults.has(store);
  }

  /** @throws UnsupportedOperationException */
  connector(type: KeyStoreType): KeyStoreConnector {
    const connector = this.#options.connectors[type];
    // a connector gets only stores of its type
    if (connector) return connector;
    throw unsupported(`CustomKeyStoreType ${type}`);
  }

  /** Runs changes that depend on other stores one after the other. */
  inTurn<T>(change: () => Promise<T>): Promise<T> {
    return this.#turns.run('', change);
  }

  /** The civil time when a step that begins now is complete. */
  dueMs(step: keyof typeof STEP_TIMES_MS): number {
    const { clock, timeScale } = this.#options;
    return clock.civil() + STEP_TIMES_MS[step] * timeScale;
  }

  seal(secret: Uint8Array, { path }: Pick<KeyStoreFact, 'path'>): Uint8Array {
    return this.#options.sealer.seal(secret, path);
  }

  /** The secrets of a store, the current one first. The caller wipes them. @throws StoreCorrupt */
  secretsOf({ secrets, path }: Pick<KeyStoreFact, 'secrets' | 'path'>): Uint8Array[] {
    return secrets.map((sealed) => this.#options.sealer.open(sealed, path));
  }

  /** Connects a store in the background. */
  begin(id: KeyStoreId, place: Pick<KeyStoreFact, 'account' | 'region'>): void {
    const work = this.#turns
      .run(id, () => this.#connect(id, place))
      .catch((error: unknown) => {
        this.#options.log.error({ err: error, store: id }, 'a key store stays as it is');
      })
      .finally(() => this.#work.delete(work));
    this.#work.add(work);
  }

  /** Ends the connection of a store, if there is one. */
  end({ id, place }: Pick<KeyStoreFact, 'id' | 'place'>): void {
    const vault = this.#vaults.get(id);
    this.#vaults.delete(id);
    if (vault) this.connector(place.type).disconnect(vault);
  }

  /** Applies a change of a connected store. */
  renew({ account, region, id }: Pick<KeyStoreFact, 'account' | 'region' | 'id'>): void {
    const store = this.#options.facts.keyStore(account, region, id);
    if (store?.connection !== 'CONNECTED') return;
    this.end(store);
    this.#resume(store);
  }

  #resume(store: KeyStoreFact): void {
    const secrets = this.secretsOf(store);
    try {
      const [secret = new Uint8Array()] = secrets;
      this.#vaults.set(store.id, this.connector(store.place.type).resume(store, secret));
    } catch (error) {
      this.#options.log.warn({ err: error, store: store.id }, 'a key store cannot be used');
    } finally {
      wipe(...secrets);
    }
  }

  async #connect(id: KeyStoreId, place: Pick<KeyStoreFact, 'account' | 'region'>): Promise<void> {
    const current = (): KeyStoreFact | undefined => {
      const store = this.#options.facts.keyStore(place.account, place.region, id);
      return store?.connection === 'CONNECTING' ? store : undefined;
    };
    if (!(await this.#waitUntilDue(current))) return;
    const store = current();
    if (!store) return;
    try {
      this.#vaults.set(id, await this.#open(store, current));
      await this.#options.step?.('key-store.opened');
      // a request may have disconnected it meanwhile
      if (!(await this.#change(current, connected))) this.end(store);
      await this.#options.step?.('key-store.connected');
    } catch (error) {
      this.end(store);
      const failure = error instanceof ConnectionFailure ? error.code : 'INTERNAL_ERROR';
      this.#options.log.warn({ err: error, store: id, failure }, 'a key store was not connected');
      await this.#change(current, () => ({ connection: 'FAILED', dueMs: undefined, failure }));
    }
  }

  async #open(store: KeyStoreFact, current: () => KeyStoreFact | undefined): Promise<Vault> {
    const known = this.secretsOf(store);
    const replace: KeyStoreSecrets['replace'] = async (secret) => {
      const sealed = this.seal(secret, store);
      const kept = ({ secrets }: KeyStoreRecord): Partial<KeyStoreRecord> => ({
        secrets: [sealed, ...secrets.slice(0, 1)],
      });
      if (!(await this.#change(current, kept))) throw disconnected();
      await this.#options.step?.('key-store.secret');
    };
    try {
      return await this.connector(store.place.type).connect(store, { known, replace });
    } finally {
      wipe(...known);
    }
  }

  /** Changes a store while `current` finds it. @returns whether it did */
  async #change(
    current: () => KeyStoreFact | undefined,
    change: (store: KeyStoreRecord) => Partial<KeyStoreRecord>,
  ): Promise<boolean> {
    const { facts } = this.#options;
    for (let attempt = 1; ; attempt += 1) {
      const deadline = deadlineIn(LIMITS.request_timeout_ms);
      await facts.catchUp(deadline);
      const store = current();
      if (!store) return false;
      try {
        const revision = await facts.commit(changeKeyStorePart(store, change(store)));
        await facts.waitFor(revision, deadline);
        return true;
      } catch (error) {
        const isConflict = isKeyspanError(error, 'StoreConflict');
        if (!isConflict || attempt >= LIMITS.commit_attempts_max) throw error;
      }
    }
  }

  /** @returns false when the daemon stops, or the store is not being connected any more */
  async #waitUntilDue(current: () => KeyStoreFact | undefined): Promise<boolean> {
    const { signal } = this.#closing;
    for (;;) {
      const store = current();
      if (!store || signal.aborted) return false;
      const leftMs = (store.dueMs ?? 0) - this.#options.clock.civil();
      if (leftMs <= 0 && this.#options.isStarted?.() !== false) return true;
      await pause(leftMs > 0 ? Math.min(leftMs, POLL_MS) : START_POLL_MS, signal);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#work);
  }
}

const disconnected = (): ConnectionFailure =>
  new ConnectionFailure('INTERNAL_ERROR', 'the key store was disconnected meanwhile');

/** The new secret is set, so that the former one is useless. */
const connected = ({ secrets }: KeyStoreRecord): Partial<KeyStoreRecord> => ({
  connection: 'CONNECTED',
  dueMs: undefined,
  secrets: secrets.slice(0, 1),
});
