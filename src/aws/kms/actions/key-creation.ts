import { applyRule } from '../../../auth/enforcement.js';
import { keyArn } from '../../../core/arn.js';
import { assert } from '../../../core/assert.js';
import { wipe } from '../../../core/bytes.js';
import { joinParts, type CommitPart } from '../../../core/commit.js';
import { completionPart, type CompletionResult } from '../../../core/completion.js';
import { KeyspanError } from '../../../core/errors.js';
import { ExplainedError } from '../../../core/errors/explained-error.js';
import {
  isKeyStoreId,
  isMaterialId,
  isStoredKeyId,
  newKmsKeyId,
  newMultiRegionKeyId,
  type KmsKeyId,
  type MaterialId,
} from '../../../core/ids.js';
import { LIMITS } from '../../../core/limits.js';
import { KeyedQueue } from '../../../core/tasks/keyed-queue.js';
import type { KmsParams } from '../../../protocol/aws/kms.js';
import { KEYSPACE } from '../../../store/keyspace.js';
import { requireQuota, type QuotaItem } from '../../../store/quotas.js';
import { requireMultiRegionPermission } from '../../../auth/rules/dependent-permissions.js';
import type { AccessDetails } from '../access/access-context.js';
import { authorizeAccount, authorizeTags, toAccessParts } from '../access/authorize.js';
import type { RecordCache } from '../cache/record-cache.js';
import { ID_TAG, readCustomId, readCustomMaterial } from '../formats/custom-tags.js';
import { describeWrongOrigin, readKeyKind, toVaultKeyKind } from '../formats/key-spec.js';
import {
  findBackingKeyId,
  findKeyStore,
  isInterrupted,
  requireConnection,
  unknownKeyStore,
} from '../key-stores/key-store-lookup.js';
import { withKeyStore, toKeyMetadata } from '../keys/key-metadata.js';
import { addMaterial, commitPrepared, NOTHING } from '../keys/materials.js';
import { createKeyPart } from '../records/due-keys.js';
import { keyStoreUnchanged, type StoredKeyStore } from '../records/key-store-records.js';
import { simulatedSeconds, type KeyRecord } from '../records/records.js';
import type { KmsResponse, KmsContext, KmsRequest } from '../requests/request.js';
import { bypassCondition, checkPolicy, defaultPolicy } from './policies.js';
import { checkTagCharacters, readTags, requestTags } from './tags.js';

/** No commit protects an id across accounts and regions, so requests for one id take turns. */
const customIds = new KeyedQueue();

export async function createKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
): Promise<KmsResponse> {
  const id = readCustomId(request.params, kms);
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
  if (key.multiRegion) {
    requireMultiRegionPermission(toAccessParts(kms), request);
    await kms.identities.linkService?.(key.account, 'mrk.kms.amazonaws.com', kms.clock.simulated());
  }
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
  const store = requireKeyStore(kms, request);
  const inKeyStore = store ? keyStoreUnchanged(store) : NOTHING;
  if (key.origin === 'EXTERNAL' && !given) return await createEmptyKey(kms, request, key);
  let created: KeyRecord | undefined;
  const complete = (material: { readonly id: MaterialId }): { part: CommitPart } => {
    created = withMaterial(key, material.id);
    const { id, createdAt } = key;
    const kept = { id, createdAt, material: material.id };
    const creation = joinParts(createKeyPart(created), inKeyStore);
    return { part: joinParts(creation, completionPart(request.call, kept)) };
  };
  const quota = keyQuota(kms.records, key);
  try {
    await addMaterial(kms, { call: request.call, given }, key, complete, quota);
  } catch (error) {
    if (!store || !isInterrupted(kms.records, store, error)) throw error;
    // the request is repeated, and then sees the key store's new state
    throw new KeyspanError('StoreConflict', undefined, { cause: error });
  }
  assert(created, 'the commit has included the key');
  return reportCreation(kms, request, created);
}

/** Returns the response for a new key that has material, and completes its audit record. */
function reportCreation(
  kms: KmsContext,
  { call }: KmsRequest<'CreateKey'>,
  key: KeyRecord,
): KmsResponse {
  call.newBackingKeyId = findBackingKeyId(kms.records, key);
  return { KeyMetadata: withKeyStore(kms, key, toKeyMetadata(key)) };
}

/** With the origin EXTERNAL, the material of LocalStack's tag counts as imported for good. */
const withMaterial = (key: KeyRecord, currentMaterial: MaterialId): KeyRecord => ({
  ...key,
  currentMaterial,
  ...(key.origin === 'EXTERNAL' && { state: 'Enabled', imported: { isComplete: true } }),
});

/**
 * Finds and checks the custom key store of a new key, if it has one.
 * @throws CustomKeyStoreNotFoundException, CustomKeyStoreInvalidStateException,
 * UnsupportedOperationException
 */
function requireKeyStore(
  kms: KmsContext,
  { caller, params }: KmsRequest<'CreateKey'>,
): StoredKeyStore | undefined {
  if (params.CustomKeyStoreId === undefined) return undefined;
  const store = findKeyStore(kms.records, caller, params.CustomKeyStoreId);
  if (store.place.type !== params.Origin) {
    const { id, place } = store;
    const message = `${id} is of type ${place.type}, not valid with Origin ${params.Origin}.`;
    throw new KeyspanError('UnsupportedOperationException', message);
  }
  requireConnection(kms, store, 'CONNECTED');
  return store;
}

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
  if (!isSeeded) checkTagCharacters(requestTags(params.Tags));
  const requested = requestedKey(request, { id, createdAt: simulatedSeconds(kms.clock) });
  if (!isSeeded && !options.isReplica) applyImportRule(kms, request, requested);
  const principalIds = checkPolicy(kms, requested.policy, request, {
    details: { keys: () => keyKindConditions(params, options) },
    keyArn: arn,
    bypassLockoutCheck: params.BypassPolicyLockoutSafetyCheck,
    isDefault: params.Policy === undefined,
    isSeeded,
  });
  const key = { ...requested, principalIds };
  requireQuota(keyQuota(kms.records, key));
  request.resource = arn;
  const isShared = key.multiRegion && key.origin === 'AWS_KMS';
  return isShared ? { ...key, sharedVault: kms.vaults.own(caller.region).id } : key;
}

/** @throws ValidationException for an imported ML-DSA key, if the rule is enforced */
function applyImportRule(
  { identities }: KmsContext,
  request: KmsRequest<'CreateKey'>,
  { spec, origin }: KeyRecord,
): void {
  if (origin !== 'EXTERNAL' || !spec.startsWith('ML_DSA_')) return;
  const subject = `creating a key of spec ${spec} for imported material`;
  const message = describeWrongOrigin(`KeySpec ${spec}`, origin);
  const refuse = (reason: string): Error =>
    new ExplainedError('ValidationException', reason, message);
  applyRule(identities, request, { rule: 'ml-dsa-import', subject }, refuse);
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

/** Rebuilds the response to a CreateKey request that has already completed. */
export function createdKey(
  kms: KmsContext,
  request: KmsRequest<'CreateKey'>,
  { id, material, createdAt }: CompletionResult,
): KmsResponse {
  const [key, currentMaterial] = [String(id), String(material)];
  assert(isStoredKeyId(key), 'the stored result has a key id');
  const record = requestedKey(request, { id: key, createdAt: Number(createdAt) });
  request.resource = keyArn(record.region, record.account, key);
  // a key that is pending import has no material
  if (!isMaterialId(currentMaterial)) return { KeyMetadata: toKeyMetadata(record) };
  return reportCreation(kms, request, withMaterial(record, currentMaterial));
}
