import { isDeepStrictEqual } from 'node:util';
import { isAccount, isRegion } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import type { CommitPart } from '../../../core/commit.js';
import { isKeyStoreId, type KeyStoreId } from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { CONNECTION_ERRORS } from '../../../core/key-stores/connection-failure.js';
import type { KeyStore, KeyStoreLocation } from '../../../core/key-stores/connector.js';
import {
  bytes,
  id,
  list,
  number,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../../protocol/schema.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Entry } from '../../../store/store.js';
import { decodeValue, encodeValue, omitUndefined } from '../../../store/value.js';

/** The record of a custom key store. Version 2 added `ca` and `credentialAt`, and 3 `family`. */
const VERSION = 3;

const given = text({ max: 256 });
const record = object({
  v: oneOf(1, 2, VERSION),
  id: id<KeyStoreId>(isKeyStoreId),
  account: id<string>((value): value is string => isAccount(value)),
  region: id<string>((value): value is string => isRegion(value)),
  name: given,
  /** simulated time in seconds since 1970 */
  createdAt: number,
  /** the same for the latest change of a proxy's credential */
  credentialAt: optional(number),
  /**
   * the last requested state, or its outcome; `connectionState` gives the state that clients see
   */
  connection: oneOf('CONNECTED', 'CONNECTING', 'FAILED', 'DISCONNECTED', 'DISCONNECTING'),
  /** when connecting or disconnecting completes, in milliseconds of simulated time */
  dueMs: optional(number),
  /** why connecting failed */
  failure: optional(oneOf(...CONNECTION_ERRORS)),
  cloudHsm: optional(object({ cluster: given, trustAnchor: text({ max: 5_000 }) })),
  family: optional(given),
  proxy: optional(
    object({
      connectivity: oneOf('PUBLIC_ENDPOINT', 'VPC_ENDPOINT_SERVICE'),
      endpoint: given,
      path: given,
      accessKeyId: given,
      serviceName: optional(given),
      serviceOwner: optional(given),
      ca: optional(text({ max: LIMITS.key_store_ca_max_chars })),
    }),
  ),
  /** encrypted; see KeyStoreSecrets */
  secrets: list(bytes({ max: 1_024 }), { min: 1, max: 2 }),
});
type KeyStoreFields = Omit<Infer<typeof record>, 'v'>;

export interface KeyStoreRecord
  extends KeyStore, Omit<KeyStoreFields, 'cloudHsm' | 'proxy' | 'family'> {}
export type ConnectionState = KeyStoreRecord['connection'];

export interface StoredKeyStore extends KeyStoreRecord {
  readonly kind: 'key-store';
  readonly path: string;
  readonly modRevision: number;
}

/** Omits fields that are not part of the stored record. */
export function encodeKeyStore(store: KeyStoreRecord): Uint8Array {
  const { account, region, name, createdAt, connection, dueMs, failure, secrets } = store;
  const fields = { id: store.id, account, region, name, createdAt, connection, dueMs, failure };
  const { type, ...place } = store.place;
  const of = { [type === 'AWS_CLOUDHSM' ? 'cloudHsm' : 'proxy']: omitUndefined(place) };
  const { credentialAt, family } = store;
  const stored = omitUndefined({ ...fields, credentialAt, family, ...of, secrets });
  return encodeValue(VERSION, stored);
}

/** Whether two descriptions refer to the same location, ignoring undefined fields. */
export const isSamePlace = (one: KeyStoreLocation, other: KeyStoreLocation): boolean =>
  isDeepStrictEqual(omitUndefined(one), omitUndefined(other));

/** @throws StoreCorrupt */
export function decodeKeyStore(entry: Entry): StoredKeyStore {
  const { v: _, cloudHsm, proxy, ...store } = decodeValue(entry.value, record);
  const path = KEYSPACE.kmsKeyStore(store.account, store.region, store.id);
  assert(path === entry.key, 'the path of a key store matches its record');
  return {
    ...store,
    kind: 'key-store',
    place: toLocation({ cloudHsm, proxy }),
    path,
    modRevision: entry.modRevision,
  };
}

function toLocation({
  cloudHsm,
  proxy,
}: Pick<KeyStoreFields, 'cloudHsm' | 'proxy'>): KeyStoreLocation {
  if (cloudHsm) return { type: 'AWS_CLOUDHSM', ...cloudHsm };
  assert(proxy, 'a key store has a cluster or a proxy');
  return { type: 'EXTERNAL_KEY_STORE', ...proxy };
}

/**
 * The state at a given simulated time. A key store is disconnected as soon as that is requested,
 * but shows as DISCONNECTING until `dueMs`.
 */
export const connectionState = (
  { connection, dueMs = 0 }: Pick<KeyStoreRecord, 'connection' | 'dueMs'>,
  nowMs: number,
): ConnectionState =>
  connection === 'DISCONNECTING' && nowMs >= dueMs ? 'DISCONNECTED' : connection;

/** The part of a commit that creates a key store. */
export const createKeyStorePart = (store: KeyStoreRecord, path: string): CommitPart => ({
  compares: [{ key: path, modRevision: null }],
  writes: [{ op: 'put', key: path, value: encodeKeyStore(store) }],
});

/** The part of a commit that changes a key store, if it is unchanged since it was read. */
export const changeKeyStorePart = (
  store: StoredKeyStore,
  changes: Partial<KeyStoreRecord>,
): CommitPart => ({
  ...keyStoreUnchanged(store),
  writes: [{ op: 'put', key: store.path, value: encodeKeyStore({ ...store, ...changes }) }],
});

/** The part of a commit that deletes a key store, if it is unchanged since it was read. */
export const deleteKeyStorePart = (store: StoredKeyStore): CommitPart => ({
  ...keyStoreUnchanged(store),
  writes: [{ op: 'delete', key: store.path }],
});

/** The part of a commit that requires a key store to be unchanged since it was read. */
export const keyStoreUnchanged = ({ path, modRevision }: StoredKeyStore): CommitPart => ({
  compares: [{ key: path, modRevision }],
  writes: [],
});
