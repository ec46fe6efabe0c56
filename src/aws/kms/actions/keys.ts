import { keyArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import { wipe } from '../../../core/bytes.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { completionPart, type CompletionResult } from '../../../core/completion.js';
import { KeyspanError } from '../../../core/errors.js';
import {
  isKeyStoreId,
  isKmsKeyId,
  isMaterialId,
  newKmsKeyId,
  newMultiRegionKeyId,
  type KmsKeyId,
  type MaterialId,
} from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import type { KeyState } from '../../../protocol/aws/kms-fields.js';
import type { AccessDetails } from '../access/access-context.js';
import {
  authorizeAccount,
  authorizeKey,
  authorizeTags,
  findAuthorized,
} from '../access/authorize.js';
import { requireQuota, type QuotaItem } from '../../../store/quotas.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { createKeyPart } from '../records/due-keys.js';
import type { RecordCache } from '../cache/record-cache.js';
import { requireState } from '../keys/key.js';
import { ID_TAG, readCustomId, readCustomMaterial } from '../formats/custom-tags.js';
import { algorithmFields, readKeyKind, toVaultKeyKind } from '../formats/key-spec.js';
import { changeKey } from '../keys/key-change.js';
import { findKey, findKeyById } from '../keys/key-lookup.js';
import { addMaterial, commitPrepared, NOTHING } from '../keys/materials.js';
import { paginate, readMarker } from '../keys/pagination.js';
import { listReplicaRegions } from '../keys/related-keys.js';
import { keyStoreUnchanged } from '../records/key-store-records.js';
import {
  findKeyStore,
  keyStoreFields,
  requireConnection,
  unknownKeyStore,
} from '../key-stores/key-store-lookup.js';
import { bypassCondition, checkPolicy, defaultPolicy } from './policies.js';
import { simulatedSeconds, isReplica, type KeyRecord } from '../records/records.js';
import type { KmsActions, KmsResponse, KmsContext } from '../requests/request.js';
import type { KmsRequest } from '../requests/request.js';
import { readTags, requestTags } from './tags.js';

export const KEY_ACTIONS = {
  CreateKey: {
    scope: 'account',
    states: 'any',
    quota: 5,
    logs: ['CustomerMasterKeySpec', 'KeyMetadata', 'KeyUsage', 'MultiRegion', 'Origin', 'XksKeyId'],
    defaults: {
      Description: '',
      Origin: 'AWS_KMS',
      BypassPolicyLockoutSafetyCheck: false,
      KeySpec: 'SYMMETRIC_DEFAULT',
      KeyUsage: 'ENCRYPT_DECRYPT',
    },
    replay: createdKey,
    run: createKey,
  },
  DescribeKey: { scope: 'any key', states: 'any', quota: 2_000, run: describeKey },
  GetKeyLastUsage: {
    scope: 'own key',
    states: 'any',
    quota: 5,
    needsLeader: true,
    run: getKeyLastUsage,
  },
  ListKeys: {
    scope: 'account',
    states: 'any',
    quota: 500,
    logs: ['ResourceOwners'],
    run: listKeys,
  },
  EnableKey: {
    scope: 'own key',
    states: 'switch',
    quota: 5,
    run: (kms, request) => switchState(kms, request, 'Enabled'),
  },
  DisableKey: {
    scope: 'own key',
    states: 'switch',
    quota: 5,
    run: (kms, request) => switchState(kms, request, 'Disabled'),
  },
  UpdateKeyDescription: { scope: 'own key', states: 'attach', quota: 5, run: updateKeyDescription },
} satisfies KmsActions;

const LIST_LIMIT = 100;

/** No commit protects an id across accounts and regions, so requests for one id take turns. */
const customIds = new KeyedQueue();

async function createKey(kms: KmsContext, request: KmsRequest<'CreateKey'>): Promise<KmsResponse> {
  const id = readCustomId(request.params);
  if (id === undefined) {
    const random = request.params.MultiRegion ? newMultiRegionKeyId() : newKmsKeyId();
    return await storeKey(kms, request, newKey(kms, request, random));
  }
  return await customIds.run(id, async () => {
    const key = newKey(kms, request, id);
    requireFreeId(kms, key);
    return await storeKey(kms, request, key);
  });
}

/** @throws AlreadyExistsException */
function requireFreeId({ records }: KmsContext, key: KeyRecord): void {
  if (!records.isElsewhere(key) && !records.hasKeyInAnyRegion(key.id)) return;
  const message = `The key id ${key.id} in the tag ${ID_TAG} is already taken.`;
  throw new KeyspanError('AlreadyExistsException', message);
}

/** Creates a key with the material of its request, if there is any. */
async function storeKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  key: KeyRecord,
): Promise<KmsResponse> {
  const { customMaterial } = request;
  if (customMaterial === undefined) return await commitKey(kms, request, key);
  const given = readCustomMaterial(customMaterial, { ...key, spec: toVaultKeyKind(key).spec });
  try {
    return await commitKey(kms, request, key, given);
  } finally {
    wipe(given);
  }
}

async function commitKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  key: KeyRecord,
  given?: Uint8Array,
): Promise<KmsResponse> {
  const inKeyStore = requireKeyStore(kms, request);
  if (key.origin === 'EXTERNAL') return await createEmptyKey(kms, request, key);
  let created: KeyRecord | undefined;
  const complete = (material: { readonly id: MaterialId }): { part: CommitPart } => {
    created = { ...key, currentMaterial: material.id };
    const { id, createdAt } = key;
    const kept = { id, createdAt, material: material.id };
    const creation = joinParts(createKeyPart(created), inKeyStore);
    return { part: joinParts(creation, completionPart(request.call, kept)) };
  };
  await addMaterial(kms, { call: request.call, given }, key, complete, keyQuota(kms.records, key));
  return { KeyMetadata: created && withKeyStore(kms, created, toKeyMetadata(created)) };
}

/**
 * Checks the custom key store of a new key.
 * @returns the part of a commit that requires the store to be unchanged
 * @throws CustomKeyStoreNotFoundException, CustomKeyStoreInvalidStateException,
 * UnsupportedOperationException
 */
function requireKeyStore(kms: KmsContext, { caller, params }: KmsRequest<'CreateKey'>): CommitPart {
  if (params.CustomKeyStoreId === undefined) return NOTHING;
  const store = findKeyStore(kms.records, caller, params.CustomKeyStoreId);
  if (store.place.type !== params.Origin) {
    const { id, place } = store;
    const message = `${id} is of type ${place.type}, not valid with Origin ${params.Origin}.`;
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  requireConnection(kms, store, 'CONNECTED');
  return keyStoreUnchanged(store);
}

/** Adds the custom key store fields to KeyMetadata. */
export const withKeyStore = (
  { records }: Pick<KmsContext, 'records'>,
  key: KeyRecord,
  metadata: KmsResponse,
): KmsResponse => ({ ...metadata, ...keyStoreFields(records, key) });

/** Creates a key without material, which its owner will import. */
async function createEmptyKey(
  kms: KmsContext,
  { call }: KmsRequest<'CreateKey'>,
  key: KeyRecord,
): Promise<KmsResponse> {
  const kept = completionPart(call, { id: key.id, createdAt: key.createdAt });
  const complete = (turn: CommitPart): CommitPart => joinParts(createKeyPart(key), kept, turn);
  await commitPrepared(kms, call, [], complete, keyQuota(kms.records, key));
  return { KeyMetadata: toKeyMetadata(key) };
}

interface NewKeyOptions {
  readonly isSeeded?: boolean;
  /** whether the key is a replica of a multi-Region key */
  readonly isReplica?: boolean;
}

/**
 * Builds the record of a new key that has no material yet.
 * @throws the errors of CreateKey
 */
export function newKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  id: KmsKeyId,
  options: NewKeyOptions = {},
): KeyRecord {
  const { isSeeded = false } = options;
  const { caller, params } = request;
  const { account } = caller.principal;
  const arn = keyArn(caller.region, account, id);
  const details = newKeyDetails(params, options);
  authorizeAccount(kms, request, '*', details);
  if (params.Tags && params.Tags.length > 0) authorizeTags(kms, request, arn, details);
  const key = requestedKey(request, { id, createdAt: simulatedSeconds(kms.clock) });
  checkPolicy(kms, key.policy, caller, {
    details: { keys: () => keyKindConditions(params, options) },
    keyArn: arn,
    bypassLockoutCheck: params.BypassPolicyLockoutSafetyCheck,
    isSeeded,
  });
  requireQuota(keyQuota(kms.records, key));
  request.resource = arn;
  const isShared = key.multiRegion && key.origin === 'AWS_KMS';
  return isShared ? { ...key, sharedVault: kms.vaults.own(caller.region).id } : key;
}

/**
 * Builds the record that a request describes, without checking permissions.
 * @throws the errors of CreateKey for unsupported keys
 */
export function requestedKey(
  { caller, params }: Pick<KmsRequest<'CreateKey'>, 'caller' | 'params'>,
  { id, createdAt }: Pick<KeyRecord, 'id' | 'createdAt'>,
): KeyRecord {
  const { account } = caller.principal;
  const { spec, usage } = readKeyKind(params);
  const { Origin: origin = 'AWS_KMS', CustomKeyStoreId: keyStore } = params;
  if (keyStore !== undefined && !isKeyStoreId(keyStore)) throw unknownKeyStore(keyStore);
  return {
    id,
    account,
    region: caller.region,
    description: params.Description ?? '',
    spec,
    usage,
    origin,
    state: origin === 'EXTERNAL' ? 'PendingImport' : 'Enabled',
    createdAt,
    policy: params.Policy ?? defaultPolicy(account),
    multiRegion: params.MultiRegion ?? false,
    ...(params.MultiRegion && { primaryRegion: caller.region, replicaRegions: [] }),
    ...(keyStore && { keyStore, xksKey: params.XksKeyId }),
    onDemandRotations: 0,
    tags: readTags(params.Tags),
  };
}

const newKeyDetails = (params: KmsParams<'CreateKey'>, options: NewKeyOptions): AccessDetails => ({
  requestTags: requestTags(params.Tags),
  keys: () => [
    ...keyKindConditions(params, options),
    ...bypassCondition(params.BypassPolicyLockoutSafetyCheck),
  ],
});

/** Condition keys of a new key, including defaults. */
function keyKindConditions(
  params: KmsParams<'CreateKey'>,
  options: NewKeyOptions,
): [string, string[]][] {
  const spec = params.KeySpec ?? params.CustomerMasterKeySpec ?? 'SYMMETRIC_DEFAULT';
  const usage = params.KeyUsage ?? 'ENCRYPT_DECRYPT';
  const type = options.isReplica ? 'REPLICA' : 'PRIMARY';
  return [
    ...(params.MultiRegion ? [['kms:MultiRegionKeyType', [type]] as [string, string[]]] : []),
    ['kms:KeySpec', [spec]],
    ['kms:CustomerMasterKeySpec', [spec]],
    ['kms:KeyUsage', [usage]],
    ['kms:CustomerMasterKeyUsage', [usage]],
    ['kms:KeyOrigin', [params.Origin ?? 'AWS_KMS']],
    ['kms:MultiRegion', [String(params.MultiRegion ?? false)]],
  ];
}

/** The quota of keys per account and region. */
export function keyQuota(
  records: RecordCache,
  key: Pick<KeyRecord, 'account' | 'region' | 'id'>,
): QuotaItem {
  const { account, region, id } = key;
  const max = LIMITS.kms_keys_max;
  return {
    kind: `keys of ${account} in ${region}`,
    path: KEYSPACE.kmsKey(account, region, id),
    max,
    count: () => records.keyCount(account, region),
    isCounted: (path) => records.hasKey(path),
    exceeded: () => {
      const message = `An account can have at most ${max} KMS keys in a region.`;
      return new KeyspanError('LimitExceededException', message);
    },
  };
}

/** A key with the state that clients see. */
type ShownKey = Omit<KeyRecord, 'state'> & {
  readonly state: KeyState;
  readonly transition?: KeyState | undefined;
};

/**
 * Builds the KeyMetadata of the KMS API.
 * @param replicaRegions the replica regions of a multi-Region key
 */
export function toKeyMetadata(key: ShownKey, replicaRegions: readonly string[] = []): KmsResponse {
  const { transition: state = key.state, imported, currentMaterial } = key;
  const isInKeyStore = key.origin !== 'AWS_KMS' && key.origin !== 'EXTERNAL';
  const showsMaterial = key.spec === 'SYMMETRIC_DEFAULT' && state !== 'Creating' && !isInKeyStore;
  return {
    AWSAccountId: key.account,
    KeyId: key.id,
    Arn: keyArn(key.region, key.arnAccount ?? key.account, key.id),
    CreationDate: key.createdAt,
    Enabled: state === 'Enabled',
    Description: key.description,
    KeyUsage: key.usage,
    KeyState: state,
    Origin: key.origin,
    KeyManager: key.manager ?? 'CUSTOMER',
    CustomerMasterKeySpec: key.spec,
    KeySpec: key.spec,
    ...algorithmFields(key),
    MultiRegion: key.multiRegion,
    ...(key.multiRegion && {
      MultiRegionConfiguration: toMultiRegionConfiguration(key, replicaRegions),
    }),
    ...(showsMaterial && currentMaterial && { CurrentKeyMaterialId: currentMaterial }),
    ...(imported?.isComplete && expirationFields(imported)),
    ...(state === 'PendingDeletion' && { DeletionDate: key.deletionDate }),
    ...(state === 'PendingReplicaDeletion' && {
      PendingDeletionWindowInDays: key.pendingWindowDays,
    }),
  };
}

/** KMS API, MultiRegionConfiguration */
function toMultiRegionConfiguration(key: ShownKey, replicaRegions: readonly string[]): KmsResponse {
  const keyIn = (region: string): KmsResponse => ({
    Arn: keyArn(region, key.account, key.id),
    Region: region,
  });
  return {
    MultiRegionKeyType: isReplica(key) ? 'REPLICA' : 'PRIMARY',
    PrimaryKey: keyIn(key.primaryRegion ?? key.region),
    ReplicaKeys: replicaRegions.map(keyIn),
  };
}

/**
 * The fields of KeyMetadata, and of a rotation entry, that say whether imported material expires.
 */
export const expirationFields = ({
  validTo,
}: {
  readonly validTo?: number | undefined;
}): KmsResponse =>
  validTo === undefined
    ? { ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE' }
    : { ExpirationModel: 'KEY_MATERIAL_EXPIRES', ValidTo: validTo };

async function describeKey(
  kms: KmsContext,
  request: KmsRequest<'DescribeKey'>,
): Promise<KmsResponse> {
  const { key, alias } = findKey(kms.records, request, request.params.KeyId);
  authorizeKey(kms, request, key, { alias });
  const metadata = toKeyMetadata(key, listReplicaRegions(kms.records, key));
  return { KeyMetadata: withKeyStore(kms, key, metadata) };
}

/** Returns the key's id, not its ARN, as in the developer guide's examples. */
async function getKeyLastUsage(
  kms: KmsContext,
  request: KmsRequest<'GetKeyLastUsage'>,
): Promise<KmsResponse> {
  const key = findAuthorized(kms, request);
  const last = await kms.usage.lastUse(key);
  return {
    KeyId: key.id,
    KeyLastUsage: last
      ? {
          Operation: last.action,
          Timestamp: last.at,
          CloudTrailEventId: last.eventId,
          KmsRequestId: last.requestId,
        }
      : {},
    TrackingStartDate: kms.usage.trackedSince(key),
    KeyCreationDate: key.createdAt,
  };
}

/** Lists the caller's own keys. AWS RAM, which shares keys of other accounts, is not supported. */
async function listKeys(kms: KmsContext, request: KmsRequest<'ListKeys'>): Promise<KmsResponse> {
  const { principal, region } = request.caller;
  const { Limit = LIST_LIMIT, Marker, ResourceOwners = ['SELF'] } = request.params;
  authorizeAccount(kms, request);
  const page = { after: readMarker(Marker), limit: Limit + 1 };
  const hasOwn = ResourceOwners.includes('SELF');
  const found = hasOwn ? kms.records.keys(principal.account, region, page) : [];
  const { items, fields } = paginate(found, Limit, (key) => key.id);
  return { Keys: items.map((key) => ({ KeyId: key.id, KeyArn: key.arn })), ...fields };
}

async function switchState(
  kms: KmsContext,
  request: KmsRequest<'EnableKey' | 'DisableKey'>,
  state: KeyRecord['state'],
): Promise<KmsResponse> {
  const key = findKeyById(kms.records, request, request.params.KeyId);
  const idle = state === 'Disabled' ? [await kms.usage.idleTime(key)] : [];
  authorizeKey(kms, request, key, { keys: () => idle });
  requireState(key, request.rules);
  if (key.state !== state) await changeKey(kms, request, key, { state });
  return {};
}

async function updateKeyDescription(
  kms: KmsContext,
  request: KmsRequest<'UpdateKeyDescription'>,
): Promise<KmsResponse> {
  const { Description } = request.params;
  const key = findAuthorized(kms, request);
  requireState(key, request.rules);
  if (key.description !== Description) {
    await changeKey(kms, request, key, { description: Description });
  }
  return {};
}

/** Rebuilds the response to a CreateKey request that has already completed. */
function createdKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  { id, material, createdAt }: CompletionResult,
): KmsResponse {
  const [key, currentMaterial] = [String(id), String(material)];
  assert(isKmsKeyId(key), 'the stored result has a key id');
  const record = requestedKey(request, { id: key, createdAt: Number(createdAt) });
  request.resource = keyArn(record.region, record.account, key);
  // a key that is pending import has no material
  if (!isMaterialId(currentMaterial)) return { KeyMetadata: toKeyMetadata(record) };
  return { KeyMetadata: withKeyStore(kms, record, toKeyMetadata({ ...record, currentMaterial })) };
}
