import type { Events } from '../../audit/events.js';
import { equalConstantTime, wipe } from '../../core/bytes.js';
import type { Clock } from '../../core/clock.js';
import { deadlineIn, pause } from '../../core/deadline.js';
import { isKeyspanError } from '../../core/errors.js';
import { ConnectionFailure } from '../../core/key-stores/connection-failure.js';
import type {
  KeyStoreConnector,
  KeyStoreConnectors,
  KeyStoreOpener,
  KeyStoreSecrets,
  KeyStoreType,
} from '../../core/key-stores/connector.js';
import { LIMITS } from '../../core/limits.js';
import type { Logger } from '../../core/logs/log.js';
import { KeyedQueue } from '../../core/tasks/keyed-queue.js';
import type { Vault, VaultDirectory } from '../../core/vault.js';
import { retryOnConflict } from '../../store/change.js';
import type { Sealer } from '../../store/sealed.js';
import { unsupported } from './formats/key-spec.js';
import { createUnreachableVault } from './key-stores/unreachable-vault.js';
import {
  changeKeyStorePart,
  isSamePlace,
  type StoredKeyStore,
  type KeyStoreRecord,
} from './records/key-store-records.js';
import type { RecordCache } from './cache/record-cache.js';
import { waitForOutcome, type SlowStep } from '../../core/tasks/required-waits.js';

/** Estimates of how long AWS takes, in milliseconds. They are multiplied by the time scale. */
const STEP_TIMES_MS = { connect: 300_000, disconnect: 60_000 } as const;
/** the longest single sleep, because the simulated clock can be moved in the meantime */
const POLL_MS = 500;
const START_POLL_MS = 100;

/** Points right after each step of the work, where faults can be injected. */
export type KeyStoreStep =
  | 'key-store.created'
  | 'key-store.connecting'
  | 'key-store.secret'
  | 'key-store.opened'
  | 'key-store.connected'
  | 'key-store.disconnected'
  | 'key-store.deleted';

export interface ConnectionsOptions {
  readonly records: RecordCache;
  readonly clock: Clock;
  readonly sealer: Sealer;
  readonly log: Logger;
  readonly events: Pick<Events, 'keyStoreFailureEvent'>;
  readonly connectors: KeyStoreConnectors;
  /** scales AWS's durations: 0 for no delay, 1 for the same delay as AWS */
  readonly timeScale: number;
  /**
   * Whether the daemon has started. No store is connected earlier, because it may be backed by the
   * daemon's own XKS proxy or clusters.
   */
  readonly isStarted?: (() => boolean) | undefined;
  readonly step?: ((name: KeyStoreStep) => Promise<void>) | undefined;
}

type KeyStoreChange = (store: KeyStoreRecord) => Partial<KeyStoreRecord>;
type KeyStoreName = Pick<StoredKeyStore, 'account' | 'region' | 'id'>;

interface OpenConnection {
  readonly vault: Vault;
  /** the record with whose location and secret it was opened */
  readonly store: StoredKeyStore;
}

/** One attempt to connect a key store. */
interface Attempt {
  /** the record as the attempt has read or written it. Any other change abandons the attempt */
  store: StoredKeyStore;
}

/**
 * The connections to custom key stores. Their state is kept in the store, so a restarted daemon
 * resumes whatever was requested.
 */
export class Connections implements AsyncDisposable {
  readonly #options: ConnectionsOptions;
  readonly #open = new Map<string, OpenConnection>();
  /** serializes connection attempts per key store, and changes across all key stores */
  readonly #queue = new KeyedQueue();
  readonly #work = new Set<Promise<void>>();
  readonly #closing = new AbortController();
  /** key stores that another daemon has connected, and that this one has yet to open */
  readonly #unopened = new Map<string, StoredKeyStore>();
  /** for the connected key stores whose cluster could not be found when they were resumed */
  readonly #unreachable = new Map<string, Vault>();
  /** the key stores whose next attempt gets an injected fault */
  readonly #failing = new Set<string>();

  constructor(options: ConnectionsOptions) {
    this.#options = options;
  }

  /**
   * Reconnects the key stores that were connected, and resumes those that were still connecting.
   */
  start(): void {
    for (const store of this.#options.records.keyStores()) {
      if (store.connection === 'CONNECTING') this.begin(store);
      if (store.connection === 'CONNECTED') this.#resume(store);
    }
  }

  /** Keeps exactly those key stores open that another daemon has connected. */
  follow(): void {
    const followed = new Map<string, StoredKeyStore>();
    const update = (): void => {
      const stores = this.#options.records.keyStores();
      const connectedNow = stores.filter(({ connection }) => connection === 'CONNECTED');
      for (const store of followed.values()) {
        const now = connectedNow.find(({ id }) => id === store.id);
        if (now && isSameConnection(now, store)) continue;
        followed.delete(store.id);
        this.#unopened.delete(store.id);
        this.#end(store);
      }
      for (const store of connectedNow.filter(({ id }) => !followed.has(id))) {
        followed.set(store.id, store);
        this.#unopened.set(store.id, store);
        this.#openFollowed(store.id);
      }
    };
    this.#options.records.onKeyStoreChange = () => {
      try {
        update();
      } catch (error) {
        this.#options.log.warn({ err: error }, 'the key stores cannot be read at the moment');
        setTimeout(() => this.#options.records.onKeyStoreChange?.(), POLL_MS).unref();
      }
    };
    update();
  }

  /** Each request tries again, because a follower may hear of a key store before its cluster. */
  #openFollowed(id: string): Vault | undefined {
    const store = this.#unopened.get(id);
    if (!store) return undefined;
    this.#resume(store);
    if (this.isOpen(id)) this.#unopened.delete(id);
    return this.#open.get(id)?.vault;
  }

  /** Extends a vault directory with the vaults of connected key stores, by key store id. */
  directory(vaults: VaultDirectory): VaultDirectory {
    return {
      own: (region) => vaults.own(region),
      byId: (id) =>
        this.#open.get(id)?.vault ??
        this.#openFollowed(id) ??
        this.#unreachable.get(id) ??
        vaults.byId(id),
    };
  }

  isOpen(store: string): boolean {
    return this.#open.has(store);
  }

  /** @throws UnsupportedOperationException */
  connector(type: KeyStoreType): KeyStoreConnector {
    const opener = this.#opener(type);
    if ('connect' in opener) return opener;
    throw unsupported(`CustomKeyStoreType ${type}`);
  }

  #opener(type: KeyStoreType): KeyStoreOpener | KeyStoreConnector {
    const opener = this.#options.connectors[type];
    // a connector only receives key stores of its own type
    if (opener) return opener;
    throw unsupported(`CustomKeyStoreType ${type}`);
  }

  /** Runs changes that depend on other key stores one at a time. */
  runExclusive<T>(change: () => Promise<T>): Promise<T> {
    return this.#queue.run('', change);
  }

  /** The steady time at which a step that begins now will complete. */
  dueMs(step: keyof typeof STEP_TIMES_MS): number {
    const { clock, timeScale } = this.#options;
    return clock.steady() + STEP_TIMES_MS[step] * timeScale;
  }

  /** Lists the key store's connection or disconnection, if one is in progress. */
  listSlowSteps({ account, region, id, dueMs = 0 }: StoredKeyStore): SlowStep[] {
    const { records, clock } = this.#options;
    if (dueMs <= clock.steady()) return [];
    const current = (): StoredKeyStore | undefined => {
      const store = records.keyStore(account, region, id);
      return store?.dueMs === dueMs ? store : undefined;
    };
    const finish = async (): Promise<void> => {
      if (!(await this.#change(current, () => ({ dueMs: undefined })))) return;
      // this turn comes after the connection attempt
      await waitForOutcome(this.#queue.run(id, () => Promise.resolve()));
    };
    return [{ resource: id, dueMs, finish }];
  }

  seal(secret: Uint8Array, { path }: Pick<StoredKeyStore, 'path'>): Uint8Array {
    return this.#options.sealer.seal(secret, path);
  }

  /**
   * Decrypts a key store's secrets, the current one first. The caller wipes them.
   * @throws StoreCorrupt
   */
  decryptSecrets({ secrets, path }: Pick<StoredKeyStore, 'secrets' | 'path'>): Uint8Array[] {
    return secrets.map((sealed) => this.#options.sealer.open(sealed, path));
  }

  /**
   * Connects a store in the background.
   * @param options whether an injected fault fails the attempt
   */
  begin(name: KeyStoreName, { fails }: { readonly fails?: boolean | undefined } = {}): void {
    const { id } = name;
    if (fails) this.#failing.add(id);
    else this.#failing.delete(id);
    const work = this.#queue
      .run(id, () => this.#connect(name))
      .catch((error: unknown) => {
        this.#options.log.error(
          { err: error, store: id },
          'could not update the connection state of a key store',
        );
      })
      .finally(() => this.#work.delete(work));
    this.#work.add(work);
  }

  /**
   * Closes or reopens a key store's connection after a change. It goes by the present record,
   * because later changes may have overtaken the caller's.
   */
  refresh(name: KeyStoreName): void {
    const store = this.#read(name);
    // the connection attempt is in charge
    if (store?.connection === 'CONNECTING') return;
    const isConnected = store?.connection === 'CONNECTED';
    const open = this.#open.get(name.id);
    if (isConnected && open && isSameConnection(open.store, store)) return;
    this.#end(name);
    if (isConnected) this.#resume(store);
  }

  #read({ account, region, id }: KeyStoreName): StoredKeyStore | undefined {
    return this.#options.records.keyStore(account, region, id);
  }

  /** Closes a key store's connection, if it has one. */
  #end({ id }: KeyStoreName): void {
    const open = this.#open.get(id);
    this.#open.delete(id);
    this.#unreachable.delete(id);
    if (open) this.#opener(open.store.place.type).disconnect(open.vault);
  }

  #resume(store: StoredKeyStore): void {
    const secrets = this.decryptSecrets(store);
    try {
      const [secret = new Uint8Array()] = secrets;
      const vault = this.#opener(store.place.type).resume(store, secret);
      this.#open.set(store.id, { vault, store });
    } catch (error) {
      this.#options.log.warn({ err: error, store: store.id }, 'a key store cannot be used');
      if (isKeyspanError(error, 'KMSInvalidStateException'))
        this.#unreachable.set(store.id, createUnreachableVault(store.id, error));
    } finally {
      wipe(...secrets);
    }
  }

  /** Makes a new attempt for as long as the last one was abandoned and a connection is wanted. */
  async #connect(name: KeyStoreName): Promise<void> {
    const connecting = (): StoredKeyStore | undefined => {
      const store = this.#read(name);
      return store?.connection === 'CONNECTING' ? store : undefined;
    };
    while (await this.#waitUntilDue(connecting)) {
      const store = connecting();
      if (store) await this.#attempt({ store });
    }
    this.refresh(name);
  }

  async #attempt(attempt: Attempt): Promise<void> {
    const { id, name } = attempt.store;
    // the request that disconnected the key store may not have closed its connection yet
    this.#end(attempt.store);
    try {
      const vault = await this.#openVault(attempt);
      this.#open.set(id, { vault, store: attempt.store });
      await this.#options.step?.('key-store.opened');
      if (!(await this.#advance(attempt, connected))) this.#end(attempt.store);
      await this.#options.step?.('key-store.connected');
    } catch (error) {
      this.#end(attempt.store);
      const failure = error instanceof ConnectionFailure ? error.code : 'INTERNAL_ERROR';
      this.#options.log.warn({ err: error, store: id, failure }, 'could not connect a key store');
      const reason = error instanceof ConnectionFailure ? error.message : undefined;
      const event = { target: id, name, code: failure, reason };
      if (this.#readOwn(attempt)) this.#options.events.keyStoreFailureEvent(event);
      await this.#advance(attempt, () => ({ connection: 'FAILED', dueMs: undefined, failure }));
    }
  }

  async #openVault(attempt: Attempt): Promise<Vault> {
    const { store } = attempt;
    if (this.#failing.delete(store.id))
      throw new ConnectionFailure('INTERNAL_ERROR', 'a fault was injected into the connection');
    const known = this.decryptSecrets(store);
    const replace: KeyStoreSecrets['replace'] = async (secret) => {
      const sealed = this.seal(secret, store);
      const kept = ({ secrets }: KeyStoreRecord): Partial<KeyStoreRecord> => ({
        secrets: [sealed, ...secrets.slice(0, 1)],
      });
      if (!(await this.#advance(attempt, kept))) throw disconnected();
      await this.#options.step?.('key-store.secret');
    };
    try {
      return await this.connector(store.place.type).connect(store, { known, replace });
    } finally {
      wipe(...known);
    }
  }

  /** @returns undefined if the attempt has ended or was abandoned */
  #readOwn({ store }: Attempt): StoredKeyStore | undefined {
    const now = this.#read(store);
    const isOwn = now?.modRevision === store.modRevision && now.connection === 'CONNECTING';
    return isOwn ? now : undefined;
  }

  /** @returns false, without changing the key store, if the attempt was abandoned */
  async #advance(attempt: Attempt, change: KeyStoreChange): Promise<boolean> {
    const changed = await this.#change(() => this.#readOwn(attempt), change);
    if (changed) attempt.store = changed;
    return changed !== undefined;
  }

  /**
   * Changes a key store, as long as `current` still finds it.
   * @returns the record that was written, if any
   */
  async #change(
    current: () => StoredKeyStore | undefined,
    change: KeyStoreChange,
  ): Promise<StoredKeyStore | undefined> {
    const { records } = this.#options;
    return await retryOnConflict(async () => {
      const deadline = deadlineIn(LIMITS.request_timeout_ms);
      await records.catchUp(deadline);
      const store = current();
      if (!store) return undefined;
      const changes = change(store);
      const modRevision = await records.commit(changeKeyStorePart(store, changes));
      await records.waitFor(modRevision, deadline);
      return { ...store, ...changes, modRevision };
    });
  }

  /** @returns false if the daemon is stopping or the key store is no longer connecting */
  async #waitUntilDue(current: () => StoredKeyStore | undefined): Promise<boolean> {
    const { signal } = this.#closing;
    for (;;) {
      const store = current();
      if (!store || signal.aborted) return false;
      const leftMs = (store.dueMs ?? 0) - this.#options.clock.steady();
      if (leftMs <= 0 && this.#options.isStarted?.() !== false) return true;
      await pause(leftMs > 0 ? Math.min(leftMs, POLL_MS) : START_POLL_MS, signal);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#closing.abort();
    await Promise.all(this.#work);
  }
}

/** Whether two records have the same location and the same encrypted secret. */
function isSameConnection(one: KeyStoreRecord, other: KeyStoreRecord): boolean {
  const [secret] = one.secrets;
  const [otherSecret] = other.secrets;
  if (!secret || !otherSecret) return false;
  return isSamePlace(one.place, other.place) && equalConstantTime(secret, otherSecret);
}

const disconnected = (): ConnectionFailure =>
  new ConnectionFailure('INTERNAL_ERROR', 'the key store was disconnected in the meantime');

/**
 * The changes after a successful connection. The new secret is now set, so the previous one is
 * dropped.
 */
const connected = ({ secrets }: KeyStoreRecord): Partial<KeyStoreRecord> => ({
  connection: 'CONNECTED',
  dueMs: undefined,
  secrets: secrets.slice(0, 1),
});
