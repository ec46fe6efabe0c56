import { isAccount, isFreeAccount, isRegion, aliasArn, keyArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import type { Clock } from '../../../core/clock.js';
import { isHsmKeyId, isKeyStoreId, isStoredKeyId, isMaterialId } from '../../../core/ids.js';
import type { HsmKeyId, KeyStoreId, KmsKeyId, MaterialId } from '../../../core/ids.js';
import { cachedPolicy, type PolicyDocument } from '../../../auth/policies/policy-document.js';
import { principalIdsSchema } from '../../../auth/policies/principal-ids.js';
import {
  bytes,
  flag,
  id,
  int,
  list,
  number,
  object,
  oneOf,
  optional,
  text,
  type Infer,
} from '../../../protocol/schema.js';
import { LIMITS } from '../../../core/limits.js';
import { KEY_SPECS, KEY_USAGES, ORIGINS } from '../../../protocol/aws/kms-fields.js';
import { seedMemorySchema } from '../../../protocol/seed-rule.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import type { Entry } from '../../../store/store.js';
import { decodeValue, encodeValue, pickFields } from '../../../store/value.js';
import { authenticatedData, encodeHeader } from '../formats/ciphertext.js';
import { decodeGrant, type StoredGrant } from './grant-records.js';
import { decodeKeyStore, type StoredKeyStore } from './key-store-records.js';

/**
 * KMS's stored records, with one schema for each kind, and their parsed versions in the cache. A
 * record is parsed once per change, which also precomputes values that requests need.
 */
const KEY_VERSION = 8;
const MATERIAL_VERSION = 3;
const ALIAS_VERSION = 1;

const account = id<string>((value): value is string => isAccount(value));
const region = id<string>((value): value is string => isRegion(value));
const keyId = id<KmsKeyId>(isStoredKeyId);
const materialId = id<MaterialId>(isMaterialId);
const hsmKeyId = id<HsmKeyId>(isHsmKeyId);
/** simulated time in seconds since 1970, with fractions like AWS's timestamps */
const time = number;
/** request validation has already checked the length */
const content = text({ min: 0, max: LIMITS.store_value_max_bytes });

/** The simulated time as an AWS timestamp: seconds since 1970, to the millisecond. */
export const simulatedSeconds = (clock: Clock): number => Math.round(clock.simulated()) / 1000;

export const simulatedSecondsAfter = (days: number, clock: Clock): number =>
  Math.round(clock.simulated() + days * 86_400_000) / 1000;

/** Converts an AWS timestamp to milliseconds. */
export const simulatedMs = (seconds: number): number => Math.round(seconds * 1000);

/** A summary of a key's imported materials. Materials that are pending rotation are not counted. */
const importedMaterials = object({
  /** whether the HSMs hold all of them, so that the key can be used */
  isComplete: flag,
  /** when the first of them expires */
  validTo: optional(time),
  /** when the HSMs must next destroy a material, including one that is pending rotation */
  nextExpiry: optional(time),
});

const keyFields = {
  // each version has only added optional fields or values
  v: int({ min: 1, max: KEY_VERSION }),
  id: keyId,
  account,
  /** for a key from a seed of local-kms: what its ARN has in place of the account */
  arnAccount: optional(id<string>((value): value is string => isFreeAccount(value))),
  region,
  description: content,
  spec: oneOf(...KEY_SPECS),
  usage: oneOf(...KEY_USAGES),
  origin: oneOf(...ORIGINS),
  state: oneOf('Enabled', 'Disabled', 'PendingImport', 'PendingDeletion', 'PendingReplicaDeletion'),
  createdAt: time,
  policy: content,
  principalIds: principalIdsSchema,
  /** what a seed last gave; absent if that is not known */
  seeded: optional(seedMemorySchema),
  /** only until a key of an older version gets `seeded`: the digest of its seed's policy */
  seedPolicy: optional(text({ max: 64 })),
  multiRegion: flag,
  /** for a multi-Region key: the region of the primary key */
  primaryRegion: optional(region),
  /** for a primary key: the regions of its replicas, sorted */
  replicaRegions: optional(list(region, { max: LIMITS.kms_replicas_max })),
  /**
   * for a multi-Region key: the vault in which it shares materials with related keys; absent if it
   * does not share them
   */
  sharedVault: optional(text({ max: 256 })),
  /** the custom key store; absent for KMS's own key store */
  keyStore: optional(id<KeyStoreId>(isKeyStoreId)),
  /** for a key in an external key store: the key's id in the external key manager */
  xksKey: optional(text({ max: 128 })),
  /** absent before the first import */
  currentMaterial: optional(materialId),
  /** absent before the first import, and on keys of other origins */
  imported: optional(importedMaterials),
  /** the number of on-demand rotations, which is limited */
  onDemandRotations: int({ min: 0 }),
  /** an on-demand rotation that is in progress, because AWS's delays are simulated */
  pendingRotation: optional(
    object({
      startedAt: time,
      /** when it ends by itself, in milliseconds of steady time */
      dueMs: number,
      /** only in older records, and ignored: the material that was pending at the start */
      material: optional(materialId),
    }),
  ),
  tags: list(object({ key: content, value: content }), { max: LIMITS.kms_tags_max }),
  /**
   * `AWS` for an AWS managed key, which rotates every 365 days; absent for a customer managed key
   */
  manager: optional(oneOf('AWS')),
  /**
   * when the key ceases to exist; set while its deletion is pending. For a primary key that is
   * waiting for its replicas, this is the earliest possible date so far
   */
  deletionDate: optional(time),
  /**
   * for a primary key that is waiting for its replicas: the waiting period in days after the last
   * replica is deleted
   */
  pendingWindowDays: optional(int({ min: 1, max: LIMITS.kms_deletion_window_max_days })),
  /** whether removal has started, after which moving the clock back does not restore the key */
  isGoing: optional(flag),
  /** automatic rotation; absent if not enabled */
  rotation: optional(
    object({ periodDays: int({ min: 1, max: LIMITS.kms_rotation_period_max_days }), next: time }),
  ),
};
const keyRecord = object(keyFields);
const KEY_FIELDS = Object.keys(keyFields).filter((name) => name !== 'v');
/** a tag of a key (KMS API, Tag) */
export interface Tag {
  readonly key: string;
  readonly value: string;
}

export type KeyRecord = Omit<Infer<typeof keyRecord>, 'v'>;

const materialRecord = object({
  v: int({ min: 1, max: MATERIAL_VERSION }),
  id: materialId,
  key: keyId,
  /** the vault that holds the HSM key */
  vault: text({ max: 256 }),
  /** absent if imported material was deleted or has expired, or a lost version was given up */
  hsmKey: optional(hsmKeyId),
  /** for a key pair: SubjectPublicKeyInfo, DER */
  publicKey: optional(bytes({ min: 16, max: 8_192 })),
  createdAt: time,
  /** absent on a key's first material */
  rotation: optional(object({ date: time, type: oneOf('AUTOMATIC', 'ON_DEMAND') })),
  imported: optional(
    object({
      description: optional(content),
      validTo: optional(time),
      /** whether it is pending rotation and has never been the current material */
      isPending: optional(flag),
    }),
  ),
});
export type MaterialRecord = Omit<Infer<typeof materialRecord>, 'v'>;

const aliasRecord = object({
  v: oneOf(ALIAS_VERSION),
  /** begins with `alias/` */
  name: text({ max: 1_024, pattern: /^alias\// }),
  target: keyId,
  createdAt: time,
  updatedAt: time,
});
export type AliasRecord = Omit<Infer<typeof aliasRecord>, 'v'>;

/** The last use of a key, held in memory until it is stored; see key-usage. */
export interface KeyUse {
  readonly key: Pick<StoredKey, 'path' | 'account' | 'region' | 'id'>;
  /** whether it still has to be stored; readers ignore it otherwise */
  isTracked: boolean;
  action: string;
  requestId: string;
  /** simulated time, in whole seconds since 1970 */
  at: number;
  /** the number of its record in the audit log */
  record: number;
}

/** The mutable fields that all regions of a multi-Region key share. */
export type SharedFields = Pick<
  KeyRecord,
  'currentMaterial' | 'rotation' | 'onDemandRotations' | 'pendingRotation'
>;

/** Whether a key is the replica of a multi-Region key. */
export const isReplica = ({
  primaryRegion,
  region: own,
}: Pick<KeyRecord, 'primaryRegion' | 'region'>): boolean =>
  primaryRegion !== undefined && primaryRegion !== own;

/** Whether a key is scheduled for deletion, possibly after its replicas. */
export const isPendingDeletion = ({ state }: Pick<KeyRecord, 'state'>): boolean =>
  state === 'PendingDeletion' || state === 'PendingReplicaDeletion';

/**
 * The path segment under which a key's materials are stored: its region, or the vault that its
 * regions share.
 */
export const materialScope = ({
  sharedVault,
  region: own,
}: Pick<KeyRecord, 'sharedVault' | 'region'>): string => sharedVault ?? own;

export interface StoredKey extends KeyRecord {
  readonly kind: 'key';
  readonly arn: string;
  /** its path in the store, and the revision for conditional changes */
  readonly path: string;
  readonly modRevision: number;
  /** when the key ceases to exist, in milliseconds of simulated time; usually Infinity */
  readonly goneAtMs: number;
  /**
   * until when this record is accurate: `goneAtMs`, or the expiry of imported material if that is
   * earlier. -Infinity for a key in a custom key store, whose availability depends on the
   * connection
   */
  readonly trueUntilMs: number;
  /** the store path of its custom key store; empty if it has none */
  readonly keyStorePath: string;
  /** the store path of its current material, if it has one */
  readonly materialPath: string;
  readonly document: PolicyDocument;
  /**
   * the state shown instead of `state` while AWS's delay is simulated or the key store is not
   * connected
   */
  readonly transition: 'Creating' | 'Updating' | 'Unavailable' | undefined;
  /** written by key-usage on every use; kept here to avoid a lookup */
  use: KeyUse | undefined;
}

export interface StoredMaterial extends MaterialRecord {
  readonly kind: 'material';
  /** the first bytes of every new ciphertext under this material */
  readonly header: Uint8Array;
  /** GCM's additional authenticated data without an encryption context */
  readonly aad: Uint8Array;
}

export interface StoredAlias extends AliasRecord {
  readonly kind: 'alias';
  readonly arn: string;
  readonly path: string;
  readonly modRevision: number;
  /** the store path of its target key */
  readonly targetPath: string;
}

export type StoredRecord = StoredKey | StoredMaterial | StoredAlias | StoredGrant | StoredKeyStore;

/** Omits fields that are not part of the stored record. */
export function encodeKey(key: KeyRecord): Uint8Array {
  const record = pickFields(key, KEY_FIELDS);
  keyRecord({ v: KEY_VERSION, ...record });
  return encodeValue(KEY_VERSION, record);
}

/** Omits fields that are not part of the stored record. */
export function encodeMaterial(material: MaterialRecord): Uint8Array {
  const { id, key, vault, hsmKey, publicKey, createdAt, rotation, imported } = material;
  const fields = { id, key, vault, hsmKey, publicKey, createdAt, rotation, imported };
  const pairs = Object.entries(fields).filter(([, value]) => value !== undefined);
  return encodeValue(MATERIAL_VERSION, Object.fromEntries(pairs));
}

export const encodeAlias = (alias: AliasRecord): Uint8Array => encodeValue(ALIAS_VERSION, alias);

/**
 * Parses an entry under `kms/`.
 * @throws StoreCorrupt
 */
export function decodeRecord(entry: Entry): StoredRecord {
  const [, kind, account = '', region = ''] = entry.key.split('/');
  if (kind === 'key') return decodeKey(entry);
  if (kind === 'material') return decodeMaterial(entry);
  if (kind === 'grant') return decodeGrant(entry);
  if (kind === 'key-store') return decodeKeyStore(entry);
  assert(kind === 'alias', 'a known kind of record');
  const { v: _, ...alias } = decodeValue(entry.value, aliasRecord);
  return {
    ...alias,
    kind: 'alias',
    arn: aliasArn(region, account, alias.name),
    path: entry.key,
    modRevision: entry.modRevision,
    targetPath: KEYSPACE.kmsKey(account, region, alias.target),
  };
}

export function decodeKey(entry: Entry): StoredKey {
  const key = decodeValue(entry.value, keyRecord);
  const path = KEYSPACE.kmsKey(key.account, key.region, key.id);
  assert(path === entry.key, 'a key path matches its record');
  // no object spread: all keys must have the same hidden class, because each request reads them
  return {
    kind: 'key',
    id: key.id,
    account: key.account,
    arnAccount: key.arnAccount,
    region: key.region,
    description: key.description,
    spec: key.spec,
    usage: key.usage,
    origin: key.origin,
    state: key.state,
    createdAt: key.createdAt,
    policy: key.policy,
    principalIds: key.principalIds,
    seeded: key.seeded,
    seedPolicy: key.seedPolicy,
    multiRegion: key.multiRegion,
    primaryRegion: key.primaryRegion,
    replicaRegions: key.replicaRegions,
    sharedVault: key.sharedVault,
    keyStore: key.keyStore,
    xksKey: key.xksKey,
    currentMaterial: key.currentMaterial,
    imported: key.imported,
    onDemandRotations: key.onDemandRotations,
    pendingRotation: key.pendingRotation,
    tags: key.tags,
    manager: key.manager,
    deletionDate: key.deletionDate,
    pendingWindowDays: key.pendingWindowDays,
    isGoing: key.isGoing,
    rotation: key.rotation,
    goneAtMs: goneAtMs(key),
    trueUntilMs: trueUntilMs(key),
    keyStorePath: key.keyStore ? KEYSPACE.kmsKeyStore(key.account, key.region, key.keyStore) : '',
    arn: keyArn(key.region, key.arnAccount ?? key.account, key.id),
    path: entry.key,
    modRevision: entry.modRevision,
    materialPath: currentPath(key),
    document: cachedPolicy(key.policy, 'key'),
    transition: undefined,
    use: undefined,
  };
}

export function goneAtMs({ state, deletionDate, isGoing }: KeyRecord): number {
  if (isGoing) return -Infinity;
  return state === 'PendingDeletion' ? simulatedMs(deletionDate ?? 0) : Infinity;
}

const trueUntilMs = (key: KeyRecord): number =>
  key.keyStore === undefined ? Math.min(goneAtMs(key), expiresAtMs(key)) : -Infinity;

const expiresAtMs = ({ imported }: KeyRecord): number =>
  imported?.validTo === undefined ? Infinity : simulatedMs(imported.validTo);

const currentPath = (key: KeyRecord): string =>
  key.currentMaterial
    ? KEYSPACE.kmsMaterial(key.account, materialScope(key), key.id, key.currentMaterial)
    : '';

/**
 * Returns a key as of a given simulated time, or undefined once its deletion date has passed. If
 * its imported material has expired, the key is pending import, whether or not the HSMs have
 * destroyed the material yet.
 */
export function keyAt(key: StoredKey, nowMs: number): StoredKey | undefined {
  if (nowMs < key.trueUntilMs) return key;
  if (nowMs >= key.goneAtMs) return undefined;
  if (key.keyStore !== undefined) return key;
  const state = isPendingDeletion(key) ? key.state : 'PendingImport';
  const { nextExpiry } = key.imported ?? {};
  return { ...key, state, imported: { isComplete: false, nextExpiry } };
}

function decodeMaterial(entry: Entry): StoredMaterial {
  const material = decodeValue(entry.value, materialRecord);
  const { id, key } = material;
  assert(entry.key.endsWith(`/${key}/${id}`), 'a material path matches its record');
  const header = encodeHeader(key, id);
  // no object spread, as in `decodeKey`
  return {
    kind: 'material',
    id,
    key,
    vault: material.vault,
    hsmKey: material.hsmKey,
    publicKey: material.publicKey,
    createdAt: material.createdAt,
    rotation: material.rotation,
    imported: material.imported,
    header,
    aad: authenticatedData(header),
  };
}
