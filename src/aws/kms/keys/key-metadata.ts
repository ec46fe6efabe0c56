import { keyArn } from '../../../core/arn.js';
import type { KeyState } from '../../../protocol/aws/kms-fields.js';
import { algorithmFields } from '../formats/key-spec.js';
import { keyStoreFields } from '../key-stores/key-store-lookup.js';
import { isReplica, type KeyRecord } from '../records/records.js';
import type { KmsResponse, KmsContext } from '../requests/request.js';

/** Adds the custom key store fields to KeyMetadata. */
export const withKeyStore = (
  { records }: Pick<KmsContext, 'records'>,
  key: KeyRecord,
  metadata: KmsResponse,
): KmsResponse => ({ ...metadata, ...keyStoreFields(records, key) });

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
